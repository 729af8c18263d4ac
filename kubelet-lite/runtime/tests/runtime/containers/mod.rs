//! Tests of the `containers` runtime with the built-in image. They need root.

mod crash;
mod devices;
mod guards;
mod image;
mod lifecycle;
mod process;
mod starts;
mod support;
mod template;
