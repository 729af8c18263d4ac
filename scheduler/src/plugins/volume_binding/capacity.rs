//! The nodes on which a CSI driver has room for a new volume.

use client::light::{Claim, Node, StorageClass};
use client::placement::{label, label_selector};
use objects::quantity::Quantity;
use objects::selector::LabelSelector;

use crate::cluster::Csi;

pub(super) struct Room(Vec<LabelSelector>);

impl Room {
    /// `None` if the driver does not publish its capacity.
    pub fn of(csi: &Csi, claim: &Claim, class: &StorageClass) -> Option<Self> {
        let driver = csi.drivers.find("", &class.provisioner);
        driver.filter(|driver| driver.spec.storage_capacity)?;
        let wanted = Quantity::parse(claim.spec.resources.requests.get("storage")?).ok()?;
        let segments = csi.capacities.list().into_iter().filter_map(|segment| {
            let largest = segment.maximum_volume_size.0.or(segment.capacity.0)?;
            let fits = segment.storage_class_name == claim.class() && largest >= wanted;
            fits.then(|| label_selector(segment.node_topology.as_ref()).ok())?
        });
        Some(Self(segments.collect()))
    }

    pub fn includes(&self, node: &Node) -> bool {
        self.0.iter().any(|segment| segment.matches(|key| label(node, key)))
    }
}
