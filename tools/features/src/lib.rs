//! An empty crate whose manifest names every dependency of the workspace with all its features.
//!
//! The tests of every crate depend on it, so that any selection of packages shares one build of them
//! (`docs/design/code.md`).
