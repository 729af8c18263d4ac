//! Controller that maintains the EndpointSlices of each Service.

use client::light::Node;
use client::{Cache, Delta, ObjectKey, WorkQueue};
use futures::future::join_all;
use k8s_openapi::api::discovery::v1::EndpointSlice;
use kube::api::{DeleteParams, PostParams};
use kube::{Api, Client};
use std::sync::Arc;

use super::handlers::{pods_of, services};
use super::hints::{self, ZONE};
use super::slices::{MANAGED_BY, Plan, SERVICE_NAME, plan};
use crate::clock::Clock;
use crate::context::{Caches, Context, reconcile_all};
use crate::error::{self, Result, failed};
use crate::expectations::Expectations;
use crate::objects::Light;
use crate::write;

const CONTROLLER: &str = "endpointslice-controller";

/// Services reconciled at a time, as upstream's `--concurrent-service-endpoint-syncs`.
const WORKERS: usize = 5;

struct Controller {
    client: Client,
    caches: Caches,
    clock: Arc<dyn Clock>,
    /// Slices have generated names: without this, one that is created but not yet in the cache
    /// would be created again.
    expectations: Expectations<ObjectKey>,
    queue: WorkQueue<ObjectKey>,
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Arc::new(Controller {
        client: context.client(CONTROLLER),
        caches: context.caches.clone(),
        clock: context.clock.clone(),
        expectations: Expectations::default(),
        queue: WorkQueue::default(),
    });
    services(&context.caches, &controller.queue);
    let seen = controller.clone();
    let slices: &Cache<EndpointSlice> = &context.caches.slices;
    slices.on_change(move |delta| seen.slice_changed(delta));
    let seen = controller.clone();
    context.caches.nodes.on_change(move |delta| seen.node_changed(delta));
    context.caches.nodes.synced().await;
    context.caches.services.synced().await;
    context.caches.pods.synced().await;
    slices.synced().await;
    let queue = controller.queue.clone();
    reconcile_all(queue, WORKERS, context.cancel, |key| controller.reconcile(key)).await;
}

impl Controller {
    /// Queues the Services whose zones or hints the change can affect.
    fn node_changed(&self, delta: &Delta<Node>) {
        let has_moved = match delta {
            Delta::Updated { old, new } if old.label(ZONE) != new.label(ZONE) => true,
            Delta::Updated { old, new } if old.is_ready() == new.is_ready() => return,
            Delta::Added(_) | Delta::Updated { .. } | Delta::Deleted(_) => false,
        };
        for service in self.caches.services.list() {
            if has_moved || hints::is_automatic(&service) {
                self.queue.add(ObjectKey::of(&*service));
            }
        }
    }

    fn slice_changed(&self, delta: &Delta<EndpointSlice>) {
        let slice = delta.object();
        let Some(service) = slice.label(SERVICE_NAME).filter(|_| is_ours(slice)) else { return };
        let key = ObjectKey::new(slice.namespace(), service);
        if let Delta::Added(_) = delta {
            self.expectations.created(&key);
        }
        self.queue.add(key);
    }

    async fn reconcile(&self, key: ObjectKey) -> Result<()> {
        // The garbage collector deletes the slices of a deleted Service.
        let Some(service) = self.caches.services.get(&key) else {
            self.expectations.forget(&key);
            return Ok(());
        };
        if !service.selects_pods() || service.is_terminating() {
            return Ok(());
        }
        if let Some(left) = self.expectations.pending(&key, self.clock.monotonic()) {
            self.queue.add_after(key, left);
            return Ok(());
        }
        let pods = pods_of(&self.caches, &service);
        let existing = self.caches.slices.owned_by(service.uid());
        let existing: Vec<_> = existing
            .into_iter()
            .filter(|slice| is_ours(slice) && slice.label(SERVICE_NAME) == Some(service.name()))
            .collect();
        let zone_of = |node: &str| {
            let node = self.caches.nodes.find("", node)?;
            node.label(ZONE).map(str::to_owned)
        };
        let nodes =
            if hints::is_automatic(&service) { self.caches.nodes.list() } else { Vec::new() };
        self.perform(&key, plan(&service, &pods, &existing, &hints::zones(&nodes), zone_of)).await
    }

    async fn perform(&self, key: &ObjectKey, plan: Plan) -> Result<()> {
        let api = Api::<EndpointSlice>::namespaced(self.client.clone(), &key.namespace);
        if !plan.create.is_empty() {
            let now = self.clock.monotonic();
            self.expectations.expect(key.clone(), plan.create.len(), [], now);
        }
        let params = PostParams::default();
        let creations = join_all(plan.create.iter().map(|slice| async {
            let created = api.create(&params, slice).await;
            created.map(drop).inspect_err(|_| self.expectations.created(key))
        }));
        let mut results = creations.await;
        // A slice that is gone: the cache has yet to say so, and then queues the Service again. With
        // its Service, the garbage collector deletes them all.
        let unless_gone = |result: kube::Result<()>| match result {
            Err(error) if error::is_not_found(&error) => Ok(()),
            result => result,
        };
        for slice in &plan.update {
            let updated = api.replace(slice.name(), &params, slice).await;
            results.push(unless_gone(updated.map(drop)));
        }
        for slice in &plan.delete {
            let (name, uid) = (slice.name(), Some(slice.uid()));
            let params = DeleteParams::default();
            let deleted =
                write::delete::<EndpointSlice>(&self.client, &key.namespace, name, uid, params);
            results.push(unless_gone(deleted.await));
        }
        let result: kube::Result<()> = results.into_iter().collect();
        result.map_err(failed(|| format!("write EndpointSlices of {key}")))
    }
}

fn is_ours(slice: &EndpointSlice) -> bool {
    slice.label(MANAGED_BY.0) == Some(MANAGED_BY.1)
}
