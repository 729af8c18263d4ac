//! Discovery of `metrics.k8s.io`, where the apiserver answers for it.

use serde_json::{Value, json};

use super::{Offer, Remote, Remotes};

pub const GROUP: &str = "metrics.k8s.io";
pub const VERSION: &str = "v1beta1";

/// Adds this API for discovery, unless an APIService has taken it over.
pub fn announce(remotes: &mut Remotes) {
    let api = json!({"spec": {"group": GROUP, "version": VERSION, "insecureSkipTLSVerify": true,
        "groupPriorityMinimum": 100, "versionPriority": 100}});
    let mut own = Remote::read(&api, None);
    own.offer = Some(Offer { discovery: discovery(), openapi_v3: None, openapi_v2: None });
    remotes.entry(format!("{VERSION}.{GROUP}")).or_insert(own.into());
}

pub fn discovery() -> Value {
    let resources = [("nodes", "NodeMetrics"), ("pods", "PodMetrics")].map(|(name, kind)| {
        json!({"name": name, "singularName": "", "namespaced": name == "pods", "kind": kind,
            "verbs": ["get", "list"]})
    });
    json!({"kind": "APIResourceList", "apiVersion": "v1",
        "groupVersion": format!("{GROUP}/{VERSION}"), "resources": resources})
}
