//! Responses that every handler can give: objects, Statuses and warnings.

mod array;
mod body;
pub mod warnings;

pub use array::array_body;
pub use body::{
    PLAIN_TEXT, Reply, json_response, page_not_found, status_response, typed_response,
    value_response,
};
