//! Table form of objects, which kubectl prints.

mod form;
mod render;

pub use crate::cache::table_row::RowTemplate;
pub(crate) use form::{Options, list_body, value};
pub use render::{IncludeObject, Renderer, UnknownIncludeObject};
