//! Clusters in the background: processes of `coracle up` with saved settings, and the commands that start,
//! list, change, stop and delete them.

mod command;
mod down;
mod kubeconfig;
mod listing;
mod named;
mod removal;
mod settings;
mod snapshots;
mod start;
mod up;

pub use command::{Arguments, run};
pub use down::Down;
pub use listing::Listing;
pub use named::Cluster;
pub use removal::{ERASER, Removal};
pub use settings::{Merge, flag_name};
pub use start::{OnFailure, Request, Started};
pub use up::Launch;
