//! The controls of a test cluster, and the commands that call them.

pub mod report;
