//! Integration tests of the runtime, in one program so that they are linked once.

mod containers;
mod images;
