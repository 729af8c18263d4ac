//! `coracle upgrade`: a rolling restart with another binary, and the way back.
//!
//! Each host reports its state (`report`), a pure function turns the reports into steps (`plan`), and the new
//! binary performs each step on its host (`step`), here or through ssh (`target`). The running release takes
//! no part, and the cluster has no route by which a binary could be pushed.

mod command;
mod drain;
mod losses;
mod newer_flags;
mod peers;
mod plain_unit;
mod plan;
mod previous;
mod report;
mod rollback;
mod service_settings;
mod step;
mod target;
mod way_back;

pub use self::command::{Arguments, run};
