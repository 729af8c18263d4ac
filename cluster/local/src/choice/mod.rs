//! The one rule for which cluster a command means, and the list of this host's clusters.
//!
//! A command flattens [`ClusterChoice`] into its flags and calls [`ClusterChoice::existing`] before it
//! enters a user namespace, in which the default directories would be root's.

pub mod confinement;
mod context;
mod flags;
mod local;
mod rule;
mod view;

pub use self::context::kubeconfigs;
pub use self::flags::{CLUSTER_VARIABLE, ClusterChoice, DATA_DIR_VARIABLE, variable};
pub use self::local::{DEFAULT_NAME, LocalCluster, Places, parse_name};
pub use self::rule::{ANNOUNCEMENT, Chosen, Intent, Reason};
pub use self::view::View;
