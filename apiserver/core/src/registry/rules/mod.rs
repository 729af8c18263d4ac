//! Validation rules (`x-kubernetes-validations`): CEL expressions in the schema of a custom resource.
//!
//! A schema's rules are compiled into a tree that has only the paths which lead to one (`tree`). A write
//! of a definition checks that tree (`check`); a write of an object evaluates it (`evaluate`). They are
//! here and not with the other validation in `api` because `cel` depends on that crate.

mod check;
mod cost;
mod evaluate;
mod field_path;
mod rule;
#[cfg(test)]
mod tests;
mod tree;
mod validate;

pub use tree::Rules;
pub use validate::validate;
