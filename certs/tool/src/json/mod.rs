//! JSON reader with Go's semantics and errors that name file, line, column and field.
//!
//! As in Go, field names match in any case, null is the same as an absent field, and unknown fields are
//! allowed; here they cause a warning. serde's derived readers do none of the three and report no path,
//! so a document is parsed into a value and read through [`Node`].

mod error;
mod locate;
mod node;

pub(crate) use error::Error;
pub(crate) use node::{Document, Node};
