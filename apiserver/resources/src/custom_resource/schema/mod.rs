//! The schema of a custom resource in one version, as a compact tree, and what it does to an object
//! while that is decoded: removing unknown fields, nulls and duplicates, and setting defaults.
//!
//! Descriptions, titles and examples are left out: OpenAPI documents are made from the definition's
//! text. Equal subtrees are shared, since pod templates and the like repeat within a definition.

mod default;
mod embedded;
mod lists;
mod prune;
mod read;
mod shape;
mod share;
#[cfg(test)]
mod tests;
mod types;

pub use embedded::{MetadataError, fit_metadata};
pub use lists::duplicates;
pub use types::{Additional, Limits, ListType, Pattern, Schema, Type};
pub(crate) use types::{Path, Step};
