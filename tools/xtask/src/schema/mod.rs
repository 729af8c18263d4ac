//! Generator of `lib/kubernetes/generated/schema.txt`, the table of all built-in kinds and their fields.
//!
//! No single public source is complete, so three are joined by definition and field name:
//!
//! - the OpenAPI document in `k8s.io/kubernetes`: which fields a kind has, their types, list
//!   types, merge keys, what is required, which group/version/kind a definition serves;
//! - the Go struct tags of `k8s.io/api` and its siblings: whether a field is a pointer, which zero
//!   values its JSON leaves out, its protobuf number, its `+default` marker;
//! - the `generated.proto` files: a check of every protobuf number and wire type.
//!
//! Defaults that exist only in upstream's defaulting code are in a table of their own,
//! `lib/kubernetes/maintained/defaults.txt`.
//!
//! If two sources disagree, or a field of one is missing from another, generation
//! fails: otherwise that field would be dropped or decoded wrongly. Descriptions are not included.

mod defaults;
mod definitions;
mod emit;
mod fetch;
mod golang;
mod proto;
mod run;

pub use run::{Arguments, run};
