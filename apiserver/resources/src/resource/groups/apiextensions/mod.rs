//! Resources of apiextensions.k8s.io.

mod definition;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![definition::row()]
}
