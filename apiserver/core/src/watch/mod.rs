//! WATCH: JSON lines or protobuf frames from the cache's ring buffer of changes.
//!
//! A watch has no queue. It sleeps until its resource's cache has a change that can concern it, copies
//! the new changes from the ring, and sends events that were encoded once for all watchers. Changes that
//! the ring has dropped come from the store's history. A watch ends if they are compacted there or the server
//! stops; the client reconnects with the last version that it saw.

mod batch;
mod render;
mod stream;
mod tap;

pub use batch::batches;
pub use render::{Projection, Renderer};
pub use stream::{Beginning, WatchStream, events};
pub use tap::Tap;
