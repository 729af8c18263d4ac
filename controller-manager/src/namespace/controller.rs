//! Controller that deletes the content of terminating namespaces, then their finalizer.

use std::time::Duration;

use client::Delta;
use client::light::Pod;
use serde_json::json;

use super::conditions::report;
use super::sweep::sweep;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{Light, Namespace};

/// The finalizer in `spec.finalizers` that protects the namespace's content.
const CONTENT_FINALIZER: &str = "kubernetes";

/// Minimum and maximum delay between two sweeps of a namespace with remaining objects (with
/// finalizers, or created meanwhile). The deletion of a Pod triggers a sweep at once.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(15));

/// Divisor: the delay is this fraction of the time since the deletion began, so it grows.
const ELAPSED_DIVISOR: u32 = 4;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Namespaces).watches::<Pod>(|delta, api| {
        if let Delta::Deleted(pod) = delta {
            api.queue("", pod.namespace());
        }
    });
    controller.run().await;
}

struct Namespaces;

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
        let result = sweep(&api.client, namespace.name()).await;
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
        let since = namespace.metadata.deletion_timestamp.map_or(now, |since| since.0);
        Ok(Some((base::time::until(since, now) / ELAPSED_DIVISOR).clamp(PAUSE.0, PAUSE.1)))
    }
}
