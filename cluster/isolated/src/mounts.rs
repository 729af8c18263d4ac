//! The directories of `--mount`, for nodes that share the machine's files.

use kubelet_lite::volume::node_mounts::{NodeMount, NodeMounts};
use settings::cluster::node_flags::NodeFlags;

/// The mappings of `--mount` for the node with this number.
pub fn node_mounts(flags: &NodeFlags, number: u32) -> NodeMounts {
    let own = flags.mount.iter().filter(|one| one.node.is_none_or(|of| of == number));
    let own = own.map(|mount| NodeMount {
        host_path: mount.host_path.clone(),
        node_path: mount.node_path.clone(),
        read_only: mount.read_only,
    });
    NodeMounts(own.collect())
}
