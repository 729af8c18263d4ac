//! Worker pool that reconciles the keys of a queue.

use std::fmt::Display;
use std::hash::Hash;

use base::task::catch_panic;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::work::WorkQueue;

/// Reconciles keys, `workers` at a time, until `cancel` is cancelled; then shuts the queue down and
/// drops pending reconciles at their next await, as a crash would: this is safe because reconcilers
/// work from state.
///
/// A key whose reconcile fails or panics is retried with back-off; a success resets its back-off. To run a
/// key again later without a failure, the reconcile itself calls `add_after`. All workers run on
/// the caller's task: a reconcile must not block.
pub async fn run_workers<K, R, F, E>(
    queue: WorkQueue<K>,
    workers: usize,
    cancel: CancellationToken,
    reconcile: R,
) where
    K: Hash + Eq + Clone + Display,
    R: Fn(K) -> F,
    F: Future<Output = Result<(), E>>,
    E: Display,
{
    let mut crew: FuturesUnordered<_> = (0..workers).map(|_| work(&queue, &reconcile)).collect();
    let all = async { while crew.next().await.is_some() {} };
    cancel.run_until_cancelled(all).await;
    queue.shutdown();
}

async fn work<K, R, F, E>(queue: &WorkQueue<K>, reconcile: &R)
where
    K: Hash + Eq + Clone + Display,
    R: Fn(K) -> F,
    F: Future<Output = Result<(), E>>,
    E: Display,
{
    while let Some(key) = queue.get().await {
        let attempt = catch_panic(async { reconcile(key.clone()).await });
        let failure = match attempt.instrument(tracing::info_span!("reconcile", %key)).await {
            Ok(outcome) => outcome.err().map(|error| error.to_string()),
            Err(panic) => Some(panic.to_string()),
        };
        match failure {
            None => queue.forget(&key),
            Some(error) => {
                tracing::warn!(%key, %error, failures = queue.failures(&key), "reconcile failed");
                queue.add_rate_limited(key.clone());
            }
        }
        queue.done(&key);
    }
}

#[cfg(test)]
mod tests {
    use std::convert::Infallible;
    use std::sync::Mutex;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_panic_costs_one_attempt_at_one_key() {
        let (queue, cancel) = (WorkQueue::default(), CancellationToken::new());
        queue.add("bad");
        queue.add("good");
        let attempts = Mutex::new(Vec::new());
        let reconcile = async |key| {
            attempts.lock().unwrap().push(key);
            let count = attempts.lock().unwrap().len();
            assert_ne!(count, 1, "the first attempt panics");
            if count == 3 {
                cancel.cancel();
            }
            Ok::<_, Infallible>(())
        };
        run_workers(queue, 1, cancel.clone(), &reconcile).await;
        assert_eq!(*attempts.lock().unwrap(), ["bad", "good", "bad"]);
    }
}
