//! Matching of claims with PersistentVolumes.

use std::sync::Arc;

use objects::quantity::Quantity;
use objects::selector::LabelSelector;

use crate::light::{Claim, ResourceList, Volume};

/// The reason why the volume cannot serve the claim, in upstream's words.
pub fn mismatch(volume: &Volume, claim: &Claim) -> Option<&'static str> {
    let (offered, wanted) = (&volume.spec, &claim.spec);
    let attributes = |name: &Option<Box<str>>| name.clone().unwrap_or_default();
    if volume.metadata.deletion_timestamp.is_some() {
        Some("the volume is marked for deletion")
    } else if bytes(&offered.capacity) < bytes(&wanted.resources.requests) {
        Some("requested PV is too small")
    } else if volume.class() != claim.class() {
        Some("storageClassName does not match")
    } else if attributes(&offered.volume_attributes_class_name)
        != attributes(&wanted.volume_attributes_class_name)
    {
        Some("volumeAttributesClassName does not match")
    } else if (offered.volume_mode == "Block") != (wanted.volume_mode == "Block") {
        Some("incompatible volumeMode")
    } else if !wanted.access_modes.iter().all(|mode| offered.access_modes.contains(mode)) {
        Some("incompatible accessMode")
    } else {
        None
    }
}

/// The volume reserved for the claim, or else the available one with the fewest access modes and
/// the smallest size that fits.
pub fn best_volume<'a>(
    claim: &Claim,
    volumes: impl Iterator<Item = &'a Arc<Volume>>,
) -> Option<&'a Arc<Volume>> {
    let selector = match &claim.spec.selector {
        Some(selector) => LabelSelector::from_object(Some(selector)).ok()?,
        None => LabelSelector::everything(),
    };
    let fitting = volumes.filter(|volume| match volume.spec.claim_ref {
        // A reservation overrides class and selector.
        Some(_) => {
            let (offered, wanted) = (&volume.spec, &claim.spec);
            volume.is_reserved_for(claim)
                && volume.metadata.deletion_timestamp.is_none()
                && bytes(&offered.capacity) >= bytes(&wanted.resources.requests)
                && (offered.volume_mode == "Block") == (wanted.volume_mode == "Block")
                && wanted.access_modes.iter().all(|mode| offered.access_modes.contains(mode))
        }
        None => {
            let labels = volume.metadata.labels.as_ref();
            volume.status.phase == "Available"
                && mismatch(volume, claim).is_none()
                && selector.matches(|key| labels?.get(key).map(String::as_str))
        }
    });
    fitting.min_by_key(|&volume| {
        let spec = &volume.spec;
        (
            spec.claim_ref.is_none(),
            spec.access_modes.len(),
            bytes(&spec.capacity),
            &volume.metadata.name,
        )
    })
}

fn bytes(list: &ResourceList) -> i64 {
    list.get("storage").and_then(|text| Quantity::parse(text).ok()).map_or(0, |size| size.value())
}
