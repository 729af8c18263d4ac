//! The rule that finds a volume's data.

use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::{fmt, fs, io};

use base::file::{list, optional, parent, sync_directory};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use objects::fields::text;
use objects::local_volume::{OF_K3S, PREFIX, PROVISIONED_BY, PROVISIONER};
use serde::Deserialize;
use serde_json::Value;

use crate::{Deed, DeedLink, NEEDS_NEW_DIRECTORY, Origin, PATH_ON_DISK, PATTERN_PATH, users};

/// The fields of a PersistentVolume that decide where its data lies.
#[derive(Clone, Debug)]
pub struct Volume {
    name: String,
    provisioner: String,
    /// The path of its `hostPath` or `local` source.
    path: PathBuf,
    path_on_disk: Option<PathBuf>,
    pattern_path: Option<PathBuf>,
    needs_new_directory: bool,
    /// Unix time.
    created: i64,
}

impl Volume {
    pub fn new(metadata: &ObjectMeta, path: &str) -> Self {
        let annotation = |key: &str| metadata.annotations.as_ref()?.get(key);
        let created = metadata.creation_timestamp.as_ref();
        Self {
            name: metadata.name.clone().unwrap_or_default(),
            provisioner: annotation(PROVISIONED_BY).cloned().unwrap_or_default(),
            path: path.into(),
            path_on_disk: annotation(PATH_ON_DISK).map(PathBuf::from),
            pattern_path: annotation(PATTERN_PATH).map(PathBuf::from),
            needs_new_directory: annotation(NEEDS_NEW_DIRECTORY).is_some(),
            created: created.map_or(i64::MAX, |time| time.0.as_second()),
        }
    }

    pub fn from_object(object: &Value) -> Self {
        let metadata = ObjectMeta::deserialize(&object["metadata"]).unwrap_or_default();
        let path = [text(object, "spec.hostPath.path"), text(object, "spec.local.path")].concat();
        Self::new(&metadata, &path)
    }

    pub fn is_of_k3s(&self) -> bool {
        self.provisioner == OF_K3S
    }

    /// True if files that lie at its path already may be those of another namespace.
    pub fn needs_new_directory(&self) -> bool {
        self.needs_new_directory
    }

    /// The place that the object names, if that is on a named disk.
    pub fn deed(&self) -> Option<Deed> {
        let path = self.path_on_disk.clone().filter(|path| self.path.ends_with(path))?;
        let disk = self.path.ancestors().nth(path.components().count())?.to_owned();
        let entry = client::local_volume::place(Path::new(""), &self.name, self.path.to_str());
        let deed = Deed { disk, entry: entry.to_str()?.to_owned(), path };
        let is_provisioned =
            self.name.starts_with(PREFIX) && (self.provisioner == PROVISIONER || self.is_of_k3s());
        (is_provisioned && deed.disk.is_absolute() && deed.is_valid()).then_some(deed)
    }

    /// True if a partial restore has made it for a class with a `pathPattern`.
    pub fn is_restored(&self) -> bool {
        self.pattern_path.is_some()
    }

    /// The place that the class gives to the files of its claim, if that is on a named disk.
    pub fn home(&self) -> Option<Deed> {
        let named = self.deed()?;
        let path = self.pattern_path.clone().unwrap_or(named.path);
        Some(Deed { path, ..named }).filter(Deed::is_valid)
    }

    /// Decides where the files of a volume without a deed are to lie. `named` is its [`Self::deed`].
    ///
    /// The host's other users cannot reach that place, unless files lie there already.
    pub fn prepare_place(&self, named: &Deed) -> io::Result<Deed> {
        if self.is_restored() {
            return crate::exchange::aside(named);
        }
        crate::access::protect(named)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub enum Location {
    /// The data is this entry of the node's directory of volumes.
    Own(PathBuf),
    /// The data is the node's own, on a named disk. `entry` is a link to it, or becomes one by [`Deed::link`].
    OnDisk {
        entry: PathBuf,
        deed: Deed,
    },
    /// The node uses data that lies elsewhere. `entry` is a link to it, or becomes one by [`borrow`].
    Borrowed {
        entry: PathBuf,
        data: PathBuf,
    },
    Missing(Missing),
    /// The volume is not the built-in provisioner's, so its path means what it says.
    Unmanaged,
}

/// A volume whose data the node lacks. Its text continues a sentence that names the volume.
#[derive(Debug, PartialEq, Eq)]
pub struct Missing {
    pub entry: PathBuf,
    /// The path that the PersistentVolume names, if that exists. It belongs to another directory.
    pub foreign: Option<PathBuf>,
    /// For a volume on a named disk, the cause and its remedy.
    on_disk: Option<String>,
}

impl Missing {
    pub fn new(entry: PathBuf, foreign: Option<PathBuf>) -> Self {
        Self { entry, foreign, on_disk: None }
    }
}

impl fmt::Display for Missing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "has no data in {}; ", self.entry.display())?;
        match &self.foreign {
            Some(foreign) => write!(
                f,
                "{} belongs to another directory and is not used: rename it, or a finished copy of it, to the first path",
                foreign.display()
            )?,
            None => f.write_str(self.on_disk.as_deref().unwrap_or("put its files there"))?,
        }
        write!(f, ", or run `coracle restore --volumes` with a backup that has it")
    }
}

/// Finds the data of `volume` for the node whose directory of volumes is `directory`. Changes nothing.
pub fn locate(directory: &Path, volume: &Volume) -> io::Result<Location> {
    let entry = client::local_volume::place(directory, &volume.name, volume.path.to_str());
    if let Some(location) = locate_on_disk(directory, entry.clone(), volume)? {
        return Ok(location);
    }
    if entry.file_name() != volume.path.file_name() {
        return Ok(Location::Unmanaged);
    }
    if entry.is_dir() {
        return present(entry);
    }
    let foreign = Some(volume.path.clone()).filter(|path| path.is_dir());
    let is_managed = match volume.provisioner.as_str() {
        PROVISIONER => true,
        // A local-path-provisioner that the user runs has this name too, and a directory of its own.
        OF_K3S => users::is_held(parent(&volume.path))? || is_originals(directory, volume)?,
        _ => false,
    };
    if !is_managed {
        return Ok(Location::Unmanaged);
    }
    match foreign {
        // A link that leads nowhere stands for a disk that is away, and the named path for older data.
        Some(path) if !entry.is_symlink() && has_inherited(directory, volume)? => {
            Ok(Location::Borrowed { entry, data: path.canonicalize()? })
        }
        foreign => Ok(Location::Missing(Missing::new(entry, foreign))),
    }
}

/// `None` for a volume on no named disk, and for one of k3s that has no deed.
fn locate_on_disk(
    directory: &Path,
    entry: PathBuf,
    volume: &Volume,
) -> io::Result<Option<Location>> {
    let linked = DeedLink::read(directory, &entry).map(|link| link.disk);
    let is_linked = linked.is_some();
    let name = entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
    // A restore brings the deed of a private entry back without its link.
    let own = || Deed::read(directory, &name).ok()?.filter(|deed| !deed.is_released());
    let disk = linked.or_else(|| Some(volume.deed().or_else(own)?.disk));
    let Some(disk) = disk else { return Ok(None) };
    // A restore or the user has brought the data to the node.
    if !is_linked && entry.is_dir() {
        return present(entry).map(Some);
    }
    let cause = match Deed::read(&disk, &name)? {
        None if volume.is_of_k3s() && !is_linked => return Ok(None),
        None => format!("{} does not have it: mount that disk", disk.display()),
        Some(deed) => match obstacle(directory, &deed)? {
            Some(cause) => cause,
            None => return Ok(Some(Location::OnDisk { entry, deed })),
        },
    };
    Ok(Some(Location::Missing(Missing { entry, foreign: None, on_disk: Some(cause) })))
}

fn obstacle(directory: &Path, deed: &Deed) -> io::Result<Option<String>> {
    let data = deed.data();
    let shown = data.display();
    let released = deed.released();
    Ok(if let Some(rival) = deed.rival(directory)? {
        Some(format!(
            "{shown} belongs to {}: put a finished copy at the first path, remove {} to take the volume over",
            rival.display(),
            deed.holder().display()
        ))
    } else if released.is_dir() {
        Some(format!("it was released: rename {} to {shown}", released.display()))
    } else if deed.is_released() {
        Some(format!("it was released: remove {} to use {shown} again", released.display()))
    } else {
        (!data.is_dir()).then(|| format!("put its files in {shown}"))
    })
}

/// The location of a volume whose entry leads to a directory, and to no deed.
fn present(entry: PathBuf) -> io::Result<Location> {
    if entry.is_symlink() {
        return Ok(Location::Borrowed { data: entry.canonicalize()?, entry });
    }
    Ok(Location::Own(entry))
}

/// An original that only an earlier release has run is on no list of users.
fn is_originals(directory: &Path, volume: &Volume) -> io::Result<bool> {
    let original = Origin::read(parent(directory))?.and_then(|origin| origin.copy_of);
    let volumes = original.map(|original| original.join(crate::DIRECTORY));
    Ok(volumes.is_some_and(|volumes| users::is_same(&volumes, parent(&volume.path))))
}

/// True if an earlier release or another distribution may have used the volume on this node.
pub fn has_inherited(directory: &Path, volume: &Volume) -> io::Result<bool> {
    let Some(origin) = Origin::read(parent(directory))? else { return Ok(true) };
    Ok(origin.inherited_until.is_some_and(|until| volume.created <= until))
}

/// Records a [`Location::Borrowed`] on both sides. Fails unless the lender knows of it. Idempotent.
pub fn borrow(entry: &Path, data: &Path) -> io::Result<()> {
    let directory = parent(entry);
    if parent(data).ends_with(crate::DIRECTORY) || users::is_held(parent(data))? {
        users::add(parent(data), parent(directory)).map_err(|error| {
            io::Error::other(format!(
                "cannot write {}, which keeps the other cluster's removal from deleting this volume: {error}; make \
                 it writable, or put a copy of the volume at {}",
                parent(data).join(users::FILE).display(),
                entry.display()
            ))
        })?;
    }
    fs::DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    match std::os::unix::fs::symlink(data, entry) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        linked => linked.and_then(|()| sync_directory(directory)),
    }
}

/// The entries of a directory of volumes that lead out of it, each with the place of its data.
pub fn borrowed(directory: &Path) -> io::Result<Vec<(PathBuf, PathBuf)>> {
    let mut found = Vec::new();
    for entry in names(directory)?.iter().map(|name| directory.join(name)) {
        if let Some(data) = optional(entry.canonicalize())?
            && !data.starts_with(directory.canonicalize()?)
        {
            found.push((entry, data));
        }
    }
    Ok(found)
}

/// The entries that have the name of a provisioned volume.
pub(crate) fn names(directory: &Path) -> io::Result<Vec<String>> {
    let names = list(directory)?.into_iter().filter_map(|name| name.into_string().ok());
    Ok(names.filter(|name| name.starts_with(PREFIX)).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_named_path_is_used_only_if_it_is_inherited_or_not_the_provisioners() -> io::Result<()> {
        let new = Some(Origin::default());
        let until = |time| Some(Origin { inherited_until: Some(time), copy_of: None });
        for (origin, provisioner, named, has_own, wanted) in [
            (new.clone(), PROVISIONER, "other/volumes/pvc-a", true, "Own"),
            (until(5), PROVISIONER, "other/volumes/pvc-a", true, "Own"),
            (new.clone(), PROVISIONER, "other/volumes/pvc-a", false, "Missing"),
            (until(4), PROVISIONER, "other/volumes/pvc-a", false, "Missing"),
            (until(5), PROVISIONER, "other/volumes/pvc-a", false, "Borrowed"),
            (None, PROVISIONER, "other/volumes/pvc-a", false, "Borrowed"),
            (new.clone(), OF_K3S, "other/volumes/pvc-a_shop_db", false, "Missing"),
            (new.clone(), OF_K3S, "other/opt/pvc-a_shop_db", false, "Unmanaged"),
            (new.clone(), "", "other/volumes/pvc-a", false, "Unmanaged"),
            (new, PROVISIONER, "other/disk", true, "Unmanaged"),
        ] {
            let root = tempfile::tempdir()?;
            let directory = root.path().join("volumes");
            let path = root.path().join(named);
            fs::create_dir_all(&path)?;
            Origin::default().write(&root.path().join("other"))?;
            if has_own {
                fs::create_dir_all(directory.join("pvc-a"))?;
            }
            if let Some(origin) = &origin {
                origin.write(root.path())?;
            }
            let volume = Volume {
                name: "pvc-a".into(),
                provisioner: provisioner.into(),
                path,
                path_on_disk: None,
                pattern_path: None,
                needs_new_directory: false,
                created: 5,
            };
            let found = format!("{:?}", locate(&directory, &volume)?);
            assert!(found.starts_with(wanted), "{origin:?} {volume:?}: {found}");
        }
        Ok(())
    }

    #[test]
    fn a_volume_is_lent_for_as_long_as_the_link_exists() -> io::Result<()> {
        let root = tempfile::tempdir()?;
        let user = root.path().canonicalize()?;
        let lender = user.join("lender");
        let entry = user.join("volumes/pvc-a");
        let path = lender.join("volumes/pvc-a");
        fs::create_dir_all(&path)?;
        fs::create_dir_all(lender.join("volumes/pvc-b"))?;
        // Not even root can replace a directory with the list.
        let list = parent(&path).join(users::FILE);
        fs::create_dir(&list)?;
        assert!(borrow(&entry, &path).is_err() && !entry.exists());
        fs::remove_dir(list)?;
        borrow(&entry, &path)?;
        borrow(&entry, &path)?;
        assert_eq!(borrowed(parent(&entry))?, [(entry.clone(), path.clone())]);
        assert_eq!(users::lent(&lender)?, [users::Lent { path, user }]);
        fs::remove_file(entry)?;
        assert!(users::lent(&lender)?.is_empty());
        Ok(())
    }
}
