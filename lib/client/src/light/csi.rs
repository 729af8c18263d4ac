//! Views of CSI drivers, their limits and their attachments.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use k8s_openapi::{ClusterResourceScope as Cluster, NamespaceResourceScope as Namespaced};
use objects::view::view;
use serde::Deserialize;

use super::{Amount, light_metadata};
use crate::light_resource;

#[view("storage.v1.CSINode")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CsiNode {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: CsiNodeSpec,
}
light_resource!(CsiNode, "storage.k8s.io", "v1", "CSINode", "csinodes", Cluster);

#[view("storage.v1.CSINodeSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CsiNodeSpec {
    pub drivers: Vec<Installed>,
}

#[view("storage.v1.CSINodeDriver")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Installed {
    pub name: _,
    pub allocatable: Allocatable,
}

#[view("storage.v1.VolumeNodeResources")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Allocatable {
    pub count: _,
}

#[view("storage.v1.CSIDriver")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Driver {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: DriverSpec,
}
light_resource!(Driver, "storage.k8s.io", "v1", "CSIDriver", "csidrivers", Cluster);

#[view("storage.v1.CSIDriverSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DriverSpec {
    pub attach_required: _,
    pub storage_capacity: bool,
    pub prevent_pod_scheduling_if_missing: bool,
}

#[view("storage.v1.CSIStorageCapacity")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Capacity {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub storage_class_name: _,
    pub node_topology: Option<LabelSelector>,
    pub capacity: Amount,
    pub maximum_volume_size: Amount,
}
light_resource!(
    Capacity,
    "storage.k8s.io",
    "v1",
    "CSIStorageCapacity",
    "csistoragecapacities",
    Namespaced
);

#[view("storage.v1.VolumeAttachment")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Attachment {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    spec: AttachmentSpec,
    pub status: AttachmentStatus,
}
light_resource!(
    Attachment,
    "storage.k8s.io",
    "v1",
    "VolumeAttachment",
    "volumeattachments",
    Cluster
);

#[view("storage.v1.VolumeAttachmentSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct AttachmentSpec {
    pub node_name: _,
    pub source: Source,
}

#[view("storage.v1.VolumeAttachmentSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Source {
    pub persistent_volume_name: String,
}

#[view("storage.v1.VolumeAttachmentStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct AttachmentStatus {
    pub attached: _,
    pub attach_error: Option<AttachError>,
}

#[view("storage.v1.VolumeError")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct AttachError {
    pub message: _,
}

impl Attachment {
    pub fn node(&self) -> &str {
        &self.spec.node_name
    }

    pub fn volume(&self) -> &str {
        &self.spec.source.persistent_volume_name
    }
}
