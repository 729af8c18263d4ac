//! Kubernetes API types and rules as data and pure functions: resources, schemas, selectors,
//! patches, validation, Status. No tokio and no IO.

pub mod apply;
pub mod custom_resource;
pub mod decode;
pub mod golang;
pub mod identity;
pub mod json_path;
pub mod object;
pub mod openapi;
pub mod patch;
pub mod protobuf;
pub mod quantity;
pub mod quota;
pub mod regular_expression;
pub mod resource;
pub mod schedule;
pub mod schema;
pub mod selector;
pub mod status;
pub mod validation;
pub mod yaml;

pub use identity::Identity;
pub use status::Status;
