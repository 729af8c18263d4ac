//! Volumes of a pod's spec. Names of unsupported sources are kept, so that they can be refused.

use std::collections::{BTreeMap, HashMap};

use base::order::CollectOrdered;
use objects::view::view;
use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use super::nfs::Export;
use crate::pod::types::{FieldRef, PullPolicy, ResourceFieldRef};

/// Mode of files in configMap, secret, downwardAPI and projected volumes unless they say.
pub const DEFAULT_FILE_MODE: u32 = 0o644;

/// Validation keeps these numbers of 64 bits within the range of user ids.
type UserId = u32;

#[view("core.v1.Volume")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Volume {
    pub name: String,
    pub empty_dir: Option<EmptyDir>,
    pub host_path: Option<HostPath>,
    pub config_map: Option<Box<ConfigMapSource>>,
    pub secret: Option<Box<SecretSource>>,
    pub downward_api: Option<Box<DownwardApiSource>>,
    pub projected: Option<Box<ProjectedSource>>,
    pub persistent_volume_claim: Option<Box<ClaimSource>>,
    pub ephemeral: Option<IgnoredAny>,
    pub image: Option<Box<ImageSource>>,
    pub csi: Option<Box<CsiSource>>,
    pub nfs: Option<Box<Export>>,
    /// Any other source, by name.
    #[serde(flatten, deserialize_with = "present")]
    pub other: BTreeMap<String, IgnoredAny>,
}

/// The members that are not null.
fn present<'de, D: Deserializer<'de>>(
    members: D,
) -> Result<BTreeMap<String, IgnoredAny>, D::Error> {
    let members = HashMap::<String, Option<IgnoredAny>>::deserialize(members)?;
    Ok(members.into_iter().filter_map(|(name, value)| Some((name, value?))).collect_map())
}

impl Volume {
    /// True if no container may write it, whatever its mount says.
    pub fn is_read_only(&self) -> bool {
        self.is_atomic()
            || self.image.is_some()
            || self.persistent_volume_claim.as_ref().is_some_and(|claim| claim.read_only)
            || self.nfs.as_ref().is_some_and(|export| export.read_only)
            || self.csi.as_ref().is_some_and(|csi| csi.read_only)
    }

    /// True if the kubelet writes its files, by [`atomic`](super::atomic).
    pub fn is_atomic(&self) -> bool {
        self.config_map.is_some()
            || self.secret.is_some()
            || self.downward_api.is_some()
            || self.projected.is_some()
    }

    /// True if its data lies outside of the pod's directory, other than by hostPath.
    pub fn is_external(&self) -> bool {
        self.persistent_volume_claim.is_some()
            || self.ephemeral.is_some()
            || self.csi.is_some()
            || self.nfs.is_some()
    }

    /// Upstream's plug-in name, which is also the name of the directory of its volumes.
    pub fn plugin(&self) -> &'static str {
        if self.config_map.is_some() {
            "kubernetes.io~configmap"
        } else if self.secret.is_some() {
            "kubernetes.io~secret"
        } else if self.downward_api.is_some() {
            "kubernetes.io~downward-api"
        } else if self.projected.is_some() {
            "kubernetes.io~projected"
        } else if self.is_external() {
            "kubernetes.io~local-volume"
        } else if self.image.is_some() {
            "kubernetes.io~image"
        } else {
            "kubernetes.io~empty-dir"
        }
    }
}

#[view("core.v1.EmptyDirVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct EmptyDir {
    pub medium: String,
    pub size_limit: Option<String>,
    pub mode: Option<u32>,
}

#[view("core.v1.HostPathVolumeSource", "core.v1.LocalVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct HostPath {
    pub path: String,
    #[serde(rename = "type")]
    pub kind: Option<String>,
}

#[view("core.v1.KeyToPath")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct KeyToPath {
    pub key: String,
    pub path: String,
    pub mode: Option<u32>,
    pub user: Option<UserId>,
}

#[view("core.v1.ConfigMapVolumeSource", "core.v1.ConfigMapProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ConfigMapSource {
    pub name: String,
    pub items: Vec<KeyToPath>,
    pub default_mode: Option<u32>,
    pub default_user: Option<UserId>,
    pub optional: Option<bool>,
}

/// A secret volume says `secretName`, a projected source says `name`.
#[view("core.v1.SecretVolumeSource", "core.v1.SecretProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SecretSource {
    #[serde(alias = "name")]
    pub secret_name: String,
    pub items: Vec<KeyToPath>,
    pub default_mode: Option<u32>,
    pub default_user: Option<UserId>,
    pub optional: Option<bool>,
}

#[view("core.v1.DownwardAPIVolumeSource", "core.v1.DownwardAPIProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DownwardApiSource {
    pub items: Vec<DownwardApiFile>,
    pub default_mode: Option<u32>,
    pub default_user: Option<UserId>,
}

#[view("core.v1.DownwardAPIVolumeFile")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct DownwardApiFile {
    pub path: String,
    pub field_ref: Option<FieldRef>,
    pub resource_field_ref: Option<ResourceFieldRef>,
    pub mode: Option<u32>,
    pub user: Option<UserId>,
}

#[view("core.v1.ProjectedVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ProjectedSource {
    pub sources: Vec<Projection>,
    pub default_mode: Option<u32>,
    pub default_user: Option<UserId>,
}

#[view("core.v1.VolumeProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct Projection {
    pub config_map: Option<ConfigMapSource>,
    pub secret: Option<SecretSource>,
    pub downward_api: Option<DownwardApiSource>,
    pub service_account_token: Option<Box<TokenSource>>,
    pub cluster_trust_bundle: Option<Box<TrustBundleSource>>,
    pub pod_certificate: Option<Box<CertificateSource>>,
    /// Any other source, by name.
    #[serde(flatten, deserialize_with = "present")]
    pub other: BTreeMap<String, IgnoredAny>,
}

#[view("core.v1.ServiceAccountTokenProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TokenSource {
    pub audience: String,
    pub expiration_seconds: Option<i64>,
    pub path: String,
    pub user: Option<UserId>,
}

#[view("core.v1.ClusterTrustBundleProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct TrustBundleSource {
    pub name: Option<String>,
    pub signer_name: String,
    pub label_selector: Option<serde_json::Value>,
    pub optional: bool,
    pub path: String,
    pub user: Option<UserId>,
}

#[view("core.v1.PodCertificateProjection")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CertificateSource {
    pub signer_name: String,
    pub key_type: String,
    pub max_expiration_seconds: Option<i64>,
    pub credential_bundle_path: String,
    pub key_path: String,
    pub certificate_chain_path: String,
    pub user_annotations: BTreeMap<String, String>,
    pub user: Option<UserId>,
}

#[view("core.v1.PersistentVolumeClaimVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ClaimSource {
    pub claim_name: String,
    pub read_only: bool,
}

#[view("core.v1.ImageVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct ImageSource {
    pub reference: String,
    pub pull_policy: Option<PullPolicy>,
}

/// An inline volume has only some of the fields.
#[view("core.v1.CSIVolumeSource", "core.v1.CSIPersistentVolumeSource")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct CsiSource {
    pub driver: String,
    pub volume_handle: String,
    pub read_only: bool,
    pub fs_type: String,
    pub volume_attributes: BTreeMap<String, String>,
    pub node_stage_secret_ref: SecretReference,
    pub node_publish_secret_ref: SecretReference,
    pub node_expand_secret_ref: SecretReference,
}

#[view("core.v1.SecretReference", "core.v1.LocalObjectReference")]
#[derive(Clone, Debug, Default, Deserialize)]
pub struct SecretReference {
    pub namespace: String,
    /// Empty for none.
    pub name: String,
}
