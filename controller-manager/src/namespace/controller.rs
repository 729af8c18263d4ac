//! Controller that deletes the content of terminating namespaces, then their finalizer.

use std::sync::Arc;
use std::time::Duration;

use client::light::Pod;
use client::{Delta, ObjectKey, WorkQueue};
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::core::v1::{Namespace, NamespaceStatus};
use kube::api::{Patch, PostParams, Request};
use kube::{Client, Resource};
use serde_json::{Value, json};

use super::conditions::conditions;
use super::sweep::sweep;
use crate::clock::{Clock, wait};
use crate::context::{Context, reconcile_all};
use crate::error::{Result, failed, is_conflict, is_not_found};
use crate::objects::Light;
use crate::write;

const CONTROLLER: &str = "namespace-controller";

/// Namespaces swept at a time, as upstream's `--concurrent-namespace-syncs`.
const WORKERS: usize = 10;

/// The finalizer in `spec.finalizers` that protects the namespace's content.
const CONTENT_FINALIZER: &str = "kubernetes";

/// Minimum and maximum delay between two sweeps of a namespace with remaining objects (with
/// finalizers, or created meanwhile). The deletion of a Pod triggers a sweep at once.
const PAUSE: (Duration, Duration) = (Duration::from_millis(50), Duration::from_secs(15));

/// Divisor: the delay is this fraction of the time since the deletion began, so it grows.
const ELAPSED_DIVISOR: u32 = 4;

/// Runs until cancelled.
pub async fn run(context: Context) {
    let client = context.client(CONTROLLER);
    let queue = WorkQueue::default();
    let namespaces = context.caches.namespaces.clone();
    let changed = queue.clone();
    namespaces.on_change(move |delta: &Delta<Namespace>| {
        if delta.object().is_terminating() {
            changed.add(ObjectKey::cluster(delta.object().name()));
        }
    });
    let (changed, known) = (queue.clone(), namespaces.clone());
    context.caches.pods.on_change(move |delta: &Delta<Pod>| {
        let Delta::Deleted(pod) = delta else { return };
        if known.find("", pod.namespace()).is_some_and(|namespace| namespace.is_terminating()) {
            changed.add(ObjectKey::cluster(pod.namespace()));
        }
    });
    namespaces.synced().await;
    let clock = &context.clock;
    let again = queue.clone();
    reconcile_all(queue, WORKERS, context.cancel.clone(), |key: ObjectKey| {
        let namespace = namespaces.get(&key).filter(|namespace| namespace.is_terminating());
        let (client, again) = (client.clone(), &again);
        async move {
            let Some(namespace) = namespace else { return Ok(()) };
            if !reconcile(&client, clock, namespace.name()).await? {
                again.add_after(key, pause(&namespace, clock.now()));
            }
            Ok(())
        }
    })
    .await;
}

fn pause(namespace: &Namespace, now: Timestamp) -> Duration {
    let since = namespace.metadata.deletion_timestamp.as_ref();
    let taken = since.map_or(SignedDuration::ZERO, |since| now.duration_since(since.0));
    (wait(taken) / ELAPSED_DIVISOR).clamp(PAUSE.0, PAUSE.1)
}

/// Returns true if the namespace needs no further sweep.
async fn reconcile(client: &Client, clock: &Arc<dyn Clock>, name: &str) -> Result<bool> {
    // Our own status writes come back as watch events, so the live state decides.
    let live: Option<Namespace> =
        write::get(client, "", name).await.map_err(failed(|| format!("read namespace {name}")))?;
    let Some(namespace) = live.filter(|live| live.is_terminating() && has_content_finalizer(live))
    else {
        return Ok(true);
    };
    let result = sweep(client, name).await;
    if result.is_empty() {
        return finalize(client, &namespace).await.map(|()| true);
    }
    let old = namespace.status.clone().unwrap_or_default();
    let before = old.conditions.clone().unwrap_or_default();
    let new = NamespaceStatus {
        phase: Some("Terminating".to_owned()),
        conditions: Some(conditions(&before, &result, clock.now())),
    };
    if let Some(patch) =
        write::status_patch(namespace.metadata.resource_version.as_deref(), &old, &new)
    {
        write_status(client, name, patch).await?;
    }
    Ok(false)
}

fn has_content_finalizer(namespace: &Namespace) -> bool {
    let finalizers = namespace.spec.as_ref().and_then(|spec| spec.finalizers.as_ref());
    finalizers.is_some_and(|all| all.iter().any(|finalizer| finalizer == CONTENT_FINALIZER))
}

async fn write_status(client: &Client, name: &str, patch: Patch<Value>) -> Result<()> {
    match write::update_status::<Namespace>(client, "", name, &patch).await {
        Err(error) if is_not_found(&error) => Ok(()),
        result => {
            result.map(drop).map_err(failed(|| format!("write the status of namespace {name}")))
        }
    }
}

/// Removes our finalizer; when no finalizer is left, the namespace is deleted.
async fn finalize(client: &Client, namespace: &Namespace) -> Result<()> {
    let name = namespace.name();
    let mut freed = namespace.clone();
    if let Some(finalizers) = freed.spec.as_mut().and_then(|spec| spec.finalizers.as_mut()) {
        finalizers.retain(|finalizer| finalizer != CONTENT_FINALIZER);
    }
    let body = json!(freed).to_string().into_bytes();
    let request = Request::new(Namespace::url_path(&(), None));
    let request = request.replace_subresource("finalize", name, &PostParams::default(), body);
    let result = match request {
        Ok(request) => client.request_text(request).await,
        Err(error) => Err(kube::Error::BuildRequest(error)),
    };
    match result {
        Err(error) if is_not_found(&error) => Ok(()),
        // Another client changed the namespace; that change queues it again.
        Err(error) if is_conflict(&error) => Ok(()),
        result => result.map(drop).map_err(failed(|| format!("finalize namespace {name}"))),
    }
}
