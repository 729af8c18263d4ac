//! `fsGroup` on volumes that already have files. Another pod may be at work in such a volume.

use std::fs::{self, File, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rustix::fs::{CWD, OFlags};

use crate::checkpoint::{Error, blocking, failed};
use crate::pod::types::Pod;
use crate::runtime::host::{kernel, tree, untrusted};

pub fn group(pod: &Pod) -> Option<u32> {
    pod.spec.security_context.as_ref()?.fs_group?.try_into().ok()
}

/// Lets the pod's group read and write a tree.
pub async fn apply(pod: &Pod, root: PathBuf) -> Result<(), Error> {
    let (Some(group), Some(context)) = (group(pod), &pod.spec.security_context) else {
        return Ok(());
    };
    let trusts_root = context.fs_group_change_policy == "OnRootMismatch";
    blocking(move || {
        let is_shared = |file: Metadata| file.gid() == group && file.mode() == shared_mode(&file);
        if trusts_root && root.metadata().is_ok_and(is_shared) {
            return Ok(());
        }
        share_tree(&root, group).map_err(failed(&root))
    })
    .await
}

fn share_tree(root: &Path, group: u32) -> io::Result<()> {
    tree::walk(root, |entry| share(entry.file, group))?;
    // Last, so that it vouches for the rest.
    share(&kernel::look(CWD, root, OFlags::empty())?, group)
}

fn share(file: &File, group: u32) -> io::Result<()> {
    kernel::set_group(file, group)?;
    // Only now: the change of the group has cleared the setuid bit.
    let metadata = file.metadata()?;
    if metadata.is_symlink() {
        return Ok(());
    }
    fs::set_permissions(untrusted::path_of(file), Permissions::from_mode(shared_mode(&metadata)))
}

fn shared_mode(file: &Metadata) -> u32 {
    file.mode() | if file.is_dir() { 0o2770 } else { 0o660 }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_group_gets_nothing_behind_a_link() {
        let dir = tempfile::tempdir().expect("a directory");
        let at = |name: &str| dir.path().join(name);
        fs::create_dir_all(at("volume/below")).expect("made");
        for name in ["marker", "volume/below/file"] {
            fs::write(at(name), "").expect("written");
            fs::set_permissions(at(name), Permissions::from_mode(0o600)).expect("set");
        }
        std::os::unix::fs::symlink(at("marker"), at("volume/file")).expect("linked");
        std::os::unix::fs::symlink(dir.path(), at("volume/directory")).expect("linked");
        share_tree(&at("volume"), nix::unistd::getgid().as_raw()).expect("shared");
        let mode = |name: &str| at(name).metadata().expect("there").mode() & 0o2770;
        let modes = ["marker", "volume/below/file", "volume/below", "volume"].map(mode);
        assert_eq!(modes, [0o600, 0o660, 0o2770, 0o2770]);
    }
}
