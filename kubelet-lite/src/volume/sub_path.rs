//! `subPath`: a place in a volume, whose name a container may turn into a link at any time.
//!
//! The place is opened beneath the volume, and that descriptor is mounted in the pod's directory. The runtime gets
//! the name of this mount, which no container can change. Blocking.
//!
//! Errors do not quote the place, which may have the value of a Secret.

use std::ffi::OsStr;
use std::fs::{self, File, Permissions};
use std::io;
use std::path::{Component, Path};

use base::file::optional;
use nix::errno::Errno;
use rustix::fs::{CWD, Mode, OFlags, mkdirat};

use crate::runtime::Propagation;
use crate::runtime::host::kernel::{Mounting, look, mount};
use crate::runtime::host::mounts::{remove_directory, unmount};
use crate::runtime::host::untrusted::path_of;

pub fn check(sub_path: &str) -> Result<(), String> {
    let is_plain = |part| matches!(part, Component::Normal(_) | Component::CurDir);
    match Path::new(sub_path).components().all(is_plain) {
        true => Ok(()),
        false => Err("it must be relative and not contain '..'".to_owned()),
    }
}

/// Mounts the place at `target`, instead of what an earlier start of the container had there.
pub fn bind(
    volume: &Path,
    sub_path: &str,
    target: &Path,
    propagation: Propagation,
) -> Result<(), String> {
    check(sub_path)?;
    open(volume, Path::new(sub_path))
        .and_then(|place| attach(&place, target, propagation))
        .map_err(|error| error.to_string())
}

/// Removes all mounts of a pod, which are at `<directory>/<volume>/<container>/<index>`. Idempotent.
pub fn release(directory: &Path) -> io::Result<()> {
    for volume in base::file::list(directory)? {
        let volume = directory.join(volume);
        for container in base::file::list(&volume)? {
            let container = volume.join(container);
            for index in base::file::list(&container)? {
                detach(&container.join(index))?;
            }
        }
    }
    remove_directory(directory)
}

/// Follows links that stay in the volume. A missing part is created as a directory with the permissions of the
/// volume, as upstream, so that whoever may write there may write here; its group comes from the setgid bit.
fn open(volume: &Path, sub_path: &Path) -> io::Result<File> {
    let mut path = volume.canonicalize()?;
    let volume = path.clone();
    let root = look(CWD, &volume, OFlags::NOFOLLOW)?;
    let permissions = root.metadata()?.permissions();
    let mut place = root.try_clone()?;
    for name in sub_path {
        if optional(look_at(&place, name))?.is_none() {
            create(&place, name, permissions.clone())?;
        }
        // The resolved name is only a hint, which is checked as it is opened.
        path = path.join(name).canonicalize()?;
        let inside = path.strip_prefix(&volume).map_err(|_| leads_out())?;
        place = open_without_links(&root, inside)?;
    }
    Ok(place)
}

fn open_without_links(root: &File, path: &Path) -> io::Result<File> {
    path.iter().try_fold(root.try_clone()?, |parent, name| {
        let file = look_at(&parent, name)?;
        if file.metadata()?.is_symlink() { Err(leads_out()) } else { Ok(file) }
    })
}

fn look_at(parent: &File, name: &OsStr) -> io::Result<File> {
    Ok(look(parent, name, OFlags::NOFOLLOW)?)
}

fn create(parent: &File, name: &OsStr, permissions: Permissions) -> io::Result<()> {
    match mkdirat(parent, name, Mode::RWXU) {
        // Another pod of the volume was first.
        Err(rustix::io::Errno::EXIST) => return Ok(()),
        made => made?,
    }
    let made = look(parent, name, OFlags::NOFOLLOW | OFlags::DIRECTORY)?;
    fs::set_permissions(path_of(&made), permissions)
}

fn leads_out() -> io::Error {
    io::Error::other("a link leads out of the volume")
}

fn attach(place: &File, target: &Path, propagation: Propagation) -> io::Result<()> {
    detach(target)?;
    fs::create_dir_all(base::file::parent(target))?;
    match place.metadata()?.is_dir() {
        true => fs::create_dir(target)?,
        false => drop(File::create_new(target)?),
    }
    mount_at(&path_of(place), target, propagation)
}

/// Mounts `source` on an existing `target`.
pub(super) fn mount_at(source: &Path, target: &Path, propagation: Propagation) -> io::Result<()> {
    match mount(target, Mounting::Bind { source }) {
        // In a user namespace, the host's mounts below the place must stay with it.
        Err(Errno::EINVAL) => mount(target, Mounting::RecursiveBind { source })?,
        bound => bound?,
    }
    // As a peer of the volume's mount, it would take the host's mounts below the place along when it goes.
    let changes: &[Mounting<'_>] = match propagation {
        Propagation::None => &[Mounting::RecursivePrivate],
        Propagation::HostToContainer => &[Mounting::RecursiveSlave, Mounting::RecursiveShared],
        Propagation::Bidirectional => &[],
    };
    Ok(changes.iter().try_for_each(|change| mount(target, *change))?)
}

/// Removes nothing but the empty mount point.
fn detach(target: &Path) -> io::Result<()> {
    let _ = mount(target, Mounting::RecursivePrivate); // Fails if nothing is mounted.
    unmount(target)?;
    match optional(target.symlink_metadata())? {
        Some(point) if point.is_dir() => fs::remove_dir(target),
        Some(_) => fs::remove_file(target),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};

    use super::*;

    #[test]
    fn a_sub_path_stays_in_its_volume() {
        let dir = tempfile::tempdir().expect("a directory");
        let root = dir.path().canonicalize().expect("there");
        let volume = root.join("v");
        fs::create_dir_all(volume.join("real")).expect("made");
        symlink(&root, volume.join("out")).expect("linked");
        symlink(root.join("new"), volume.join("nowhere")).expect("linked");
        symlink("real", volume.join("in")).expect("linked");
        symlink(volume.join("real"), volume.join("absolute")).expect("linked");
        let found = |name: &str| fs::read_link(path_of(&open(&volume, Path::new(name))?));
        for (name, place) in [("a/b", "a/b"), ("./in", "real"), ("absolute/c", "real/c"), (".", "")]
        {
            assert_eq!(found(name).expect("opened"), volume.join(place));
        }
        for bad in ["out", "out/new", "nowhere"] {
            assert!(found(bad).is_err(), "{bad}");
        }
        assert!(check("../v").is_err() && check("/etc").is_err());
        assert!(!root.join("new").exists(), "nothing is made outside");
        // The last step, if a directory has become a link since its name was resolved.
        let volume = File::open(&volume).expect("opened");
        assert!(open_without_links(&volume, Path::new("out/v")).is_err());
    }

    #[test]
    fn a_new_sub_path_has_the_volumes_permissions_and_group() {
        let dir = tempfile::tempdir().expect("a directory");
        let volume = dir.path().canonicalize().expect("there");
        for mode in [0o777, 0o2777] {
            fs::set_permissions(&volume, Permissions::from_mode(mode)).expect("set");
            let name = format!("{mode}/b");
            open(&volume, Path::new(&name)).expect("made");
            for path in volume.join(name).ancestors().take(2) {
                let made = fs::metadata(path).expect("there");
                assert_eq!(made.permissions().mode() & 0o7777, mode, "{}", path.display());
                assert_eq!(made.gid(), fs::metadata(&volume).expect("there").gid());
            }
        }
    }

    #[test]
    #[ignore = "needs root"]
    fn each_start_mounts_the_place_as_it_is_then() {
        ::tests::require_root();
        let dir = tempfile::tempdir().expect("a directory");
        let (volume, mounts) = (dir.path().join("v"), dir.path().join("mounts"));
        let target = mounts.join("v/c/0");
        fs::create_dir(&volume).expect("made");
        bind(&volume, "place", &target, Propagation::None).expect("a directory");
        fs::remove_dir(volume.join("place")).expect("removed");
        fs::write(volume.join("place"), "marker").expect("written");
        bind(&volume, "place", &target, Propagation::None).expect("a file");
        let seen = fs::read_to_string(&target);
        release(&mounts).expect("released");
        assert_eq!(seen.expect("a file"), "marker");
        assert!(!mounts.exists() && volume.join("place").exists());
    }
}
