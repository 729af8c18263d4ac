//! A runtime directory that was copied from another one of this host.
//!
//! Its `network.json` names the original's bridge, rules and cgroups. If the original ran, its sandboxes also name the
//! cgroups and interfaces of running pods, which a recovery would tear down. [`PodNetwork::read`] therefore hides such
//! a network from every command, until a start has discarded the sandboxes and written a new tag, in that order.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use kubelet_lite::runtime::host::tree;
use local::data_dir::volumes::Origin;
use local::data_dir::{self, Entry};
use local::files::{self, cannot};
use settings::node::network::AssignedRanges;

use super::pod_network::PodNetwork;
use crate::clean;

/// The other runtime directory to which the tag of `network` belongs, if there is one.
pub(super) fn original(network: &PodNetwork) -> Option<PathBuf> {
    let names = network.names();
    let is_other = |other: &PathBuf| !files::is_same(other, &network.directory);
    if let Some(record) = clean::read_record(names.tag()) {
        return Some(record.runtime_dir)
            .filter(|last| is_other(last) && PodNetwork::is_in(last, &names));
    }
    // The host has no record of a cluster that has stopped, or that runs without root.
    let path = files::parent(&network.directory);
    let source = data_dir::original(path).or_else(|| Origin::read(path).ok()??.copy_of)?;
    // The copy of a server or an agent replaces it. With the same tag, the two cannot run at once.
    if data_dir::may_have_peers(path) {
        return None;
    }
    let theirs = PodNetwork::read_file(&data_dir::runtime_path(&source)).ok()??;
    (theirs.names() == names).then_some(theirs.directory).filter(is_other)
}

/// Deletes what was copied of the original's running pods. False if `network` is the directory's own. Blocks.
pub(super) fn discard_pods(
    network: &PodNetwork,
    assigned: &AssignedRanges,
) -> anyhow::Result<bool> {
    let Some(original) = original(network) else { return Ok(false) };
    let original = files::parent(&original).display();
    let path = files::parent(&network.directory);
    ensure!(
        assigned.own.is_none() && !data_dir::may_have_peers(path),
        "{} and {original} are copies of one node, whose pods would run twice; stop the other and its pods with \
         `coracle down --data-dir {original}`",
        path.display()
    );
    tracing::info!("this directory gets a new pod network, because {original} has the same one");
    let pods = Entry::Pods.at(&Entry::Kubelet.at(path));
    let mut trees = vec![network.directory.join("sandboxes")];
    // `cp` has filled these mount points, and the kubelet removes only empty ones.
    trees.extend(files::names(&pods)?.iter().map(|uid| pods.join(uid).join("volume-subpaths")));
    for copied in trees.iter().filter(|copied| copied.exists()) {
        tree::remove(copied).with_context(cannot("remove", copied))?;
    }
    Ok(true)
}
