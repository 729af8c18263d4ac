//! The node's volumes on disks that their classes name. All is blocking.
//!
//! The place comes from the PersistentVolume and never from an order, since many may annotate a Node.

use std::path::{Path, PathBuf};
use std::{fs, io};

use base::file::{optional, parent};
use client::local_volume::create_directory;
use local_volumes::access::{has_public_link, protect_entry, require_trusted_deeds};
use local_volumes::users::is_same;
use local_volumes::{
    AMONG_VOLUMES, Deed, Location, Missing, Origin, Provenance, UNPLACED, Volume, locate, mounts,
};

use super::bin::Bin;
use super::node_mounts::NodeMounts;
use super::spec::HostPath;
use crate::config::KubeletConfig;
use crate::confinement::Confinement;

/// The host's directories as this node has them.
#[derive(Clone, Debug, Default)]
pub struct Disks {
    mounts: NodeMounts,
    confinement: Option<Confinement>,
}

impl Disks {
    pub fn new(config: &KubeletConfig) -> Self {
        Self { mounts: config.mounts.clone(), confinement: config.confinement.clone() }
    }

    /// A PersistentVolume with the path that it has on the host.
    pub fn volume(&self, object: &client::light::Volume) -> Volume {
        let named = HostPath { path: object.path().unwrap_or_default().to_owned(), kind: None };
        Volume::new(&object.metadata, &self.mounts.resolve(&named).path)
    }

    /// The place of a `hostPath` or `local` volume whose path means what it says.
    pub fn path_on_host(&self, object: &client::light::Volume) -> Option<PathBuf> {
        Some(self.mounts.on_host(Path::new(object.path()?)))
    }

    /// Refuses to restore into a directory of the host that the original of this copy may use, or on an unmounted disk.
    pub fn require_fillable(&self, path: &Path) -> io::Result<()> {
        if self.confinement.as_ref().is_some_and(|copy| copy.is_shared(path)) {
            return Err(io::Error::other(format!(
                "this cluster is a copy, and its original may use {}",
                path.display()
            )));
        }
        local_volumes::mounts::require_present(path)
    }

    /// True in a copy of a cluster whose original may use that place.
    fn is_denied(&self, volumes: &Path, deed: &Deed) -> bool {
        self.confinement.as_ref().is_some_and(|copy| copy.is_shared(&deed.data()))
            && !is_same(&deed.disk, volumes)
    }

    /// Locates a volume, and gives it its link if it lies elsewhere.
    pub fn resolve(&self, volumes: &Path, volume: &Volume) -> io::Result<Location> {
        let location = locate(volumes, volume)?;
        match &location {
            Location::OnDisk { entry, deed } if self.is_denied(volumes, deed) => {
                return Ok(Location::Missing(Missing::new(entry.clone(), Some(deed.data()))));
            }
            Location::OnDisk { deed, .. } => {
                deed.link(volumes)?;
                if volume.is_restored() {
                    deed.add_disk_entry();
                }
            }
            Location::Borrowed { entry, data } => local_volumes::borrow(entry, data)?,
            Location::Own(_) | Location::Missing(_) | Location::Unmanaged => {}
        }
        Ok(location)
    }

    /// Makes the directory of a new volume, or takes over one that k3s has made on this node. Idempotent.
    pub fn place(&self, volumes: &Path, volume: &Volume) -> io::Result<()> {
        let deed = volume.deed().ok_or_else(|| io::Error::other("the volume names no disk"))?;
        if !self.is_denied(volumes, &deed) {
            require_trusted_deeds(&deed.disk)?;
        }
        match self.resolve(volumes, volume)? {
            Location::Missing(_) if !volume.is_of_k3s() => {
                if volume.needs_new_directory() && !self.is_denied(volumes, &deed) {
                    require_unused(&deed)?;
                }
                let data = self.prepare(volumes, volume)?;
                if !data.is_dir() {
                    create_directory(&data)?;
                }
                Ok(())
            }
            Location::Unmanaged
                if local_volumes::has_inherited(volumes, volume)?
                    && !self.is_denied(volumes, &deed) =>
            {
                if !deed.data().is_dir() {
                    return Err(io::Error::other("the directory is missing; mount its disk"));
                }
                deed.write(volumes, Provenance::Provisioned)?;
                deed.link(volumes)
            }
            Location::Own(_)
            | Location::OnDisk { .. }
            | Location::Borrowed { .. }
            | Location::Missing(_)
            | Location::Unmanaged => Ok(()),
        }
    }

    /// Prepares a missing volume for the files of a backup, and returns their path. Refuses a disk that is not mounted,
    /// also if this node has never had a volume there.
    pub fn reserve(&self, volumes: &Path, volume: &Volume) -> io::Result<PathBuf> {
        // Isolated nodes have no origin, and not the mounts of their machine.
        if let Some(deed) = volume.deed()
            && !self.is_denied(volumes, &deed)
            && !is_same(&deed.disk, volumes)
            && Origin::read(parent(volumes))?.is_some()
        {
            mounts::require_present(&deed.disk)?;
        }
        self.prepare(volumes, volume)
    }

    /// Prepares all for a missing volume but its directory, whose path it returns. A copy of a cluster gets an ordinary
    /// entry instead of its original's disk.
    fn prepare(&self, volumes: &Path, volume: &Volume) -> io::Result<PathBuf> {
        let deed = &volume.deed().ok_or_else(|| io::Error::other("the volume names no disk"))?;
        let entry = volumes.join(&deed.entry);
        let is_entry = is_same(&deed.disk, volumes)
            && deed.path.starts_with(&deed.entry)
            && !volume.is_restored();
        if is_entry || self.is_denied(volumes, deed) || deed.rival(volumes)?.is_some() {
            if entry.is_symlink() {
                optional(fs::remove_file(&entry))?;
            }
            return Ok(protect_entry(&entry)?.map_or(entry, |deed| deed.data()));
        }
        require_trusted_deeds(&deed.disk)?;
        if let Some(written) = Deed::read(&deed.disk, &deed.entry)? {
            Bin::of(volumes).reinstate(&written)?;
            written.write(volumes, written.provenance()?)?;
            return written.link(volumes).map(|()| written.data());
        }
        deed.require_mounted(volumes)?;
        for other in deed.overlapping()? {
            let user = match other.rival(volumes)? {
                Some(rival) => format!("the cluster in {}", rival.display()),
                None if other.public_path() != deed.path => format!("the volume {}", other.entry),
                None => continue,
            };
            return Err(io::Error::other(format!(
                "{user} uses {}; choose another nodePath or pathPattern",
                other.data().display()
            )));
        }
        let deed = volume.prepare_place(deed)?;
        let is_found = deed.data().try_exists()?;
        deed.write(volumes, if is_found { Provenance::Found } else { Provenance::Provisioned })?;
        deed.link(volumes).map(|()| deed.data())
    }
}

/// Refuses a place that has files or another volume, unless an earlier attempt has reserved it.
fn require_unused(deed: &Deed) -> io::Result<()> {
    let is_reserved = Deed::read(&deed.disk, &deed.entry)?.is_some();
    let exists = deed.data().try_exists()? || deed.in_private().data().try_exists()?;
    if is_reserved || !exists && deed.overlapping()?.is_empty() {
        return Ok(());
    }
    Err(io::Error::other(
        "the directory exists, and the class's pathPattern does not tell which namespace it belongs to; move it away, \
         or annotate the class with allowUnsafePathPattern=true and create the claim again",
    ))
}

/// Refuses a new volume whose disk no class has named, unless that is the node's directory `volumes`.
pub fn require_named_disk(volumes: &Path, object: &client::light::Volume) -> io::Result<()> {
    let mark = object.metadata.annotations.as_ref().and_then(|all| all.get(UNPLACED));
    let deed = Volume::new(&object.metadata, object.path().unwrap_or_default()).deed();
    let is_own = |deed: Deed| deed.disk == volumes || is_same(&deed.disk, volumes);
    if mark.is_none_or(|mark| mark != AMONG_VOLUMES) || deed.is_some_and(is_own) {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "this node's volumes are in {}; create the claim again",
        volumes.display()
    )))
}

/// Refuses another node's volume unless this node sees its deed, and thus the same file system.
pub fn require_shared(volume: &Volume) -> io::Result<()> {
    let named = volume.deed().ok_or_else(|| io::Error::other("the volume names no disk"))?;
    match Deed::read(&named.disk, &named.entry)? {
        Some(deed)
            if !deed.is_released()
                && !deed.is_aside()
                && deed == named.in_private()
                && deed != named =>
        {
            // This node mounts the path that the object names.
            if !has_public_link(&deed) {
                return Err(io::Error::other(format!(
                    "the link to {0} is missing; move other files away, and run `ln -sr {0} {1}`",
                    deed.data().display(),
                    named.data().display()
                )));
            }
            deed.require_no_links()
        }
        Some(deed) if !deed.is_released() => named.require_no_links(),
        _ => Err(io::Error::other(format!(
            "mount the shared file system at {} on this node",
            named.disk.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{PermissionsExt, chown};

    use local_volumes::access::exposed;
    use local_volumes::{DEEDS, NEEDS_NEW_DIRECTORY, PATH_ON_DISK, SHARED_BY};
    use objects::local_volume::{OF_K3S, PROVISIONED_BY, PROVISIONER};
    use serde_json::json;

    use super::*;

    #[test]
    fn an_annotation_of_the_node_cannot_name_a_disk() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        for (mark, path, is_allowed) in [
            ("true", "other/db", true),
            (AMONG_VOLUMES, "volumes/db", true),
            (AMONG_VOLUMES, "other/db", false),
        ] {
            let annotations =
                json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: "db", UNPLACED: mark});
            let object = serde_json::from_value(json!({
                "metadata": {"name": "pvc-a", "annotations": annotations},
                "spec": {"hostPath": {"path": root.path().join(path)}},
            }))?;
            let verdict = require_named_disk(&root.path().join("volumes"), &object);
            assert_eq!(verdict.is_ok(), is_allowed, "{mark} {path}");
        }
        Ok(())
    }

    #[test]
    fn only_a_directory_that_was_provisioned_on_this_node_goes_with_its_volume() -> io::Result<()> {
        for (provisioner, inherited_until, existed, stays) in [
            (PROVISIONER, None, false, false),
            (PROVISIONER, None, true, true),
            (OF_K3S, Some(i64::MAX), true, false),
            (OF_K3S, None, true, true),
        ] {
            let root = tempfile::tempdir()?;
            let volumes = root.path().join("volumes");
            let data = root.path().join("disk/shop/db");
            Origin { inherited_until, copy_of: None }.write(root.path())?;
            if existed {
                fs::create_dir_all(&data)?;
            }
            let annotations = json!({PROVISIONED_BY: provisioner, PATH_ON_DISK: "shop/db"});
            let volume = Volume::from_object(&json!({
                "metadata": {"name": "pvc-a", "annotations": annotations},
                "spec": {"hostPath": {"path": data}},
            }));
            assert!(require_shared(&volume).is_err());
            Disks::default().place(&volumes, &volume)?;
            assert!(stays || require_shared(&volume).is_ok());
            fs::write(data.join("rows"), "")?;
            Bin::of(&volumes).discard(&volumes.join("pvc-a"))?;
            assert_eq!(data.join("rows").exists(), stays, "{volume:?} {existed}");
            assert!(Deed::list(&root.path().join("disk"))?.is_empty());
        }
        Ok(())
    }

    #[test]
    #[ignore = "needs root"]
    fn a_new_volume_takes_nothing_that_another_user_has_prepared() -> io::Result<()> {
        for (planted, is_shared) in [(DEEDS, false), (DEEDS, true), ("db", true)] {
            let root = tempfile::tempdir()?;
            let volumes = root.path().join("volumes");
            let disk = root.path().join("disk");
            fs::create_dir_all(disk.join("db"))?;
            if planted == DEEDS {
                let deed = Deed { disk: disk.clone(), entry: "pvc-a".into(), path: "db".into() };
                deed.write(&volumes, Provenance::Found)?;
            }
            chown(disk.join(planted), Some(4321), Some(4321))?;
            let mut annotations = json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: "db"});
            if is_shared {
                annotations[SHARED_BY] = "a".into();
            }
            let volume = Volume::from_object(&json!({
                "metadata": {"name": "pvc-a", "annotations": annotations},
                "spec": {"hostPath": {"path": disk.join("db")}},
            }));
            for (mode, is_placed) in [(0o1777, false), (0o755, true)] {
                fs::set_permissions(&disk, fs::Permissions::from_mode(mode))?;
                let outcome = Disks::default().place(&volumes, &volume);
                assert_eq!(outcome.is_ok(), is_placed, "{planted} {is_shared}: {outcome:?}");
            }
        }
        Ok(())
    }

    #[test]
    fn a_new_volume_is_closed_wherever_it_lies_and_passes_through_the_bin() -> io::Result<()> {
        // A path below the disk, and whether the volume is shared.
        for (disk, path, is_shared) in [("volumes", "pvc-a", false), ("nfs", "db", true)] {
            let root = tempfile::tempdir_in("/tmp")?;
            let volumes = root.path().join("volumes");
            let named = root.path().join(disk).join(path);
            let photos = named.with_file_name("photos");
            fs::create_dir_all(&photos)?;
            for directory in photos.ancestors().take(3) {
                fs::set_permissions(directory, fs::Permissions::from_mode(0o755))?;
            }
            let mut annotations = json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: path});
            if is_shared {
                annotations[SHARED_BY] = "a".into();
            }
            let volume = Volume::from_object(&json!({
                "metadata": {"name": "pvc-a", "annotations": annotations},
                "spec": {"hostPath": {"path": named}},
            }));
            Disks::default().place(&volumes, &volume)?;
            fs::write(named.join("rows"), "")?;
            let bin = Bin::of(&volumes);
            bin.put(&volumes.join("pvc-a"), 1)?;
            assert!(!named.exists() && bin.take("pvc-a")? && named.join("rows").exists());
            assert!(exposed(&named).is_none() && exposed(&photos).is_some(), "{disk}");
            assert!(matches!(locate(&volumes, &volume)?, Location::OnDisk { .. }));
            if is_shared {
                require_shared(&volume)?;
                fs::remove_file(&named)?;
                std::os::unix::fs::symlink(&photos, &named)?;
                assert!(require_shared(&volume).is_err());
            }
        }
        Ok(())
    }

    #[test]
    fn a_volume_that_needs_a_new_directory_gets_no_used_one() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let data = root.path().join("disk/db");
        let place = |name: &str| {
            let annotations = json!({PROVISIONED_BY: PROVISIONER, PATH_ON_DISK: "db", NEEDS_NEW_DIRECTORY: "true"});
            let volume = Volume::from_object(&json!({
                "metadata": {"name": name, "annotations": annotations},
                "spec": {"hostPath": {"path": data}},
            }));
            Disks::default().place(&root.path().join("volumes"), &volume)
        };
        fs::create_dir_all(&data)?;
        assert!(place("pvc-a").is_err());
        fs::remove_dir(&data)?;
        place("pvc-a")?;
        // As after a crash between the deed and the directory.
        fs::remove_dir(&data)?;
        assert!(place("pvc-b").is_err());
        place("pvc-a")
    }
}
