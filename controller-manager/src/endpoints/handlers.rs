//! The links between Services, their Pods and their Endpoints.

use std::sync::Arc;

use client::Delta;
use client::light::Pod;

use super::backends::affects_endpoints;
use crate::kit::{Cached, Session, versions};
use crate::objects::{Light, Service};

/// Queues the Services that select the Pod, or did before.
pub fn pod_changed(delta: &Delta<Pod>, api: &Session) {
    if !matches!(delta, Delta::Updated { old, new } if !affects_endpoints(old, new)) {
        api.queue_in(delta.object().namespace(), |service: &Service| {
            versions(delta).any(|pod| service.selects(pod.metadata.labels.as_ref()))
        });
    }
}

/// The Pods selected by a Service, sorted by name.
pub fn pods_of(api: &Session, service: &Service) -> Vec<Arc<Pod>> {
    let mut pods = api.cache::<Pod>().list_namespace(service.namespace());
    pods.retain(|pod| service.selects(pod.metadata.labels.as_ref()));
    pods
}

/// Queues the object of the same name: a Service and its Endpoints have no other link.
pub fn namesake<K: Cached>(delta: &Delta<K>, api: &Session) {
    api.queue(delta.object().namespace(), delta.object().name());
}
