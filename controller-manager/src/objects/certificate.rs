//! Light PodCertificateRequest and ClusterTrustBundle.

use client::light::light_metadata;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use k8s_openapi::{ByteString, ClusterResourceScope, NamespaceResourceScope};
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::kind::resource;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct PodCertificateRequest {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
resource!(
    PodCertificateRequest,
    "certificates.k8s.io",
    "v1",
    "PodCertificateRequest",
    "podcertificaterequests",
    NamespaceResourceScope
);

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Spec {
    pub signer_name: String,
    pub service_account_name: String,
    pub max_expiration_seconds: i64,
    #[serde(rename = "stubPKCS10Request")]
    pub stub: ByteString,
    pub unverified_user_annotations: Option<IgnoredAny>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct Status {
    pub conditions: Option<IgnoredAny>,
}

#[derive(Clone, Debug, Default, Deserialize)]
pub struct TrustBundle {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
}
resource!(
    TrustBundle,
    "certificates.k8s.io",
    "v1",
    "ClusterTrustBundle",
    "clustertrustbundles",
    ClusterResourceScope
);
