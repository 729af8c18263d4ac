//! The node and the pod that a worker's parts act on.

use std::sync::Arc;

use crate::pod::handle::Handle;
use crate::pod::shared::Shared;
use crate::pod::time::NANOS_PER_SECOND;
use crate::runtime::Runtime;

#[derive(Clone)]
pub struct Scope {
    pub shared: Arc<Shared>,
    pub handle: Arc<Handle>,
}

impl Scope {
    pub fn runtime(&self) -> &dyn Runtime {
        &*self.shared.config.runtime
    }

    /// The span of work on the pod, which is unpacked for that. At this level the span is on whenever a
    /// line is, so that warnings name their pod too.
    pub(super) fn span(&self) -> tracing::Span {
        let (pod, node) = (self.handle.unpack(), &self.shared.config.node_name);
        tracing::error_span!(parent: None, "pod", pod = %pod.key(), %node)
    }

    /// The time so many seconds from now, in nanoseconds.
    pub fn after(&self, seconds: i64) -> i64 {
        self.shared.now().saturating_add(seconds.saturating_mul(NANOS_PER_SECOND))
    }
}
