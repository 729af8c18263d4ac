//! Table form of objects, which kubectl prints.

mod render;
mod template;

pub use render::{IncludeObject, Renderer, UnknownIncludeObject};
pub use template::RowTemplate;
