//! The apiserver's background tasks, none of which it can do without.

use base::task::{BoxFuture, Panic, catch_panic};
use futures::FutureExt;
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
        self.spawn_boxed(Box::pin(task.map(|_| ())));
    }

    fn spawn_boxed(&self, task: BoxFuture<'static, ()>) {
        let report = self.panic.clone();
        let watched = async move {
            if let Err(panic) = catch_panic(task).await {
                report.send_replace(Some(panic));
            }
        };
        let span = tracing::error_span!("part", name = %"apiserver");
        base::task::spawn(self.tracker.track_future(watched.instrument(span)));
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
