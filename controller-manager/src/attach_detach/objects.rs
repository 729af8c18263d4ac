//! Views that only this controller reads.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::{Deserialize, Serialize};

use crate::objects::kind;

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
