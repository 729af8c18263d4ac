//! Controller that deletes the content of terminating namespaces, then their finalizer.

use std::time::Duration;

use client::Delta;
use client::light::Pod;
use jiff::Timestamp;
use serde_json::json;

use super::conditions::report;
use super::sweep::sweep;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, pace};
use crate::objects::{Light, Namespace};

/// The finalizer in `spec.finalizers` that protects the namespace's content.
const CONTENT_FINALIZER: &str = "kubernetes";

/// Minimum and maximum delay between two sweeps of a namespace with remaining objects (with
/// finalizers, or created meanwhile). The deletion of a Pod triggers a sweep at once.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(15));

/// Divisor: the delay is this fraction of the time since the first sweep, so it grows.
const ELAPSED_DIVISOR: u32 = 4;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let namespaces = Namespaces { delay: context.timings.namespace_deletion_delay };
    let controller = Controller::new(&context, namespaces).watches::<Pod>(|delta, api| {
        if let Delta::Deleted(pod) = delta {
            api.queue("", pod.namespace());
        }
    });
    controller.run().await;
}

struct Namespaces {
    /// Wait before the first sweep.
    delay: Duration,
}

/// The rest of the wait before the first sweep. A deletion that is dated in the future, by a clock that has
/// been set back since or is another server's, does not wait.
fn rest_of_delay(delay: Duration, deleted: Timestamp, now: Timestamp) -> Option<Duration> {
    let rest = delay.saturating_sub(base::time::until(deleted, now));
    (deleted <= now && !rest.is_zero()).then_some(rest)
}

impl Reconciler for Namespaces {
    type Object = Namespace;
    const ACCOUNT: &'static str = "namespace-controller";
    const WORKERS: usize = 10;

    fn concerns(namespace: &Namespace) -> bool {
        namespace.is_terminating()
            && namespace.spec.finalizers.iter().any(|name| name == CONTENT_FINALIZER)
    }

    async fn reconcile(&self, api: &Session, cached: &Namespace) -> Result<Requeue> {
        // A late cache must not empty a new namespace of the same name.
        let live = api.live("", cached.name()).await?;
        let Some(namespace) = live.filter(Self::concerns) else { return Ok(None) };
        let since =
            namespace.metadata.deletion_timestamp.as_ref().map_or(api.now(), |since| since.0);
        if let Some(rest) = rest_of_delay(self.delay, since, api.now()) {
            return Ok(Some(rest));
        }
        let mut result = sweep(&api.client, namespace.name()).await;
        if result.is_empty() {
            // During the sweep, an admitted create may have arrived, or a kind may have changed its version.
            result = sweep(&api.client, namespace.name()).await;
        }
        if result.is_empty() {
            let mut others = namespace.spec.finalizers.clone();
            others.retain(|name| name != CONTENT_FINALIZER);
            let change = json!({"spec": {"finalizers": others}});
            return api.update_through("finalize", &namespace, change).await.map(|()| None);
        }
        let (mut status, now) = (namespace.status.clone(), api.now());
        status.phase = "Terminating".to_owned();
        report(&mut status.conditions, &result, now);
        api.set_status(&namespace, &namespace.status, &status).await?;
        // Each Pod that goes queues another sweep, which lists all the others.
        pace(result.remaining.values().sum()).await;
        let sweeping = base::time::until(since, now).saturating_sub(self.delay);
        Ok(Some((sweeping / ELAPSED_DIVISOR).clamp(PAUSE.0, PAUSE.1)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    #[test]
    fn the_content_stays_for_the_delay() {
        for (now, rest) in [(10, Some(5)), (14, Some(1)), (15, None), (99, None), (9, None)] {
            let found = rest_of_delay(Duration::from_secs(5), at(10), at(now));
            assert_eq!(found, rest.map(Duration::from_secs), "at {now}");
        }
    }
}
