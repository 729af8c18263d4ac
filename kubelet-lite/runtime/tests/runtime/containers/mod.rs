//! Tests of the `containers` runtime with the built-in image. They need root.

mod bounds;
mod crash;
mod devices;
mod guards;
mod hooks;
mod image;
mod lifecycle;
mod process;
mod starts;
mod support;
mod template;
