//! Controller that maintains the EndpointSlices of each Service.

use client::Delta;
use client::light::Node;
use futures::future::{join, join_all};
use serde_json::json;

use super::handlers::{pod_changed, pods_of, queue_services};
use super::hints::{self, ZONE};
use super::objects::EndpointSlice;
use super::slices::{MANAGED_BY, SERVICE_NAME, plan};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session, pace};
use crate::objects::{Light, Service};

/// Runs until cancelled.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Slices).watches::<EndpointSlice>(|delta, api| {
        if let Some(service) = service_of(delta.object()) {
            api.queue(delta.object().namespace(), service);
        }
    });
    controller.watches(pod_changed).watches(node_changed).run().await;
}

/// Queues the Services whose zones or hints the change can affect.
fn node_changed(delta: &Delta<Node>, api: &Session) {
    match delta {
        Delta::Updated { old, new } if old.label(ZONE) != new.label(ZONE) => {
            api.pods_on(new.name()).iter().for_each(|pod| queue_services(api, pod));
        }
        Delta::Updated { old, new } if old.is_ready() == new.is_ready() => return,
        Delta::Added(_) | Delta::Updated { .. } | Delta::Deleted(_) => {}
    }
    api.queue_matching::<Service>(hints::is_automatic);
}

/// The name of the slice's Service, if this controller manages the slice.
fn service_of(slice: &EndpointSlice) -> Option<&str> {
    slice.label(SERVICE_NAME).filter(|_| slice.label(MANAGED_BY.0) == Some(MANAGED_BY.1))
}

struct Slices;

impl Reconciler for Slices {
    type Object = Service;
    const ACCOUNT: &'static str = "endpointslice-controller";

    /// The garbage collector deletes the slices of a deleted Service.
    fn concerns(service: &Service) -> bool {
        service.selects_pods() && !service.is_terminating()
    }

    async fn reconcile(&self, api: &Session, service: &Service) -> Result<Requeue> {
        let mut existing = api.cache::<EndpointSlice>().owned_by(service.uid());
        existing.retain(|slice| service_of(slice) == Some(service.name()));
        let nodes = api.cache::<Node>();
        let zone_of = |node: &str| nodes.find("", node)?.label(ZONE).map(str::to_owned);
        let weighed = if hints::is_automatic(service) { nodes.list() } else { Vec::new() };
        let pods = pods_of(api, service);
        let plan = plan(service, &pods, &existing, &hints::zones(&weighed), zone_of);
        let create =
            |slice: &EndpointSlice| api.create::<EndpointSlice>(service.namespace(), json!(slice));
        let creations = join_all(plan.create.iter().map(create));
        let updates = join_all(plan.update.iter().map(|slice| api.replace(slice)));
        let (created, updated) = join(creations, updates).await;
        // Last, so that no endpoint is missing on its way from one slice to another.
        let deleted = join_all(plan.delete.iter().map(|slice| api.delete(&**slice))).await;
        pace(pods.len() + weighed.len()).await;
        let mut results =
            created.into_iter().map(|slice| slice.map(drop)).chain(updated).chain(deleted);
        results.try_for_each(|result| result).map(|()| None)
    }
}
