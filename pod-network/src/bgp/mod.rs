//! A BGP speaker (RFC 4271) that announces the node's range to routers.
//!
//! It only connects, and takes no routes: nodes on one link know each other by their leases, and all else
//! goes to the host's router anyway. So there is no mesh to scale, and no peer can redirect pods' traffic.

mod message;
mod session;
mod speaker;

pub use speaker::{Router, Speaker};
