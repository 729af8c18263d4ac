//! The resource table: one row and one small file per resource.
//!
//! A row holds what the apiserver needs to know of a resource beyond its schema. Names, columns,
//! selectable fields and simple rules are data; a [`Strategy`] has what is special: defaults that
//! depend on other fields, preparation, validation. What takes more than the object (the client, the
//! clock, other objects, cryptography) is in the apiserver's `kinds`.
//!
//! A resource is one file that ends in a `row()`, listed by its group in `groups/`. Rows own their
//! strings, so that custom resources can become rows at run time.
//!
//! Shared by the rows: `fields` reads JSON by paths, `age` formats times, `resources` handles maps
//! of quantities, `pod_spec` is the spec of pods and pod templates, `pod_security` the standards that
//! a namespace can ask for, `workload` what the kinds with a pod template share.

mod address_warnings;
pub mod age;
mod binding;
mod builder;
mod cell;
pub mod certificate_signing_request;
mod checks;
mod config_map;
mod connecting;
mod conversion;
mod deployment;
mod endpoint_slice;
mod endpoints;
mod event;
mod former;
mod groups;
mod labels;
mod lease;
pub mod namespace;
mod node;
mod plain;
pub mod pod;
pub mod pod_security;
mod pod_spec;
mod replica_set;
mod replication_controller;
mod row;
mod rule;
mod scale;
mod secret;
mod service;
mod service_account;
mod stored_value;
mod strategy;
mod table;
mod workload;

pub use cell::{Cell, TableRow};
pub use conversion::Conversion;
pub use former::decode_stored;
pub use groups::apiregistration;
pub use groups::authentication;
pub use groups::authorization;
pub use groups::flowcontrol;
pub use groups::scheduling::priority_class;
pub use groups::storage::default_storage_class;
pub use plain::Plain;
pub use pod_spec::{CONTAINER_LISTS, adopt_app_armor_annotations};
pub use row::{Column, Resource, Subresource, Verb};
pub use rule::{Check, Rule};
pub use scale::{custom_scale, scale};
pub use service::settle_families;
pub use stored_value::UnreadableValue;
pub use strategy::{Deletion, Strategy};
pub use table::builtin;
