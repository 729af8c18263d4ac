//! The Kubernetes release that Coracle implements: its version and its tables.
//!
//! The tables are derived from Kubernetes, Copyright The Kubernetes Authors, under the Apache
//! License 2.0 (see `NOTICE`). `lib/kubernetes/README.md` tells how to move to another release.
//! The crate has no dependencies, so that build scripts and macros can use it.

mod emulation;
mod gated_fields;
mod tables;
mod version;

pub use emulation::{Minor, is_enabled, minor_of};
pub use gated_fields::ClosedField;
pub use tables::{DEFAULT_ROLES, ENUMS, GO_TYPES, KUBELET_SETTINGS, SCHEMA};
pub use version::{GIT_VERSION, MAJOR, MINOR, VERSION};
