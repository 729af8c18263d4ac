//! Light objects that only this controller reads.

use client::light::{light_metadata, nullable};
use client::light_resource;
use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;
use serde_json::Value;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Attachment {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    spec: Value,
    pub status: Value,
}
light_resource!(
    Attachment,
    "storage.k8s.io",
    "v1",
    "VolumeAttachment",
    "volumeattachments",
    ClusterResourceScope
);

impl Attachment {
    pub fn node(&self) -> &str {
        self.spec["nodeName"].as_str().unwrap_or_default()
    }

    pub fn volume(&self) -> &str {
        self.spec["source"]["persistentVolumeName"].as_str().unwrap_or_default()
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Driver {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Value,
}
light_resource!(Driver, "storage.k8s.io", "v1", "CSIDriver", "csidrivers", ClusterResourceScope);

/// The parts of a Node that the shared cache leaves out.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct NodeVolumes {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    #[serde(deserialize_with = "nullable")]
    pub status: VolumeLists,
}
light_resource!(NodeVolumes, "", "v1", "Node", "nodes", ClusterResourceScope);

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct VolumeLists {
    #[serde(deserialize_with = "nullable")]
    pub volumes_in_use: Vec<String>,
    #[serde(deserialize_with = "nullable")]
    pub volumes_attached: Vec<Value>,
}
