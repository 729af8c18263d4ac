//! The kinds that the apiserver serves, as data and pure functions: rows, validation, server-side
//! apply, custom resources, OpenAPI, Status. No tokio and no IO.

pub mod apply;
pub mod custom_resource;
#[cfg(test)]
mod field_paths;
pub mod json_path;
pub mod openapi;
pub mod regular_expression;
pub mod resource;
pub mod status;

pub use status::Status;

// Only the build script needs it, which cargo cannot see.
use k8s_openapi as _;
