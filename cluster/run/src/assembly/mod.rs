//! The one place where each part is put together from its settings.
//!
//! `up`, a server, a part alone and a test cluster call it with what differs between them: store, keys and addresses.

pub mod api;
mod components;

pub use self::components::{controllers, kubelet, scheduler};
