//! Volumes of a pod's spec. Names of unsupported sources are kept, so that they can be refused.

use std::collections::BTreeMap;

use serde::de::IgnoredAny;
use serde::{Deserialize, Deserializer};

use super::nfs::Export;
use crate::pod::types::{FieldRef, PullPolicy, ResourceFieldRef};

/// Mode of files in configMap, secret, downwardAPI and projected volumes unless they say.
pub const DEFAULT_FILE_MODE: u32 = 0o644;

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Volume {
    pub name: String,
    pub empty_dir: Option<EmptyDir>,
    pub host_path: Option<HostPath>,
    pub config_map: Option<Box<ConfigMapSource>>,
    pub secret: Option<Box<SecretSource>>,
    #[serde(rename = "downwardAPI")]
    pub downward_api: Option<Box<DownwardApiSource>>,
    pub projected: Option<Box<ProjectedSource>>,
    pub persistent_volume_claim: Option<Box<ClaimSource>>,
    pub ephemeral: Option<IgnoredAny>,
    pub image: Option<Box<ImageSource>>,
    pub csi: Option<Box<serde_json::Map<String, serde_json::Value>>>,
    pub nfs: Option<Box<Export>>,
    /// Any other source, by name.
    #[serde(flatten, deserialize_with = "present")]
    pub other: BTreeMap<String, IgnoredAny>,
}

/// The members that are not null.
fn present<'de, D: Deserializer<'de>>(
    members: D,
) -> Result<BTreeMap<String, IgnoredAny>, D::Error> {
    let members = BTreeMap::<String, Option<IgnoredAny>>::deserialize(members)?;
    Ok(members.into_iter().filter_map(|(name, value)| Some((name, value?))).collect())
}

impl Volume {
    /// True if no container may write it, whatever its mount says.
    pub fn is_read_only(&self) -> bool {
        self.config_map.is_some()
            || self.secret.is_some()
            || self.downward_api.is_some()
            || self.projected.is_some()
            || self.image.is_some()
            || self.persistent_volume_claim.as_ref().is_some_and(|claim| claim.read_only)
            || self.nfs.as_ref().is_some_and(|export| export.read_only)
            || self
                .csi
                .as_ref()
                .and_then(|csi| csi.get("readOnly"))
                .is_some_and(|flag| flag == true)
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

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct EmptyDir {
    pub medium: String,
    pub size_limit: Option<String>,
    pub mode: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct HostPath {
    pub path: String,
    #[serde(rename = "type")]
    pub kind: Option<String>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct KeyToPath {
    pub key: String,
    pub path: String,
    pub mode: Option<u32>,
    pub user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ConfigMapSource {
    pub name: String,
    pub items: Vec<KeyToPath>,
    pub default_mode: Option<u32>,
    pub default_user: Option<u32>,
    pub optional: Option<bool>,
}

/// A secret volume says `secretName`, a projected source says `name`.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct SecretSource {
    #[serde(alias = "name")]
    pub secret_name: String,
    pub items: Vec<KeyToPath>,
    pub default_mode: Option<u32>,
    pub default_user: Option<u32>,
    pub optional: Option<bool>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DownwardApiSource {
    pub items: Vec<DownwardApiFile>,
    pub default_mode: Option<u32>,
    pub default_user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DownwardApiFile {
    pub path: String,
    pub field_ref: Option<FieldRef>,
    pub resource_field_ref: Option<ResourceFieldRef>,
    pub mode: Option<u32>,
    pub user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ProjectedSource {
    pub sources: Vec<Projection>,
    pub default_mode: Option<u32>,
    pub default_user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Projection {
    pub config_map: Option<ConfigMapSource>,
    pub secret: Option<SecretSource>,
    #[serde(rename = "downwardAPI")]
    pub downward_api: Option<DownwardApiSource>,
    pub service_account_token: Option<Box<TokenSource>>,
    pub cluster_trust_bundle: Option<Box<TrustBundleSource>>,
    pub pod_certificate: Option<Box<CertificateSource>>,
    /// Any other source, by name.
    #[serde(flatten, deserialize_with = "present")]
    pub other: BTreeMap<String, IgnoredAny>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TokenSource {
    pub audience: String,
    pub expiration_seconds: Option<i64>,
    pub path: String,
    pub user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct TrustBundleSource {
    pub name: Option<String>,
    pub signer_name: String,
    pub label_selector: Option<serde_json::Value>,
    pub optional: bool,
    pub path: String,
    pub user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct CertificateSource {
    pub signer_name: String,
    pub key_type: String,
    pub max_expiration_seconds: Option<i64>,
    pub credential_bundle_path: String,
    pub key_path: String,
    pub certificate_chain_path: String,
    pub user_annotations: BTreeMap<String, String>,
    pub user: Option<u32>,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ClaimSource {
    pub claim_name: String,
    pub read_only: bool,
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ImageSource {
    pub reference: String,
    pub pull_policy: Option<PullPolicy>,
}
