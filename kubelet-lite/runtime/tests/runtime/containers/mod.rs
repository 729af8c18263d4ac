//! Tests of the `containers` runtime with the built-in image. They need root.

mod devices;
mod image;
mod lifecycle;
mod process;
#[path = "../support/mod.rs"]
mod support;
