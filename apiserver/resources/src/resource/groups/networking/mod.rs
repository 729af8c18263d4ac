//! Resources of networking.k8s.io.

mod ingress;
mod ingress_class;
mod ingress_rules;
mod ip_address;
mod network_policy;
mod service_cidr;

use crate::resource::Resource;

const GROUP: &str = "networking.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![
        ingress_class::row(),
        ingress::row(),
        ip_address::row(),
        network_policy::row(),
        service_cidr::row(),
    ]
}
