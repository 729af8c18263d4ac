//! KubeSchedulerConfiguration.

mod settings;
mod unread;

pub use settings::{ClientConnection, Configuration, LeaderElection, ProfileSettings};
