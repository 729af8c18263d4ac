//! Pods: their spec (`types`), their state in the runtime (`actual`), the decision what to do
//! (`plan`), their status (`report`), and the worker that acts (`worker`).

pub mod actual;
pub mod backoff;
mod configure;
mod container_spec;
mod credentials;
pub mod disruption;
pub mod duration;
pub mod env;
pub mod expand;
pub mod field;
pub mod handle;
pub mod image_gc;
pub mod plan;
pub mod publish;
pub mod pull_records;
pub mod qos;
pub mod references;
mod rejection;
pub mod report;
mod reporting;
mod resize;
mod sandbox;
pub mod security;
pub mod service_cache;
pub mod services;
pub mod shared;
mod start;
pub mod status;
mod stop;
pub mod termination;
pub mod time;
pub mod types;
mod volumes;
pub mod worker;
