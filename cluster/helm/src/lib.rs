//! HelmChart and HelmChartConfig, as k3s has them.
//!
//! A chart becomes a [`plan`] of files and commands for the real helm: the one on the server's `PATH`, or else one
//! in a Job. Both act as the cluster's administrator, so whoever may write a HelmChart is one.

mod archive;
mod controller;
mod definitions;
mod download;
mod host;
mod image;
mod job;
mod packaged;
mod plan;
mod release;

pub use self::archive::embed_archive;
pub use self::controller::Controller;
pub use self::definitions::{GROUP, define_for};
pub use self::download::download;
pub use self::image::JobImage;
pub use self::packaged::Packaged;

/// The user of the controller and of the server's helm. The history ties the writes of this name to their HelmChart.
const USER: &str = "system:coracle:helm";
const USER_GROUPS: [&str; 2] = ["system:masters", "system:authenticated"];

/// Annotation of a HelmChart: the digest of the plan that has succeeded last.
pub const INSTALLED: &str = "coracle.io/installed";
/// Keeps a HelmChart until its release is uninstalled.
pub const FINALIZER: &str = "coracle.io/helm-uninstall";

/// The value of [`INSTALLED`] for a release that another controller has installed. It needs no run until the chart changes.
pub fn adopted(chart: &serde_json::Value) -> String {
    format!("adopted:{}", chart["metadata"]["generation"])
}
