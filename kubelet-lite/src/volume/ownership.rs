//! `fsGroup` on volumes that already have files.

use std::fs::{self, Metadata, Permissions};
use std::io;
use std::io::ErrorKind::{NotADirectory, NotFound};
use std::os::unix::fs::{MetadataExt, PermissionsExt, lchown};
use std::path::{Path, PathBuf};

use crate::checkpoint::{Error, blocking, failed};
use crate::pod::types::Pod;

/// All entries, whatever their names; none for a file, or for a directory that has gone.
fn children(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    match fs::read_dir(directory) {
        Err(error) if matches!(error.kind(), NotFound | NotADirectory) => Ok(Vec::new()),
        entries => entries
            .and_then(|all| all.map(|entry| Ok(entry?.path())).collect())
            .map_err(failed(directory)),
    }
}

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
        let mut open = children(&root)?;
        while let Some(path) = open.pop() {
            match share(&path, group) {
                Ok(file) if file.is_dir() => open.extend(children(&path)?),
                // Another pod may be at work in the volume.
                Err(error) if error.kind() != NotFound => {
                    return Err(failed(&path)(error));
                }
                Ok(_) | Err(_) => {}
            }
        }
        // Last, so that it vouches for the rest.
        share(&root, group).map(drop).map_err(failed(&root))
    })
    .await
}

fn share(path: &Path, group: u32) -> io::Result<Metadata> {
    lchown(path, None, Some(group))?;
    let file = path.symlink_metadata()?;
    if !file.is_symlink() {
        fs::set_permissions(path, Permissions::from_mode(shared_mode(&file)))?;
    }
    Ok(file)
}

fn shared_mode(file: &Metadata) -> u32 {
    file.mode() | if file.is_dir() { 0o2770 } else { 0o660 }
}
