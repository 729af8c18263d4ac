//! Views of storage. Claims and volumes are shared with the scheduler.

use client::light::light_metadata;
pub use client::light::{Claim, Volume};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;

use super::kind;

#[view("storage.v1.VolumeAttributesClass")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
pub struct AttributesClass {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
}
kind!(AttributesClass in cluster: "storage.k8s.io", "v1", "VolumeAttributesClass", "volumeattributesclasses");
