//! Views of the storage objects that a node reads.

use std::collections::BTreeMap;

use client::light::ClaimRef;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::view::view;
use serde::Deserialize;

use super::nfs::Export;
use super::spec::{CsiSource, HostPath};

#[view("core.v1.PersistentVolumeClaim")]
#[derive(Default, Deserialize)]
pub struct Claim {
    pub metadata: ObjectMeta,
    pub spec: ClaimSpec,
    pub status: ClaimStatus,
}

#[view("core.v1.PersistentVolumeClaimSpec")]
#[derive(Default, Deserialize)]
pub struct ClaimSpec {
    pub volume_name: String,
}

#[view("core.v1.PersistentVolumeClaimStatus")]
#[derive(Default, Deserialize)]
pub struct ClaimStatus {
    pub phase: String,
    pub allocated_resource_statuses: BTreeMap<String, String>,
    pub conditions: Vec<ClaimCondition>,
}

#[view("core.v1.PersistentVolumeClaimCondition")]
#[derive(Default, Deserialize)]
pub struct ClaimCondition {
    pub type_: String,
}

#[view("core.v1.PersistentVolume")]
#[derive(Default, Deserialize)]
pub struct PersistentVolume {
    pub metadata: ObjectMeta,
    pub spec: VolumeSpec,
}

#[view("core.v1.PersistentVolumeSpec")]
#[derive(Default, Deserialize)]
pub struct VolumeSpec {
    pub access_modes: Vec<String>,
    pub capacity: BTreeMap<String, String>,
    pub claim_ref: ClaimRef,
    pub mount_options: Vec<String>,
    pub volume_mode: String,
    pub csi: Option<CsiSource>,
    pub nfs: Option<Export>,
    pub host_path: Option<HostPath>,
    pub local: Option<HostPath>,
}

#[view("storage.v1.CSIDriver")]
#[derive(Default, Deserialize)]
pub struct CsiDriver {
    pub spec: DriverSpec,
}

#[view("storage.v1.CSIDriverSpec")]
#[derive(Default, Deserialize)]
pub struct DriverSpec {
    pub attach_required: Option<bool>,
    pub fs_group_policy: String,
    pub pod_info_on_mount: bool,
    pub requires_republish: bool,
    pub service_account_token_in_secrets: bool,
    pub token_requests: Vec<WantedToken>,
    pub volume_lifecycle_modes: Vec<String>,
}

#[view("storage.v1.TokenRequest")]
#[derive(Default, Deserialize)]
pub struct WantedToken {
    pub audience: String,
    pub expiration_seconds: Option<i64>,
}

#[view("storage.v1.VolumeAttachment")]
#[derive(Default, Deserialize)]
pub struct Attachment {
    pub metadata: ObjectMeta,
    pub status: AttachmentStatus,
}

#[view("storage.v1.VolumeAttachmentStatus")]
#[derive(Default, Deserialize)]
pub struct AttachmentStatus {
    pub attached: bool,
    pub attachment_metadata: BTreeMap<String, String>,
    pub attach_error: AttachError,
}

#[view("storage.v1.VolumeError")]
#[derive(Default, Deserialize)]
pub struct AttachError {
    pub message: String,
}

impl VolumeSpec {
    pub fn is_block(&self) -> bool {
        self.volume_mode == "Block"
    }
}
