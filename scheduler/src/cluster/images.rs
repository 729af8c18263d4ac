//! Index of the images that nodes report.

use std::collections::HashMap;

use client::light::NodeImage;

use super::NodeId;

/// For each name of an image, the nodes that have it, with its size there.
#[derive(Default)]
pub struct Images(HashMap<Box<str>, HashMap<NodeId, i64>>);

impl Images {
    pub fn holders(&self, image: &str) -> Option<&HashMap<NodeId, i64>> {
        self.0.get(image)
    }

    pub(super) fn update(&mut self, node: NodeId, old: &[NodeImage], new: &[NodeImage]) {
        if old == new {
            return;
        }
        for name in old.iter().flat_map(|image| &image.names) {
            if let Some(holders) = self.0.get_mut(name) {
                holders.remove(&node);
                if holders.is_empty() {
                    self.0.remove(name);
                }
            }
        }
        for image in new {
            for name in &image.names {
                self.0.entry(name.clone()).or_default().insert(node, image.size_bytes);
            }
        }
    }
}

/// The name with the tag that it implies.
pub(super) fn tagged(image: &str) -> Box<str> {
    if image.rfind(':') > image.rfind('/') {
        image.into()
    } else {
        format!("{image}:latest").into()
    }
}
