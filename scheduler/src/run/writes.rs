//! The tasks that write the results of attempts. Those of one pod run in order: a late report of a
//! failure would overwrite a newer one, or mark a bound pod as unschedulable.

use std::collections::HashMap;
use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::sync::oneshot::error::TryRecvError;
use tokio::task::{JoinError, JoinSet};
use tracing::Instrument;

#[derive(Default)]
pub(super) struct Writes {
    tasks: JoinSet<()>,
    /// By the uid of the pod: a channel that closes when its last task ends.
    last: HashMap<Arc<str>, oneshot::Receiver<()>>,
}

impl Writes {
    pub fn count(&self) -> usize {
        self.tasks.len()
    }

    /// The task stays in the caller's span.
    pub fn spawn(&mut self, uid: Arc<str>, write: impl Future<Output = ()> + Send + 'static) {
        let (running, ended) = oneshot::channel();
        let write = write.in_current_span();
        let earlier = self.last.insert(uid, ended);
        base::task::spawn_in(&mut self.tasks, async move {
            if let Some(earlier) = earlier {
                let _ = earlier.await;
            }
            write.await;
            drop(running);
        });
    }

    /// Waits until some tasks have ended; `None` at once if there are none.
    pub async fn ended(&mut self) -> Option<()> {
        log_panic(self.tasks.join_next().await?);
        while let Some(written) = self.tasks.try_join_next() {
            log_panic(written);
        }
        self.last.retain(|_, ended| ended.try_recv() == Err(TryRecvError::Empty));
        Some(())
    }
}

/// Logs a panic, which is a bug, but no reason to stop scheduling other pods.
fn log_panic(written: Result<(), JoinError>) {
    if let Err(error) = written {
        tracing::error!(%error, "a binding was lost");
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_writes_of_the_same_pod_wait_for_each_other() {
        let (mut writes, (sender, done)) = (Writes::default(), std::sync::mpsc::channel());
        for (uid, seconds) in [("a", 3), ("a", 1), ("b", 2)] {
            let sender = sender.clone();
            writes.spawn(uid.into(), async move {
                tokio::time::sleep(Duration::from_secs(seconds)).await;
                sender.send(seconds).unwrap();
            });
        }
        while writes.ended().await.is_some() {}
        assert_eq!(Vec::from_iter(done.try_iter()), [2, 3, 1]);
        assert!(writes.last.is_empty());
    }
}
