//! Resources of apiregistration.k8s.io.

pub mod api_service;

use crate::resource::Resource;

pub const GROUP: &str = "apiregistration.k8s.io";

pub fn rows() -> Vec<Resource> {
    vec![api_service::row()]
}
