//! The references of a pod to its ResourceClaims.

use objects::view::view;
use serde::{Deserialize, Serialize};

use super::Pod;

/// An item of `spec.resourceClaims` or of `status.resourceClaimStatuses`.
#[view("core.v1.PodResourceClaim", "core.v1.PodResourceClaimStatus")]
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct DeviceClaim {
    pub name: Box<str>,
    pub resource_claim_name: Option<Box<str>>,
    pub resource_claim_template_name: Option<Box<str>>,
}

impl Pod {
    /// The claims of the spec, with the names of those that have been made from their templates.
    /// Without those that the status declares unnecessary.
    pub fn device_claims(&self) -> impl Iterator<Item = DeviceClaim> {
        self.spec.resource_claims.iter().cloned().filter_map(|mut claim| {
            let mut statuses = self.status.resource_claim_statuses.iter();
            if claim.resource_claim_name.is_none()
                && let Some(status) = statuses.find(|status| status.name == claim.name)
            {
                claim.resource_claim_name = Some(status.resource_claim_name.clone()?);
            }
            Some(claim)
        })
    }
}
