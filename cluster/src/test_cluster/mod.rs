//! Test clusters: `coracle test-cluster`, `coracle run`, and what runs beside envtest's API server.
//!
//! [`Controls`] and [`Components`](components::Components) fit any API server. Nothing here needs Linux.

mod components;
mod controls;
mod hollow_node;
mod kubelet_tls;
mod nodes;
mod options;

pub use self::controls::{Controls, Running, Setup};
pub use self::options::{Level, TestClusterOptions};
