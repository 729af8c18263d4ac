//! Tasks beside a worker's loop.

use tokio::task::JoinError;
use tokio_util::task::AbortOnDropHandle;
use tracing::Instrument;

/// At most one task, which ends with its owner and logs in the worker's span.
pub struct Task<T>(Option<AbortOnDropHandle<T>>);

impl<T> Default for Task<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Send + 'static> Task<T> {
    pub fn start(&mut self, work: impl Future<Output = T> + Send + 'static) {
        self.0 = Some(AbortOnDropHandle::new(tokio::spawn(work.in_current_span())));
    }

    /// True until [`Self::finished`] has returned.
    pub fn is_running(&self) -> bool {
        self.0.is_some()
    }

    /// Waits for the result, which is `None` after a panic; for ever if there is no task. Cancel safe.
    pub async fn finished(&mut self) -> Option<T> {
        let Some(task) = &mut self.0 else { return std::future::pending().await };
        let result = task.await;
        self.0 = None;
        survived(result)
    }
}

/// Logs the panic of a task.
pub fn survived<T>(result: Result<T, JoinError>) -> Option<T> {
    result.inspect_err(|error| tracing::error!(%error, "a task of the pod's worker failed")).ok()
}
