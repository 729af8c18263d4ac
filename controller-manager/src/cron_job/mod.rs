//! CronJobs: Jobs on a schedule. A Job is named after its minute, so that no run starts twice.

mod controller;
mod object;
mod plan;
mod times;

pub use controller::run;
pub use times::next_time;
