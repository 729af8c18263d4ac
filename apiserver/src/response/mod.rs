//! Responses that every handler can give: objects, Statuses and warnings.

mod body;
pub mod warnings;

pub use body::{json_response, page_not_found, status_response, value_response};
