//! `coracle controller-manager` and `coracle scheduler`, also under upstream's names: clients of the
//! API of which one replica works while the others wait for its Lease.

mod accounts;
mod authorities;
mod controllers;
mod election;
mod run;
mod scheduling;
mod secure_port;

pub use self::controllers::{Options as ControllerOptions, run as run_controllers};
pub use self::scheduling::{Options as SchedulerOptions, run as run_scheduler};
