//! OpenAPI documents, generated from the resource table and the schema table.
//!
//! kubectl's apply reads patch strategies, merge keys and `fieldValidation` from them; its explain
//! shows kinds and fields. A document is generated for each request and not kept here: the core
//! group's takes some hundred kilobytes, which most clusters never need.

mod components;
mod custom;
mod descriptions;
mod enums;
mod gnostic;
mod operations;
mod parameters;
mod paths;
mod v2;
mod v3;

pub(crate) use descriptions::{OBJECT_META, description};
pub use v2::{v2_document, v2_document_protobuf};
pub use v3::{v3_document, v3_document_protobuf};

#[cfg(test)]
mod tests;
