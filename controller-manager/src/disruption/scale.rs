//! The number of pods that their controllers want, read from `/scale`.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::light::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use kube::Resource;
use kube::api::Request;
use objects::fields::number;
use serde_json::Value;

use crate::dynamic::{Item, Kinds};
use crate::error::{is_not_found, message};
use crate::kit::Session;
use crate::objects::Light;
use crate::owner::controller_of;

/// Pods without a controller add nothing. An error is the message of the budget's condition.
pub async fn total(api: &Session, pods: &[Arc<Pod>]) -> Result<i64, String> {
    let mut owners = BTreeMap::new();
    for pod in pods {
        owners.extend(owner(api, pod).map(|owner| (owner.uid.clone(), (owner, pod))));
    }
    let mut total = 0;
    for (owner, pod) in owners.values() {
        match read(api, owner, pod.namespace()).await {
            Ok(Some(scale)) if scale["metadata"]["uid"] == owner.uid => {
                total += number(&scale, "spec.replicas")
            }
            Err(error) if !is_not_found(&error) => return Err(message(&error)),
            Ok(_) | Err(_) => return Err(format!("found no controllers for pod {:?}", pod.name())),
        }
    }
    Ok(total)
}

/// The pod's Deployment if it has one, since ReplicaSets add up to more during a rollout.
fn owner(api: &Session, pod: &Pod) -> Option<OwnerReference> {
    let owner = controller_of(&pod.metadata)?;
    let set = api.context.caches.replica_sets.find(pod.namespace(), &owner.name);
    let above = set
        .as_ref()
        .filter(|set| set.uid() == owner.uid)
        .and_then(|set| controller_of(&set.metadata));
    Some(above.filter(|above| above.kind == "Deployment").unwrap_or(owner).clone())
}

async fn read(
    api: &Session,
    owner: &OwnerReference,
    namespace: &str,
) -> kube::Result<Option<Value>> {
    let plural = format!("{}s", owner.kind.to_lowercase());
    let path = match (owner.api_version.as_str(), owner.kind.as_str()) {
        ("apps/v1", "Deployment" | "ReplicaSet" | "StatefulSet") => {
            format!("/apis/apps/v1/namespaces/{namespace}/{plural}")
        }
        (api_version, kind) => match Kinds::discover(&api.client).await?.find(api_version, kind) {
            Some(kind) => Item::url_path(&kind.resource, Some(namespace)),
            None => return Ok(None),
        },
    };
    // Nothing validates the name in an owner reference.
    if !objects::validation::names::dns1123_subdomain(&owner.name).is_empty() {
        return Ok(None);
    }
    let request = Request::new(path).get_subresource("scale", &owner.name);
    api.client.request(request.map_err(kube::Error::BuildRequest)?).await.map(Some)
}
