//! Isolated nodes.

pub mod machine;
