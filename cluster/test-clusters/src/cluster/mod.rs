//! Test clusters: `coracle test-cluster`, `coracle run`, and what runs beside envtest's API server.
//!
//! [`Controls`] and [`Components`](components::Components) fit any API server. Nothing here needs Linux.

mod backup;
mod components;
mod controller;
mod controls;
mod credentials;
mod hollow_node;
mod kubelet_tls;
mod kustomize;
mod log;
mod nodes;
mod options;
mod outbound;
mod plan;
mod readiness;
mod run;
mod serve;
mod start;
mod webhooks;

pub use settings::test_cluster::Level;

pub use self::backup::{BackupChoice, OpenBackup, OpenedBackup};
pub use self::controls::{Controls, Running, Setup};
pub use self::options::TestClusterOptions;
pub(crate) use self::plan::CONTROLLER;
pub use self::run::{RunArguments, run};
pub use self::serve::serve;
