//! The links between Services, their Pods and their Endpoints.

use std::sync::Arc;

use client::Delta;
use client::cache::Term;
use client::light::Pod;

use super::backends::affects_endpoints;
use crate::kit::{Cached, Session, versions};
use crate::objects::{Light, Service};

/// Queues the Services that select the Pod, or did before.
pub fn pod_changed(delta: &Delta<Pod>, api: &Session) {
    if !matches!(delta, Delta::Updated { old, new } if !affects_endpoints(old, new)) {
        versions(delta).for_each(|pod| queue_services(api, pod));
    }
}

pub fn queue_services(api: &Session, pod: &Pod) {
    let selects = |service: &Service| service.selects(pod.metadata.labels.as_ref());
    api.queue_selecting(by_selector, pod, selects);
}

fn by_selector(service: &Service) -> Vec<Term> {
    Term::selector(service.namespace(), &required_labels(service))
}

fn required_labels(service: &Service) -> Vec<Term> {
    Term::pairs(service.namespace(), &service.spec.selector)
}

/// The Pods selected by a Service, sorted by name.
pub fn pods_of(api: &Session, service: &Service) -> Vec<Arc<Pod>> {
    let mut pods = api.cache::<Pod>().labelled(service.namespace(), &required_labels(service));
    pods.retain(|pod| service.selects(pod.metadata.labels.as_ref()));
    pods
}

/// Queues the object of the same name: a Service and its Endpoints have no other link.
pub fn namesake<K: Cached>(delta: &Delta<K>, api: &Session) {
    api.queue(delta.object().namespace(), delta.object().name());
}
