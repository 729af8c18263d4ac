//! Pods: their spec (`types`), their state in the runtime (`actual`), the decision what to do
//! (`plan`), their status (`report`), and the worker that acts (`worker`).

pub mod actual;
pub mod backoff;
pub(crate) mod configure;
mod container_spec;
pub mod credentials;
mod delta;
pub mod disruption;
pub mod env;
mod env_file;
pub mod expand;
pub mod field;
pub mod handle;
pub mod image_gc;
pub(crate) mod mount_status;
pub(crate) mod packed;
pub mod plan;
pub mod policy;
pub mod publish;
pub mod pull_records;
pub mod qos;
pub mod references;
mod rejection;
pub mod report;
mod restart_all;
pub(crate) mod sandbox;
pub mod security;
pub mod service_cache;
pub mod services;
pub mod shared;
pub mod status;
pub mod termination;
pub mod time;
mod totals;
pub mod types;
mod user_ids;
pub(crate) mod worker;
