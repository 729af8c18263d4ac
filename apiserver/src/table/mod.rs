//! Table form of objects, which kubectl prints.

mod render;

pub use render::{IncludeObject, Renderer, UnknownIncludeObject};
