//! The Kubernetes release that Coracle implements: its version and its tables.
//!
//! The tables are derived from Kubernetes, Copyright The Kubernetes Authors, under the Apache
//! License 2.0 (see `NOTICE`). `docs/design/next-kubernetes.md` tells how to move to another release.
//! The crate has no dependencies, so that build scripts and macros can use it.

mod gated_fields;
mod tables;
mod version;

pub use gated_fields::GATED_FIELDS;
pub use tables::{DEFAULT_ROLES, ENUMS, FEATURE_GATES, GO_TYPES, KUBELET_SETTINGS, SCHEMA};
pub use version::{GIT_VERSION, MAJOR, MINOR, VERSION, previous_minor};
