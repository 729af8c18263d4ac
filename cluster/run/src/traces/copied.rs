//! A runtime directory that was copied from another one of this host.
//!
//! Its `network.json` names the original's bridge, rules and cgroups. If the original ran, its sandboxes also name the
//! cgroups and interfaces of running pods, which a recovery would tear down. [`PodNetwork::read`] therefore hides such
//! a network from every command, until a start has discarded the sandboxes and written a new tag, in that order.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use container_runtime::containers::leftovers::Shim;
use kubelet_lite::runtime::host::tree;
use local::data_dir::volumes::Origin;
use local::data_dir::{self, Entry};
use local::files::{self, cannot};
use run_process::host::socket;
use settings::node::network::AssignedRanges;

use super::pod_network::PodNetwork;
use super::record;

/// The owner of a tag that a directory has only by being a copy.
pub(super) enum Owner {
    /// The original's runtime directory.
    Directory(PathBuf),
    /// A process of an original that is no longer at the path where it started.
    Process(u32),
}

/// `None` if `network` is its directory's own.
pub(super) fn owner(network: &PodNetwork) -> Option<Owner> {
    original(network).map(Owner::Directory).or_else(|| foreign_process(network).map(Owner::Process))
}

pub fn inode(directory: &Path) -> Option<(u64, u64)> {
    directory.metadata().ok().map(|found| (found.dev(), found.ino()))
}

/// A process that uses the tag of `network` from another directory, whatever that is called by now.
fn foreign_process(network: &PodNetwork) -> Option<u32> {
    let names = network.names();
    let Some(record) = record::read(names.tag()) else {
        return foreign_shim(&network.directory);
    };
    let is_foreign = match record.inode {
        Some(theirs) => inode(&network.directory) != Some(theirs),
        None => foreign_shim(&network.directory).is_some(),
    };
    (is_foreign && record::is_held(names.tag())).then_some(record.pid)
}

/// A running shim whose sandbox was copied to `runtime_dir`. A socket answers after a rename, but its copy does not.
fn foreign_shim(runtime_dir: &Path) -> Option<u32> {
    let mut foreign = None;
    for shim in Shim::all() {
        let Some(id) = shim.sandbox.file_name() else { continue };
        let sandbox = runtime_dir.join("sandboxes").join(id);
        if !sandbox.exists() || files::is_same(&sandbox, &shim.sandbox) {
            continue;
        }
        match socket::connect_blocking(&sandbox.join("shim.sock")).map_err(|error| error.kind()) {
            Err(ErrorKind::ConnectionRefused | ErrorKind::NotFound) => foreign = Some(shim.pid),
            Err(_) => {}
            Ok(_) => return None,
        }
    }
    foreign?.try_into().ok()
}

/// The other runtime directory to which the tag of `network` belongs, if there is one.
fn original(network: &PodNetwork) -> Option<PathBuf> {
    let names = network.names();
    let is_other = |other: &PathBuf| !files::is_same(other, &network.directory);
    if let Some(record) = record::read(names.tag()) {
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
pub fn discard_pods(network: &PodNetwork, assigned: &AssignedRanges) -> anyhow::Result<bool> {
    let (original, place) = match owner(network) {
        None => return Ok(false),
        Some(Owner::Directory(directory)) => {
            let place = files::parent(&directory).display().to_string();
            (place.clone(), place)
        }
        Some(Owner::Process(pid)) => {
            (format!("the moved directory of process {pid}"), "DIR".to_owned())
        }
    };
    let path = files::parent(&network.directory);
    ensure!(
        assigned.own.is_none() && !data_dir::may_have_peers(path),
        "{} and {original} are copies of one node, whose pods would run twice; stop the other and its pods with \
         `coracle down --data-dir {place}`",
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
