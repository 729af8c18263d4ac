//! REST handlers of resources, by verb and path.

mod continue_token;
mod dispatch;
mod handlers;
mod inventory;
mod list;
mod list_options;
mod list_response;
mod network_view;
mod protobuf_list;
mod read;
mod watch;
mod write;

pub use dispatch::serve;
pub use network_view::redirect;
