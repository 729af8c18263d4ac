//! Common Expression Language, as Kubernetes uses it: validation rules of custom resources,
//! admission policies, match conditions, device selectors.
//!
//! ```
//! use cel::{Environment, Schema, Variables};
//!
//! let environment = Environment::new().variable("object", Schema::any());
//! let program = environment.compile("object.spec.replicas <= 5")?;
//! let object = serde_json::json!({"spec": {"replicas": 3}});
//! let mut budget = cel::CALL_LIMIT;
//! let value = program.evaluate(&Variables::new().json("object", &object), &mut budget)?;
//! assert_eq!(value.as_bool(), Some(true));
//! # Ok::<(), cel::Error>(())
//! ```
//!
//! `syntax` makes a tree of a text, `check` gives it types, `plan` prepares it, `evaluate` runs it
//! over JSON, which is never copied. `library` has the functions, `cost` the estimates and charges.

pub mod admission;
mod check;
mod cost;
mod environment;
mod error;
mod escape;
mod evaluate;
mod failure;
mod kinds;
mod library;
mod openapi;
mod plan;
mod program;
mod schema;
mod syntax;
mod types;
mod value;

pub use cost::Range;
pub use environment::Environment;
pub use error::{Error, Issue};
pub use escape::{escape, unescape};
pub use failure::Failure;
pub use library::{Access, Authorizer, Decision};
pub use program::{Program, Variables};
pub use schema::{Field, Order, Schema};
pub use types::{Library, Object, Type};
pub use value::{Key, List, Lookup, Map, Text, Timestamp, Value};

/// The cost limit of one evaluation.
pub const CALL_LIMIT: u64 = 1_000_000;

/// The cost budget of all evaluations for an object, or for a policy's binding.
pub const OBJECT_LIMIT: u64 = 10_000_000;
