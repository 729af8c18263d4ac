//! Light objects of storage. Claims and volumes are shared with the scheduler.

use client::light::light_metadata;
pub use client::light::{Claim, Volume};
use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde::Deserialize;

use super::kind::resource;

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
