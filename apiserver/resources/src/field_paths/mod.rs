//! Tests that hold the string paths of the product to the schema table.
//!
//! `text(pod, "spec.nodename")` and `pod["sepc"]` compile, and read as empty. The type of the value is not known
//! here, so a path in the sources passes if any definition has that chain of fields. The paths of a row must begin
//! at its own kind.

mod find;
mod tests;
