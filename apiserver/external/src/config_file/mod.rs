//! Configuration files: strict reading, reloading, and the CEL expressions in them.

pub mod expression;
pub mod file;
pub mod followed;

pub use file::FileError;
