//! Custom resources: what a CustomResourceDefinition says, and the rules of its objects.
//!
//! ```text
//! CustomResourceDefinition (stored bytes)
//!   └─ Definition: names, versions, columns, paths      read when it changes
//!        └─ Schema: one compact tree per version        compiled at first use
//!             ├─ prune, defaults, embedded metadata     decoding
//!             └─ validation, duplicates in lists        before it is stored
//! ```
//!
//! The schemas of built-in kinds are a table of static texts in [`schema`](objects::schema), with the
//! rules of Go's decoder; these have the rules of structural schemas, which differ in each point
//! ([design](../../../../docs/design/apiserver.md#objects-and-kinds)).

mod columns;
pub mod definition;
mod kind;
pub mod scale;
pub mod schema;
pub mod status;
mod strategy;
pub mod validation;

pub use definition::{Definition, Names};
pub use kind::{CustomKind, rows, stored_row};
pub use schema::Schema;
