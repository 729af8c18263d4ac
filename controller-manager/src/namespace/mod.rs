//! Deletion of namespaces: first their Pods, then all other objects, then the namespace.
//!
//! `sweep` deletes and counts objects, `conditions` reports what remains, `controller` repeats both
//! until the namespace is empty.

mod conditions;
mod controller;
mod sweep;

pub use controller::run;
