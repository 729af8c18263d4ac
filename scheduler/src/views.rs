//! Views of the kinds whose selectors tell which pods belong together. The others are in `client::light`.

use client::light::light_metadata;
use client::light_resource;
use k8s_openapi::NamespaceResourceScope as Namespaced;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::{LabelSelector, ObjectMeta};
use objects::view::view;
use serde::Deserialize;

#[view("core.v1.Service")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Service {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ByLabels,
}
light_resource!(Service, "", "v1", "Service", "services", Namespaced);

#[view("core.v1.ReplicationController")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Controller {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: ByLabels,
}
light_resource!(
    Controller,
    "",
    "v1",
    "ReplicationController",
    "replicationcontrollers",
    Namespaced
);

#[view("apps.v1.ReplicaSet")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ReplicaSet {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: BySelector,
}
light_resource!(ReplicaSet, "apps", "v1", "ReplicaSet", "replicasets", Namespaced);

#[view("apps.v1.StatefulSet")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct StatefulSet {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: BySelector,
}
light_resource!(StatefulSet, "apps", "v1", "StatefulSet", "statefulsets", Namespaced);

#[view("core.v1.ServiceSpec", "core.v1.ReplicationControllerSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ByLabels {
    pub selector: _,
}

#[view("apps.v1.ReplicaSetSpec", "apps.v1.StatefulSetSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct BySelector {
    pub selector: Option<LabelSelector>,
}
