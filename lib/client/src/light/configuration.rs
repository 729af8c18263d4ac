//! Views of the small kinds that many components read: Secret, ConfigMap, ServiceAccount and Namespace.

use std::collections::BTreeMap;
use std::fmt;

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ByteString, ClusterResourceScope, NamespaceResourceScope};
use objects::view::view;
use serde::{Deserialize, Serialize};

use super::meta::without_managed_fields;
use crate::light_resource;

#[view("core.v1.Secret", omit_empty)]
#[derive(Clone, Default, PartialEq, Deserialize, Serialize)]
pub struct Secret {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub type_: _,
    pub data: BTreeMap<String, ByteString>,
    pub immutable: _,
}
light_resource!(Secret, "", "v1", "Secret", "secrets", NamespaceResourceScope);

/// Leaves out the data, which must never reach a log.
impl fmt::Debug for Secret {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.debug_struct("Secret").field("name", &self.metadata.name).finish_non_exhaustive()
    }
}

#[view("core.v1.ConfigMap", omit_empty)]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct ConfigMap {
    #[serde(deserialize_with = "without_managed_fields")]
    pub metadata: ObjectMeta,
    pub data: _,
    pub binary_data: BTreeMap<String, ByteString>,
    pub immutable: _,
}
light_resource!(ConfigMap, "", "v1", "ConfigMap", "configmaps", NamespaceResourceScope);

#[view("core.v1.ServiceAccount")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct ServiceAccount {
    #[serde(deserialize_with = "super::light_metadata")]
    pub metadata: ObjectMeta,
}
light_resource!(
    ServiceAccount,
    "",
    "v1",
    "ServiceAccount",
    "serviceaccounts",
    NamespaceResourceScope
);

#[view("core.v1.Namespace")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Namespace {
    #[serde(deserialize_with = "super::light_metadata")]
    pub metadata: ObjectMeta,
}
light_resource!(Namespace, "", "v1", "Namespace", "namespaces", ClusterResourceScope);
