//! Light objects of storage, for the controller that keeps them while they are in use.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ClusterResourceScope, NamespaceResourceScope};
use serde::Deserialize;

use super::kind::{nullable, resource};

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Claim {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    #[serde(deserialize_with = "nullable")]
    pub spec: StorageSpec,
    #[serde(deserialize_with = "nullable")]
    pub status: StorageStatus,
}
resource!(
    Claim,
    "",
    "v1",
    "PersistentVolumeClaim",
    "persistentvolumeclaims",
    NamespaceResourceScope
);

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    #[serde(deserialize_with = "nullable")]
    pub spec: StorageSpec,
    #[serde(deserialize_with = "nullable")]
    pub status: StorageStatus,
}
resource!(Volume, "", "v1", "PersistentVolume", "persistentvolumes", ClusterResourceScope);

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct AttributesClass {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
}
resource!(
    AttributesClass,
    "storage.k8s.io",
    "v1",
    "VolumeAttributesClass",
    "volumeattributesclasses",
    ClusterResourceScope
);

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageSpec {
    pub volume_attributes_class_name: Option<Box<str>>,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct StorageStatus {
    #[serde(deserialize_with = "nullable")]
    pub phase: String,
    /// Of a claim: the class that its volume has now.
    pub current_volume_attributes_class_name: Option<Box<str>>,
}
