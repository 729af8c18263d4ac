//! Work in progress in a test cluster, and the wait until there is none.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use base::order::Order;
use tokio::sync::watch;
use tokio::time::timeout;

/// Finished work that a time-out can name.
const REMEMBERED: usize = 256;
/// Lines in the message of a time-out.
const NAMED: usize = 5;

/// A handle to the work of one cluster.
#[derive(Clone, Default)]
pub struct Activity(Arc<watch::Sender<State>>);

#[derive(Default)]
struct State {
    next_id: u64,
    running: BTreeMap<u64, Work>,
    /// Number of all finished work, of which `latest` has the end.
    finished: usize,
    latest: VecDeque<Work>,
}

/// Work with its description. A time-out names writes first.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Work {
    Write(String),
    /// A read, or events that a lagging watch holds back.
    Other(String),
}

/// Keeps the cluster from being quiet until it is dropped.
#[must_use]
pub struct Busy {
    activity: Activity,
    id: u64,
}

#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "the cluster was not quiet for {} within {}{}",
    base::duration::format(*.period),
    base::duration::format(*.limit),
    .causes.iter().flat_map(|cause| ["\n  ", cause.as_str()]).collect::<String>()
)]
pub struct NotQuiet {
    period: Duration,
    limit: Duration,
    causes: Vec<String>,
}

impl Activity {
    pub fn begin(&self, work: Work) -> Busy {
        let mut id = 0;
        self.0.send_modify(|state| {
            id = state.next_id;
            state.next_id += 1;
            state.running.insert(id, work);
        });
        Busy { activity: self.clone(), id }
    }

    /// Waits until nothing has been in progress for `period`, but at most for `limit`. The period begins no
    /// earlier than the call, since the reaction to the caller's last step may not have begun yet.
    pub async fn quiet(&self, period: Duration, limit: Duration) -> Result<(), NotQuiet> {
        let mut changes = self.0.subscribe();
        let before = changes.borrow().finished;
        let wait = async {
            loop {
                let is_idle = changes.borrow_and_update().running.is_empty();
                let span = if is_idle { period } else { base::time::FOREVER };
                if timeout(span, changes.changed()).await.is_err() {
                    return;
                }
            }
        };
        let waited = timeout(limit, wait).await;
        waited.map_err(|_| NotQuiet { period, limit, causes: self.0.borrow().causes(before) })
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.activity.0.send_modify(|state| {
            if state.latest.len() == REMEMBERED {
                state.latest.pop_front();
            }
            state.latest.extend(state.running.remove(&self.id));
            state.finished += 1;
        });
    }
}

impl State {
    /// Descriptions of the work that has finished after the first `before`, and of that in progress.
    fn causes(&self, before: usize) -> Vec<String> {
        let mut counts: BTreeMap<&Work, usize> = BTreeMap::new();
        for work in self.latest.iter().rev().take(self.finished - before) {
            *counts.entry(work).or_default() += 1;
        }
        let total: usize = counts.values().sum();
        let mut counts = Vec::from_iter(counts);
        counts.order_by_key(|(work, count)| (matches!(work, Work::Other(_)), total - count));
        let finished = counts.into_iter().take(NAMED).map(|(work, count)| {
            format!("{} ({count} of the last {total} requests)", work.description())
        });
        let running = self.running.values().take(NAMED);
        finished
            .chain(running.map(|work| format!("{} (in progress)", work.description())))
            .collect()
    }
}

impl Work {
    fn description(&self) -> &str {
        let (Self::Write(text) | Self::Other(text)) = self;
        text
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{Instant, sleep};

    use super::*;

    const PERIOD: Duration = Duration::from_millis(200);
    const LIMIT: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn the_period_begins_with_the_call_or_when_the_last_work_ends() {
        let (activity, start) = (Activity::default(), Instant::now());
        assert_eq!(activity.quiet(PERIOD, LIMIT).await, Ok(()));
        assert_eq!(start.elapsed(), PERIOD);

        let busy = activity.begin(Work::Other("a lagging watch".into()));
        let work = async {
            sleep(3 * PERIOD).await;
            drop(busy);
        };
        assert_eq!(tokio::join!(activity.quiet(PERIOD, LIMIT), work).0, Ok(()));
        assert_eq!(start.elapsed(), 5 * PERIOD);
    }

    #[tokio::test(start_paused = true)]
    async fn a_time_out_names_writers_first_and_nothing_from_before_the_call() {
        let activity = Activity::default();
        drop(activity.begin(Work::Write("early".into())));
        let _busy = activity.begin(Work::Other("slow".into()));
        let work = async {
            sleep(PERIOD).await;
            for work in
                [Work::Other("get".into()), Work::Other("get".into()), Work::Write("put".into())]
            {
                drop(activity.begin(work));
            }
        };
        let error = tokio::join!(activity.quiet(PERIOD, LIMIT), work).0.unwrap_err();
        assert_eq!(
            error.to_string(),
            "the cluster was not quiet for 200ms within 1s\n  put (1 of the last 3 requests)\n  \
             get (2 of the last 3 requests)\n  slow (in progress)"
        );
    }
}
