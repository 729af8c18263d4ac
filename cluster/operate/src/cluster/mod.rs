//! Clusters in the background: processes of `coracle up` with saved settings, and the commands that start,
//! list, change, stop and delete them.

mod chosen;
mod command;
mod credentials;
mod down;
mod flags;
mod former_context;
mod kubeconfig;
mod listing;
mod named;
mod ports;
mod removal;
mod saved;
mod several;
mod snapshots;
mod start;
mod up;

pub use self::command::{Arguments, run};
pub use self::credentials::renew_contexts;
pub use self::down::Down;
pub use self::listing::Listing;
pub use self::named::Cluster;
pub use self::ports::Ports;
pub use self::removal::{ERASER, Removal};
pub use self::saved::Merge;
pub use self::start::{OnFailure, Request, Started};
pub use self::up::{Launch, Start};
