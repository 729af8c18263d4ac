//! The user namespace of a pod with `hostUsers: false`.
//!
//! Images and volumes keep their owners on disk, and are seen through idmapped mounts.

use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{fs, io};

use nix::mount::{MsFlags, mount};
use nix::sched::{CloneFlags, unshare};
use nix::sys::signal::Signal;

use super::directory::ContainerDirectory;
use super::mount_tree::MountTree;
use super::rootfs;
use super::user::Identity;
use runtime_contract::host::mounts;
use runtime_contract::{IdRange, Propagation};

/// Binds a new user namespace to `file`, and a network namespace that it owns to the name `netns`.
///
/// A process with threads cannot make one, so the `pause` program holds both for a moment.
pub(crate) fn create(ids: IdRange, pause: &Path, file: &Path, netns: &str) -> io::Result<()> {
    let mut command = Command::new(pause);
    // SAFETY: the closure makes two system calls, and does not allocate.
    unsafe {
        command.arg("pause").pre_exec(|| {
            unshare(CloneFlags::CLONE_NEWUSER | CloneFlags::CLONE_NEWNET)?;
            Ok(nix::sys::prctl::set_pdeathsig(Signal::SIGKILL)?)
        })
    };
    let mut holder = command.spawn()?;
    let bound = bind(ids, Path::new(&format!("/proc/{}", holder.id())), file, netns);
    holder.kill()?;
    holder.wait()?;
    bound
}

fn bind(ids: IdRange, holder: &Path, file: &Path, netns: &str) -> io::Result<()> {
    for map in ["uid_map", "gid_map"] {
        fs::write(holder.join(map), format!("0 {} {}", ids.first, IdRange::LENGTH))?;
    }
    fs::write(file, "")?;
    mount(Some(&holder.join("ns/user")), file, None::<&str>, MsFlags::MS_BIND, None::<&str>)?;
    network::netns::adopt(netns, &holder.join("ns/net")).map_err(io::Error::other)
}

/// Mounts a container's root over idmapped layers. Takes Linux 5.19.
pub(crate) fn mount_rootfs(
    ids: IdRange,
    namespace: &Path,
    directory: &ContainerDirectory,
    layers: &[PathBuf],
) -> io::Result<()> {
    let mut mapped = Vec::new();
    for (number, layer) in layers.iter().enumerate() {
        let target = directory.path().join(format!("lower/{number}"));
        let tree = MountTree::copy(layer, Propagation::None)?;
        tree.map_ids(namespace)?;
        tree.attach(&target)?;
        mapped.push(target);
    }
    rootfs::mount_overlay(directory, &mapped).map_err(io::Error::other)?;
    mapped.iter().try_for_each(|layer| mounts::unmount(layer))?; // The overlay has its own copies.
    std::os::unix::fs::chown(directory.rootfs(), Some(ids.first), Some(ids.first))
}

pub(crate) fn check(identity: &Identity) -> Result<(), String> {
    let mut ids = identity.groups.iter().chain([&identity.uid, &identity.gid]);
    match ids.find(|id| **id >= IdRange::LENGTH) {
        Some(id) => {
            Err(format!("with hostUsers: false, users and groups end at 65535: {id} is beyond"))
        }
        None => Ok(()),
    }
}
