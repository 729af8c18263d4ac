//! View of the ResourceClaimTemplate, and the links between Pods and their claims.

use client::Delta;
use client::light::{Pod, light_metadata};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde_json::Value;

use crate::kit::Session;
use crate::objects::{Light, kind};

pub const ACCOUNT: &str = "resource-claim-controller";

/// Annotation of a claim from a template: its name within the Pod.
pub const POD_CLAIM_NAME: &str = "resource.kubernetes.io/pod-claim-name";

#[view("resource.v1.ResourceClaimTemplate")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Template {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Value,
}
kind!(Template in namespace: "resource.k8s.io", "v1", "ResourceClaimTemplate", "resourceclaimtemplates");

/// True if the Pod will not use its devices again.
pub fn is_done(pod: &Pod) -> bool {
    pod.is_finished() || pod.is_terminating() && pod.spec.node_name.is_none()
}

pub fn queue_claims(delta: &Delta<Pod>, api: &Session) {
    let pod = delta.object();
    for name in pod.device_claims().filter_map(|claim| claim.resource_claim_name) {
        api.queue(pod.namespace(), &name);
    }
}
