//! Views that only this controller reads.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::objects::kind;

#[view("storage.v1.VolumeAttachment")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Attachment {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    spec: Spec,
    pub status: Status,
}
kind!(Attachment in cluster: "storage.k8s.io", "v1", "VolumeAttachment", "volumeattachments");

#[view("storage.v1.VolumeAttachmentSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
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
pub struct Status {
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

#[view("storage.v1.CSIDriver")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Driver {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: DriverSpec,
}
kind!(Driver in cluster: "storage.k8s.io", "v1", "CSIDriver", "csidrivers");

#[view("storage.v1.CSIDriverSpec")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct DriverSpec {
    pub attach_required: _,
}

/// The parts of a Node that the shared cache leaves out.
#[view("core.v1.Node")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct NodeVolumes {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub status: VolumeLists,
}
kind!(NodeVolumes in cluster: "", "v1", "Node", "nodes");

#[view("core.v1.NodeStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct VolumeLists {
    pub volumes_in_use: Vec<String>,
    pub volumes_attached: Vec<Attached>,
}

#[view("core.v1.AttachedVolume")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Attached {
    pub name: _,
    pub device_path: _,
}
