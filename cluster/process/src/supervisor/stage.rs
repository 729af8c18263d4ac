//! Parts that stop together, and the task that watches each.

use base::task::catch_panic;
use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tracing::Instrument;

use super::Supervisor;
use super::policy::{Failures, MAX_RESTARTS};
use super::table::Row;

/// One run of a part. It has to end when its token is cancelled.
type Run = BoxFuture<'static, anyhow::Result<()>>;
type Start = Box<dyn FnMut(CancellationToken) -> Run + Send>;

/// The value with which a part ends.
pub trait Outcome: 'static {
    fn into_result(self) -> anyhow::Result<()>;
}

impl Outcome for () {
    fn into_result(self) -> anyhow::Result<()> {
        Ok(())
    }
}

/// The outcome of `run_until_cancelled`.
impl<O: Outcome> Outcome for Option<O> {
    fn into_result(self) -> anyhow::Result<()> {
        self.map_or(Ok(()), O::into_result)
    }
}

impl<E: Into<anyhow::Error> + 'static> Outcome for Result<(), E> {
    fn into_result(self) -> anyhow::Result<()> {
        self.map_err(Into::into)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Part,
    Job,
    Vital,
}

pub struct Stage {
    supervisor: Supervisor,
    stop: CancellationToken,
    tasks: TaskTracker,
}

impl Stage {
    pub(super) fn new(supervisor: Supervisor) -> Self {
        Self { supervisor, stop: CancellationToken::new(), tasks: TaskTracker::new() }
    }

    pub fn supervisor(&self) -> &Supervisor {
        &self.supervisor
    }

    /// Cancelled when the stage stops.
    pub fn token(&self) -> CancellationToken {
        self.stop.clone()
    }

    /// Starts a part that runs until its token is cancelled. If it ends before, `start` is called again with a clone of
    /// `with`.
    pub fn part<W, F>(
        &self,
        name: &'static str,
        with: W,
        start: impl Fn(W, CancellationToken) -> F + Send + 'static,
    ) where
        W: Clone + Send + 'static,
        F: Future<Output: Outcome> + Send + 'static,
    {
        self.spawn(name, Kind::Part, restartable(with, start));
    }

    /// As [`Self::part`], for work that may come to an end. Only an error or a panic starts it again.
    pub fn job<W, F>(
        &self,
        name: &'static str,
        with: W,
        start: impl Fn(W, CancellationToken) -> F + Send + 'static,
    ) where
        W: Clone + Send + 'static,
        F: Future<Output: Outcome> + Send + 'static,
    {
        self.spawn(name, Kind::Job, restartable(with, start));
    }

    /// Starts a part that owns what cannot be had again, such as a listener or the store. Its end ends the process.
    pub fn vital<F>(&self, name: &'static str, start: impl FnOnce(CancellationToken) -> F)
    where
        F: Future<Output: Outcome> + Send + 'static,
    {
        let mut run = Some(into_run(start(self.token()).boxed()));
        self.spawn(name, Kind::Vital, Box::new(move |_| run.take().expect("it is not restarted")));
    }

    fn spawn(&self, name: &'static str, kind: Kind, start: Start) {
        let watched = Watched { name, kind, row: self.supervisor.add(name), stop: self.token() };
        // At the highest level, so that every line that is logged tells its part.
        let span = tracing::error_span!(parent: None, "part", name = %name);
        base::task::spawn(self.tasks.track_future(watched.run(start).instrument(span)));
    }

    /// Tells all parts to stop, and waits until they have.
    pub async fn stop(&self) {
        self.stop.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

fn restartable<W, F>(with: W, start: impl Fn(W, CancellationToken) -> F + Send + 'static) -> Start
where
    W: Clone + Send + 'static,
    F: Future<Output: Outcome> + Send + 'static,
{
    Box::new(move |stop| into_run(start(with.clone(), stop).boxed()))
}

/// Takes a boxed future, so that it is compiled for each type of outcome and not for each part.
fn into_run<O: Outcome>(work: BoxFuture<'static, O>) -> Run {
    work.map(O::into_result).boxed()
}

struct Watched {
    name: &'static str,
    kind: Kind,
    row: Row,
    stop: CancellationToken,
}

impl Watched {
    async fn run(self, mut start: Start) {
        let (name, mut failures) = (self.name, Failures::default());
        loop {
            let (started, attempt) = (Instant::now(), self.stop.child_token());
            self.row.running((self.kind != Kind::Vital).then(|| attempt.clone()));
            let outcome = catch_panic(async { start(attempt.clone()).await }).await;
            let was_asked = self.row.ended();
            // Ends the caches and other tasks that this run has started.
            attempt.cancel();
            let cause = match outcome.unwrap_or_else(|panic| Err(panic.into())) {
                Ok(()) if self.stop.is_cancelled() => return,
                Ok(()) if was_asked => {
                    self.row.restarted();
                    tracing::info!("restarting on request");
                    continue;
                }
                Ok(()) if self.kind == Kind::Job => return self.row.finished(),
                Ok(()) => "ended without being asked to".to_owned(),
                Err(error) => client::readable(&*error),
            };
            self.row.down(&cause);
            if self.stop.is_cancelled() {
                return tracing::error!("failed while it stopped: {cause}");
            }
            if self.kind == Kind::Vital {
                return self.row.give_up(format!("{name}: {cause}"));
            }
            let Some(pause) = failures.count(started.elapsed()) else {
                return self.row.give_up(format!(
                    "{name} failed again after {MAX_RESTARTS} restarts: {cause}"
                ));
            };
            tracing::error!("{cause}; restarting in {}", base::duration::format(pause));
            if self.stop.run_until_cancelled(sleep(pause)).await.is_none() {
                return;
            }
            self.row.restarted();
        }
    }
}
