//! Handle that requests progress notifications on a watch.

use std::fmt;
use std::sync::Arc;

/// Asks for a [`WatchItem::Progress`](crate::WatchItem::Progress) on one watch.
#[derive(Clone)]
pub struct Progress(Arc<dyn Fn() + Send + Sync>);

impl Progress {
    /// `request` must not block, and does nothing once the watch has ended.
    pub fn new(request: impl Fn() + Send + Sync + 'static) -> Self {
        Self(Arc::new(request))
    }

    /// Requests a progress item, sent after all events up to the current revision. Before a watch's
    /// future start revision nothing is sent.
    pub fn request(&self) {
        (self.0)();
    }
}

impl fmt::Debug for Progress {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Progress")
    }
}
