//! Views of PodCertificateRequests and ClusterTrustBundles.

use client::light::light_metadata;
use k8s_openapi::ByteString;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;
use serde::de::IgnoredAny;

use super::kind;

#[view("certificates.v1.PodCertificateRequest")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct PodCertificateRequest {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
    pub spec: Spec,
    pub status: Status,
}
kind!(PodCertificateRequest in namespace:
    "certificates.k8s.io", "v1", "PodCertificateRequest", "podcertificaterequests");

#[view("certificates.v1.PodCertificateRequestSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Spec {
    pub signer_name: String,
    pub service_account_name: String,
    pub max_expiration_seconds: i64,
    #[serde(rename = "stubPKCS10Request")]
    pub stub: ByteString,
    pub unverified_user_annotations: Option<IgnoredAny>,
}

#[view("certificates.v1.PodCertificateRequestStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Status {
    pub conditions: Option<IgnoredAny>,
}

#[view("certificates.v1.ClusterTrustBundle")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TrustBundle {
    #[serde(deserialize_with = "light_metadata")]
    pub metadata: ObjectMeta,
}
kind!(TrustBundle in cluster: "certificates.k8s.io", "v1", "ClusterTrustBundle", "clustertrustbundles");
