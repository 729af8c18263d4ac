//! REST handlers of resources, by verb and path.

mod continue_token;
mod dispatch;
mod filter;
mod handlers;
mod list;
mod list_options;
mod list_response;
mod protobuf_list;
mod read;
mod respond;
mod watch;
mod write;

pub use dispatch::{Call, serve};
pub use filter::Filter;
pub use list_response::list_metadata;
pub use read::Page;
pub use respond::{json_response, status_response};
