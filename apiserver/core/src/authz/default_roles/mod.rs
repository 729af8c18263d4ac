//! The default roles and bindings: upstream's in `lib/kubernetes`, Coracle's own in `coracle.txt`.
//!
//! They are over 150 objects on the way to the first answer. So they bypass the write path:
//! their stored form is written directly, in a few transactions, and a test holds it to what the
//! write path would store.

pub mod objects;
mod table;

pub use objects::default_rules;
#[cfg(test)]
pub use objects::parse_rule;
pub use table::DefaultRoles;
