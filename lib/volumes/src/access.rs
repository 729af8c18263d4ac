//! Which users of the host reach a volume.
//!
//! A volume's directory has the mode 777, since a container may run as any user. Some directory above it therefore has
//! to be *closed*: one that only its owner and its group may enter.
//!
//! | the volume's parent | result |
//! |---|---|
//! | is new, or lies in a closed directory | nothing more is needed |
//! | is ours, and has nothing that others can reach | it is closed |
//! | has open volumes or other files | the volume goes to [`PRIVATE`], and a link stands at its path |

use std::fs::{self, Metadata, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use base::file::{self, Survives, list, optional, parent};

use crate::deed::create_private;
use crate::{DEEDS, Deed, PRIVATE, Provenance, users};

const OTHERS_MAY_ENTER: u32 = 0o001;
const OTHERS_MAY_WRITE: u32 = 0o002;
const STICKY: u32 = 0o1000;
const SET_GROUP_ID: u32 = 0o2000;
const OWNERS_AND_SPECIAL_BITS: u32 = 0o7700;
const GROUPS_BITS: u32 = 0o070;

fn is_closed(directory: &Metadata) -> bool {
    directory.is_dir() && directory.mode() & OTHERS_MAY_ENTER == 0
}

fn is_ours(file: &Metadata) -> bool {
    file.uid() == rustix::process::geteuid().as_raw()
}

/// The real place of a directory that every user of the host can enter. `None` also if it does not exist.
pub fn exposed(directory: &Path) -> Option<PathBuf> {
    let real = directory.canonicalize().ok()?;
    let is_open =
        |part: &Path| part.metadata().is_ok_and(|found| found.is_dir() && !is_closed(&found));
    real.ancestors().all(is_open).then_some(real)
}

/// The exposed volumes among the entries of a directory of volumes, by their real places.
pub fn exposed_volumes(volumes: &Path) -> io::Result<Vec<PathBuf>> {
    let names = crate::location::names(volumes)?;
    Ok(names.iter().filter_map(|name| exposed(&volumes.join(name))).collect())
}

/// Closes the parent of new volumes, unless somebody would lose access to files by that, be they those of older volumes.
/// True if it is closed, lies in a closed directory, or has yet to be made. Follows links.
pub fn close_parent(directory: &Path) -> bool {
    exposed(directory).is_none_or(|real| close_if_unshared(&real).unwrap_or(false))
}

fn close_if_unshared(directory: &Path) -> io::Result<bool> {
    let found = directory.metadata()?;
    // Directories such as /tmp and /mnt are everybody's, also while they are empty.
    let is_of_system = found.mode() & STICKY != 0
        || parent(directory) == Path::new("/") && found.dev() == fs::metadata("/")?.dev();
    if is_of_system || !is_ours(&found) || has_open_entries(directory)? {
        return Ok(false);
    }
    close(directory)?;
    // Some file systems ignore a change of mode.
    Ok(is_closed(&directory.metadata()?))
}

/// True if a directory has something that another user of the host may need.
fn has_open_entries(directory: &Path) -> io::Result<bool> {
    for name in list(directory)? {
        let found = directory.join(&name).symlink_metadata()?;
        let is_private = is_closed(&found) && is_ours(&found);
        if !(is_private || name == users::FILE || name == "lost+found") {
            return Ok(true);
        }
    }
    Ok(false)
}

fn close(directory: &Path) -> io::Result<()> {
    let present = directory.metadata()?.mode();
    // Somebody has set such a directory up for its group. Any other's group may be that of all users.
    let group = if present & SET_GROUP_ID == 0 { 0 } else { GROUPS_BITS };
    let mode = present & (OWNERS_AND_SPECIAL_BITS | group);
    fs::set_permissions(directory, Permissions::from_mode(mode))?;
    file::sync_directory(directory)
}

/// Creates a volume's directory as an entry of the node's directory of volumes.
pub fn create_entry(entry: &Path) -> io::Result<()> {
    let data = protect_entry(entry)?.map_or_else(|| entry.to_owned(), |deed| deed.data());
    client::local_volume::create_directory(&data)
}

/// Prepares the place of a volume that is an entry of the node's directory of volumes. If that directory cannot be closed,
/// the entry becomes a link through the returned deed, whose data the caller makes. A directory that exists stays where
/// it is. Idempotent.
pub fn protect_entry(entry: &Path) -> io::Result<Option<Deed>> {
    let volumes = parent(entry);
    let name = entry.file_name().unwrap_or_default().to_string_lossy().into_owned();
    let is_closed = close_parent(volumes);
    if entry.is_symlink() {
        return Deed::behind(volumes, entry);
    }
    if is_closed || entry.try_exists()? {
        return Ok(None);
    }
    let deed = Deed { disk: volumes.to_owned(), path: Path::new(PRIVATE).join(&name), entry: name };
    if deed.is_released() {
        return Err(io::Error::other(
            "the bin has former files of this volume; bring them back, or purge them",
        ));
    }
    let linked = prepare_private(volumes)
        .and_then(|()| deed.write(volumes, Provenance::Provisioned))
        .and_then(|()| deed.link(volumes));
    linked.map_err(|error| {
        let message = format!(
            "{error}; or close {} to the host's other users, as with `chmod o-rwx`",
            volumes.display()
        );
        io::Error::new(error.kind(), message)
    })?;
    Ok(Some(deed))
}

/// The place for a volume to which its class gives the path of `named`. A directory that exists stays where it is.
pub(crate) fn protect(named: &Deed) -> io::Result<Deed> {
    named.require_no_links_above()?;
    require_not_planted(named)?;
    let private = named.in_private();
    let is_free = optional(named.data().symlink_metadata())?.is_none() || has_public_link(&private);
    // A former volume may have left its files there.
    let is_private = is_free && private.data().try_exists()?;
    if !is_private && (!is_free || close_parent(parent(&named.data()))) {
        remove_public_link(&private)?;
        return Ok(named.clone());
    }
    prepare_private(&named.disk)?;
    Ok(private)
}

/// True if a file has the owner that ours get on its disk, whose file system may map or ignore owners.
fn is_made_by_us(disk: &Path, file: &Metadata) -> io::Result<bool> {
    static PROBES: AtomicU64 = AtomicU64::new(0);
    if is_ours(file) {
        return Ok(true);
    }
    let number = PROBES.fetch_add(1, Ordering::Relaxed);
    let probe = disk.join(format!("{DEEDS}-{}-{number}", std::process::id()));
    // A crash may have left it.
    optional(fs::remove_file(&probe))?;
    let made = fs::File::create_new(&probe)?.metadata();
    fs::remove_file(&probe)?;
    Ok(made?.uid() == file.uid())
}

/// Refuses an entry of a disk that is another user's, if every user may make one there. That user would reach what lies
/// in it whatever the modes are.
fn require_trusted_owner(disk: &Path, entry: &Path) -> io::Result<()> {
    let Some(found) = optional(entry.symlink_metadata())? else { return Ok(()) };
    let root = disk.metadata()?;
    let is_trusted = root.mode() & OTHERS_MAY_WRITE == 0
        || [0, root.uid()].contains(&found.uid())
        || is_made_by_us(disk, &found)?;
    if is_trusted {
        return Ok(());
    }
    Err(io::Error::other(format!(
        "{} belongs to the user {}, and every user may write to the disk; move it away, or run `chmod o-w {}` if you \
         trust that user",
        entry.display(),
        found.uid(),
        disk.display()
    )))
}

/// Refuses a disk whose [`DEEDS`] are another user's, who can lead a volume anywhere. Comes before a new volume's deed
/// is read.
pub fn require_trusted_deeds(disk: &Path) -> io::Result<()> {
    require_trusted_owner(disk, &disk.join(DEEDS))
}

fn require_own_deeds(disk: &Path) -> io::Result<()> {
    create_private(&disk.join(DEEDS))?;
    require_trusted_deeds(disk)
}

/// Makes the disk's [`DEEDS`]. Refuses those, and a path's first directory, if any user could have made them.
pub(crate) fn require_not_planted(named: &Deed) -> io::Result<()> {
    require_own_deeds(&named.disk)?;
    let first = named.disk.join(named.path.iter().next().unwrap_or_default());
    let Err(refusal) = require_trusted_owner(&named.disk, &first) else { return Ok(()) };
    // A pod of a former volume may have changed the owner.
    let is_volume = named.overlapping()?.iter().any(|former| former.data() == first);
    if is_volume { Ok(()) } else { Err(refusal) }
}

/// Makes the disk's [`PRIVATE`]. Refuses one that another user has made.
pub(crate) fn prepare_private(disk: &Path) -> io::Result<()> {
    let directory = disk.join(PRIVATE);
    require_own_deeds(disk)?;
    create_private(&directory)?;
    let found = directory.symlink_metadata()?;
    if !found.is_dir() || !is_made_by_us(disk, &found)? {
        let message = format!("{} is another user's; move it away", directory.display());
        return Err(io::Error::other(message));
    }
    if !is_closed(&found) {
        // If that fails, the volume's pods are warned.
        let _ = close(&directory);
    }
    Ok(())
}

/// A link that stands at the class's path for data in [`PRIVATE`].
struct PublicLink {
    path: PathBuf,
    /// Relative, so that it holds wherever the disk is mounted.
    target: PathBuf,
}

fn public_link(deed: &Deed) -> Option<PublicLink> {
    if !deed.path.starts_with(PRIVATE) || deed.is_aside() || deed.require_no_links_above().is_err()
    {
        return None;
    }
    let up: PathBuf = deed.public_path().iter().skip(1).map(|_| "..").collect();
    Some(PublicLink { path: deed.disk.join(deed.public_path()), target: up.join(&deed.path) })
}

/// True if the link to `deed`, which lies in [`PRIVATE`], stands at the class's path.
pub fn has_public_link(deed: &Deed) -> bool {
    public_link(deed)
        .is_some_and(|link| link.path.read_link().is_ok_and(|target| target == link.target))
}

/// Only people and scripts use the link, so a failure stops nothing.
pub(crate) fn add_public_link(deed: &Deed) {
    if let Some(link) = public_link(deed) {
        let _ = symlink(link.target, link.path);
    }
}

pub(crate) fn remove_public_link(deed: &Deed) -> io::Result<()> {
    match public_link(deed).filter(|_| has_public_link(deed)) {
        Some(link) => file::remove(&link.path, Survives::PowerLoss),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A directory that all users can reach, with an open disk in it.
    fn open_root() -> io::Result<tempfile::TempDir> {
        let root = tempfile::tempdir_in("/tmp")?;
        open(root.path())?;
        open(&root.path().join("disk"))?;
        Ok(root)
    }

    fn open(directory: &Path) -> io::Result<()> {
        fs::create_dir_all(directory)?;
        fs::set_permissions(directory, Permissions::from_mode(0o755))
    }

    fn provision(root: &Path, entry: &str, path: &str) -> io::Result<Deed> {
        let deed =
            protect(&Deed { disk: root.join("disk"), entry: entry.into(), path: path.into() })?;
        deed.write(&root.join("volumes"), Provenance::Provisioned)?;
        deed.link(&root.join("volumes"))?;
        client::local_volume::create_directory(&deed.data())?;
        Ok(deed)
    }

    #[test]
    fn a_new_volume_is_closed_and_other_files_stay_open() -> io::Result<()> {
        // The volume's path, a directory that the disk has, and whether the volume goes to the private directory.
        for (path, existing, is_private) in [
            ("db", "lost+found", false),
            ("db", "pvc-old_shop_db", true),
            ("db", "photos", true),
            ("shop/db", "photos", false),
            ("shop/db", "shop", false),
            ("shop/db", "shop/photos", true),
        ] {
            let root = open_root()?;
            let disk = root.path().join("disk");
            open(parent(&disk.join(existing)))?;
            open(&disk.join(existing))?;
            let deed = provision(root.path(), "pvc-a", path)?;
            fs::write(deed.data().join("rows"), "")?;
            assert_eq!(deed.path.starts_with(PRIVATE), is_private, "{path} {existing}");
            assert!(disk.join(path).join("rows").exists(), "{path} {existing}");
            assert_eq!(exposed(&disk.join(path)), None, "{path} {existing}");
            assert_eq!(exposed(&disk.join(existing)).is_some(), is_private || existing == "photos");
        }
        Ok(())
    }

    #[test]
    fn a_private_volume_is_found_released_and_returned_by_its_public_path() -> io::Result<()> {
        let root = open_root()?;
        open(&root.path().join("disk/photos"))?;
        let public = root.path().join("disk/db");
        let first = provision(root.path(), "pvc-a", "db")?;
        first.release()?;
        assert!(!public.is_symlink());
        first.reinstate()?;
        assert!(public.is_dir());
        assert_eq!(provision(root.path(), "pvc-b", "db")?.path, first.path);
        Ok(())
    }

    #[test]
    fn a_released_volume_returns_once_the_link_of_its_successor_is_moved_away() -> io::Result<()> {
        let root = open_root()?;
        let disk = root.path().join("disk");
        let first = provision(root.path(), "pvc-a", "db")?;
        first.release()?;
        open(&disk)?;
        open(&disk.join("photos"))?;
        provision(root.path(), "pvc-b", "db")?;
        assert!(first.reinstate().is_err_and(|error| error.to_string().contains("is taken")));
        fs::rename(disk.join("db"), disk.join("later"))?;
        first.reinstate()
    }

    #[test]
    fn a_directory_that_exists_stays_and_is_reported() -> io::Result<()> {
        let root = open_root()?;
        open(&root.path().join("disk/photos"))?;
        open(&root.path().join("disk/db"))?;
        let deed = provision(root.path(), "pvc-a", "db")?;
        assert_eq!(deed.path, Path::new("db"));
        assert_eq!(exposed_volumes(&root.path().join("volumes"))?, [deed.data().canonicalize()?]);
        Ok(())
    }

    #[test]
    #[ignore = "needs root"]
    fn no_volume_goes_into_a_directory_that_any_user_could_make() -> io::Result<()> {
        for (planted, path) in [("shop", "shop/db"), ("db", "db"), (PRIVATE, "db"), (DEEDS, "db")] {
            let root = open_root()?;
            let disk = root.path().join("disk");
            fs::set_permissions(&disk, Permissions::from_mode(0o1777))?;
            create_private(&disk.join(planted))?;
            std::os::unix::fs::chown(disk.join(planted), Some(4321), Some(4321))?;
            assert!(provision(root.path(), "pvc-a", path).is_err(), "{planted}");
            open(&disk)?;
            assert_eq!(provision(root.path(), "pvc-a", path).is_ok(), planted != PRIVATE);
        }
        Ok(())
    }

    #[test]
    fn a_link_that_a_pod_has_left_leads_nowhere() -> io::Result<()> {
        for has_files in [false, true] {
            let root = open_root()?;
            let outside = root.path().join("outside");
            open(&outside.join(if has_files { "photos" } else { "" }))?;
            open(&root.path().join("disk/a"))?;
            symlink(&outside, root.path().join("disk/a/l"))?;
            let refusal = provision(root.path(), "pvc-a", "a/l/x").expect_err("a link");
            assert!(refusal.to_string().contains("is a link"), "{refusal}");
            let deed = Deed {
                disk: root.path().join("disk"),
                entry: "pvc-a".into(),
                path: "a/l/x".into(),
            };
            add_public_link(&deed.in_private());
            assert!(exposed(&outside).is_some() && !outside.join("x").is_symlink());
        }
        Ok(())
    }

    #[test]
    fn only_a_directory_that_is_set_up_for_its_group_stays_open_to_that() -> io::Result<()> {
        for (before, after) in [(0o775, 0o700), (0o2775, 0o2770)] {
            let root = open_root()?;
            let disk = root.path().join("disk");
            fs::set_permissions(&disk, Permissions::from_mode(before))?;
            provision(root.path(), "pvc-a", "db")?;
            assert_eq!(disk.metadata()?.mode() & 0o7777, after);
        }
        Ok(())
    }

    #[test]
    fn a_new_entry_is_closed_and_an_older_one_stays_where_it_is() -> io::Result<()> {
        let used = open_root()?;
        let volumes = used.path().join("disk");
        open(&volumes.join("pvc-old"))?;
        for name in ["pvc-a", "pvc-a", "pvc-old"] {
            create_entry(&volumes.join(name))?;
            fs::write(volumes.join(name).join("rows"), "")?;
        }
        assert_eq!(exposed_volumes(&volumes)?, [volumes.join("pvc-old").canonicalize()?]);
        assert!(volumes.join(PRIVATE).join("pvc-a/rows").exists());

        let root = open_root()?;
        create_entry(&root.path().join("disk/pvc-a"))?;
        assert!(exposed_volumes(&root.path().join("disk"))?.is_empty());
        Ok(())
    }
}
