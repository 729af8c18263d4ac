//! Resources of resource.k8s.io: devices that nodes have and pods claim.

mod claim_status;
mod device_claim;
mod device_class;
mod device_place;
mod device_request;
mod device_sharing;
mod device_taint_rule;
mod devices;
mod driver_config;
mod resource_claim;
mod resource_claim_template;
mod resource_slice;

use crate::resource::Resource;

const GROUP: &str = "resource.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![
        device_class::row(),
        device_taint_rule::row(),
        resource_claim::row(),
        resource_claim_template::row(),
        resource_slice::row(),
    ]
}
