//! The apiserver's background tasks, none of which it can do without.

use base::task::{Panic, catch_panic};
use tokio::sync::watch;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

#[derive(Default)]
pub struct Background {
    pub tracker: TaskTracker,
    panic: watch::Sender<Option<Panic>>,
}

impl Background {
    pub fn spawn(&self, task: impl Future + Send + 'static) {
        let report = self.panic.clone();
        let watched = async move {
            if let Err(panic) = catch_panic(task).await {
                report.send_replace(Some(panic));
            }
        };
        self.tracker.spawn(watched.instrument(tracing::error_span!("part", name = %"apiserver")));
    }

    pub async fn failed(&self) -> Panic {
        let mut panic = self.panic.subscribe();
        let seen = panic.wait_for(Option::is_some).await.ok().and_then(|panic| panic.clone());
        seen.expect("the sender outlives this call")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_panic_of_a_task_is_told() {
        let tasks = Background::default();
        tasks.spawn(async {});
        tasks.spawn(async { panic!("a broken invariant") });
        assert_eq!(tasks.failed().await, Panic("a broken invariant".into()));
    }
}
