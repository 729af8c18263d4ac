//! Resources of scheduling.k8s.io.

pub mod priority_class;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![priority_class::row()]
}
