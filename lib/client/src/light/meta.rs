//! Object metadata without the parts that no component reads.

use std::collections::BTreeMap;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{ObjectMeta, OwnerReference, Time};
use serde::{Deserialize, Deserializer};

/// kubectl's copy of the whole object, the only annotation that is as large as the object itself.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Light {
    annotations: Option<BTreeMap<String, String>>,
    creation_timestamp: Option<Time>,
    deletion_grace_period_seconds: Option<i64>,
    deletion_timestamp: Option<Time>,
    finalizers: Option<Vec<String>>,
    generate_name: Option<String>,
    generation: Option<i64>,
    labels: Option<BTreeMap<String, String>>,
    name: Option<String>,
    namespace: Option<String>,
    owner_references: Option<Vec<OwnerReference>>,
    resource_version: Option<String>,
    uid: Option<String>,
}

/// Reads ObjectMeta without managedFields and without kubectl's last-applied copy.
pub fn light<'de, D: Deserializer<'de>>(deserializer: D) -> Result<ObjectMeta, D::Error> {
    let mut metadata = without_managed_fields(deserializer)?;
    metadata.annotations.take_if(|annotations| {
        annotations.remove(LAST_APPLIED);
        annotations.is_empty()
    });
    Ok(metadata)
}

/// Reads ObjectMeta without managedFields, which can be larger than the rest of an object.
pub fn without_managed_fields<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<ObjectMeta, D::Error> {
    let light = Light::deserialize(deserializer)?;
    let shrunk = |mut owners: Vec<OwnerReference>| {
        owners.shrink_to_fit();
        owners
    };
    Ok(ObjectMeta {
        annotations: light.annotations,
        creation_timestamp: light.creation_timestamp,
        deletion_grace_period_seconds: light.deletion_grace_period_seconds,
        deletion_timestamp: light.deletion_timestamp,
        finalizers: light.finalizers,
        generate_name: light.generate_name,
        generation: light.generation,
        labels: light.labels,
        name: light.name,
        namespace: light.namespace,
        owner_references: light.owner_references.map(shrunk),
        resource_version: light.resource_version,
        uid: light.uid,
        ..ObjectMeta::default()
    })
}
