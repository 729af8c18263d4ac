//! Resources of events.k8s.io.

mod conversion;
mod event;
mod rules;

use crate::resource::Resource;

pub fn rows() -> Vec<Resource> {
    vec![event::row()]
}
