//! The number of pods that their controllers want, read from `/scale`.

use std::collections::BTreeMap;
use std::sync::Arc;

use client::light::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;
use objects::validation::names::dns1123_subdomain;

use crate::error::{Error, Result, found};
use crate::kit::dynamic::Kinds;
use crate::kit::owner::controller_of;
use crate::kit::{Collection, Session};
use crate::objects::{Light, ReplicaSet, Scale};

/// Pods without a controller add nothing.
pub async fn total(api: &Session, pods: &[Arc<Pod>]) -> Result<i64> {
    let mut owners = BTreeMap::new();
    for pod in pods {
        owners.extend(owner(api, pod).map(|owner| (owner.uid.clone(), (owner, pod))));
    }
    let mut total = 0;
    for (owner, pod) in owners.values() {
        let scale = read(api, owner, pod.namespace()).await?;
        let scale = scale.filter(|scale| scale.metadata.uid.as_ref() == Some(&owner.uid));
        let scale = scale.ok_or_else(|| Error::NoController { pod: pod.name().to_owned() })?;
        total += i64::from(scale.spec.replicas);
    }
    Ok(total)
}

/// The pod's Deployment if it has one, since ReplicaSets add up to more during a rollout.
fn owner(api: &Session, pod: &Pod) -> Option<OwnerReference> {
    let owner = controller_of(&pod.metadata)?;
    let set = api.cache::<ReplicaSet>().find(pod.namespace(), &owner.name);
    let above = set
        .as_ref()
        .filter(|set| set.uid() == owner.uid)
        .and_then(|set| controller_of(&set.metadata));
    Some(above.filter(|above| above.kind == "Deployment").unwrap_or(owner).clone())
}

async fn read(api: &Session, owner: &OwnerReference, namespace: &str) -> Result<Option<Scale>> {
    // Nothing validates the name in an owner reference.
    if !dns1123_subdomain(&owner.name).is_empty() {
        return Ok(None);
    }
    let objects = match (owner.api_version.as_str(), owner.kind.as_str()) {
        ("apps/v1", kind @ ("Deployment" | "ReplicaSet" | "StatefulSet")) => {
            let path = format!("/apis/apps/v1/namespaces/{namespace}/{}s", kind.to_lowercase());
            Collection::new(&api.client, path, kind)
        }
        (api_version, kind) => {
            let kinds = Kinds::discover_referenced(&api.client, api_version).await?;
            let Some(kind) = kinds.find(api_version, kind) else { return Ok(None) };
            kind.objects(&api.client, namespace)
        }
    };
    found(objects.read(&format!("{}/scale", owner.name)).await)
}
