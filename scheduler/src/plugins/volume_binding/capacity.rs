//! The nodes on which a CSI driver has room for a new volume.

use client::light::{Claim, Node, StorageClass};
use client::placement::label;
use objects::fields::flag;
use objects::quantity::Quantity;
use objects::selector::LabelSelector;

use crate::cluster::Csi;

pub(super) struct Room(Vec<LabelSelector>);

impl Room {
    /// `None` if the driver does not publish its capacity.
    pub fn of(csi: &Csi, claim: &Claim, class: &StorageClass) -> Option<Self> {
        let driver = csi.drivers.find("", &class.provisioner);
        driver.filter(|driver| flag(&driver.data, "spec.storageCapacity"))?;
        let wanted = Quantity::parse(claim.spec.resources.requests.get("storage")?).ok()?;
        let segments = csi.capacities.list().into_iter().filter_map(|segment| {
            let segment = &segment.data;
            let largest = segment["maximumVolumeSize"].as_str().or(segment["capacity"].as_str())?;
            let fits = segment["storageClassName"] == claim.class()
                && Quantity::parse(largest).ok()? >= wanted;
            fits.then(|| LabelSelector::from_object(segment.get("nodeTopology")).ok())?
        });
        Some(Self(segments.collect()))
    }

    pub fn includes(&self, node: &Node) -> bool {
        self.0.iter().any(|segment| segment.matches(|key| label(node, key)))
    }
}
