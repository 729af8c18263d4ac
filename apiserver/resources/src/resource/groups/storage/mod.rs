//! Resources of storage.k8s.io.

mod csi_driver;
mod csi_node;
mod csi_storage_capacity;
mod storage_class;
mod topology;
mod volume_attachment;
mod volume_attributes_class;

pub use storage_class::default_storage_class;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![
        csi_driver::row(),
        csi_node::row(),
        csi_storage_capacity::row(),
        storage_class::row(),
        volume_attachment::row(),
        volume_attributes_class::row(),
    ]
}
