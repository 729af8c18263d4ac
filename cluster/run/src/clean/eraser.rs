//! The deletion of a stopped cluster's own entries from its directory. It follows no link and enters no mount.
//!
//! First `format` is changed, so that the cluster does not start with half of its files, and last it is
//! removed. In between it lists the files to keep, for a repetition that no longer finds the settings.

use std::ffi::OsString;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context, bail, ensure};
use base::order::Order;
use container_runtime::image::Store;
use kubelet_lite::runtime::host::{mounts, tree};
use local::data_dir::volumes::{DEEDS, Deed, PRIVATE, exchange, users};
use local::data_dir::{self, Entry, HALF_REMOVED, OnRemoval, matches};
use local::files::{self, cannot};
use run_process::host::rootless;

/// Entries that tell about others, in the order of their removal after those.
const LAST: [Entry; 5] =
    [Entry::Roster, Entry::Bootstrap, Entry::Saved, Entry::Lock, Entry::Format];

/// Runs the hidden command behind `coracle rm`. Its arguments are the directory and the files in it to keep.
/// It prints the paths that stay.
pub fn run(arguments: impl IntoIterator<Item = OsString>) -> ExitCode {
    let mut paths = arguments.into_iter().map(PathBuf::from);
    let Some(directory) = paths.next() else {
        eprintln!("eraser: expected a data directory");
        return local::exit::usage();
    };
    local::exit::of_result(erase(&directory, paths.collect()))
}

fn erase(directory: &Path, mut kept: Vec<PathBuf>) -> anyhow::Result<()> {
    ensure!(data_dir::exists(directory), "{} is not a Coracle data directory", directory.display());
    let _lock = data_dir::hold(directory)?;
    require_no_mounts(directory, |_| false)?;
    let lent = users::lent(directory)?;
    let format = Entry::Format.at(directory);
    kept.extend(base::textfile::read(&format)?.lines().skip(1).map(PathBuf::from));
    let lines = Vec::from_iter(kept.iter().map(|path| path.to_string_lossy()));
    let text = format!("{HALF_REMOVED}{}", lines.join("\n"));
    match files::write(&format, files::PRIVATE, text.as_bytes()) {
        // A full disk must not keep a cluster from being deleted.
        Err(error) if local::reserve::is_disk_full(&error) => {}
        written => written?,
    }
    remove_links(directory)?;
    rootless::enter_for_files(&data_dir::runtime_path(directory));
    kept.extend(Entry::KUBELET_INPUTS.map(|input| input.at(Entry::Kubelet.name().as_ref())));
    // The settings have the content of a kubelet's configuration, and not its path.
    let in_kubelet = children(&Entry::Kubelet.at(directory)).unwrap_or_default().into_iter();
    let is_configuration =
        |name: &String| ["*.yaml", "*.yml", "*.json"].iter().any(|ending| matches(ending, name));
    kept.extend(
        in_kubelet
            .map(|(name, _)| name)
            .filter(is_configuration)
            .map(|name| Path::new(Entry::Kubelet.name()).join(name)),
    );
    let mut kept: Vec<_> = kept.iter().map(|path| directory.join(path)).collect();
    if !lent.is_empty() {
        // A repetition needs the list of users too.
        kept.push(Entry::Volumes.at(directory).join(users::FILE));
        kept.extend(lent.into_iter().map(|lent| lent.path));
    }
    let mut eraser = Eraser { kept, left: Vec::new() };
    let mut layout: fn(&str) -> Option<Entry> = Entry::named;
    if data_dir::volumes::are_kept(directory) {
        layout = |name| Entry::named(name).filter(|entry| *entry != Entry::Volumes);
    } else {
        eraser.left = release_deeds(&Entry::Volumes.at(directory))?;
    }
    let shared = settings::node::shared_images::linked(directory).map(Store::shared_at);
    let forgotten =
        shared.map(|store| store.forget(&data_dir::images_path(directory)).map(|()| store));
    eraser.empty(directory, layout)?;
    if let Some(Err(error)) = forgotten.map(|store| store?.tidy()) {
        eprintln!("note: unused images stay until `coracle image store --prune`: {error}");
    }
    eraser.left.iter().for_each(|path| println!("{}", path.display()));
    Ok(())
}

/// Moves the volumes that a `pathPattern` has put within `volumes` into their deeds, which are erased. Named disks stay as
/// they are: this returns the places of the files that the bin has there.
fn release_deeds(volumes: &Path) -> anyhow::Result<Vec<PathBuf>> {
    if is_tree(volumes) && is_tree(&volumes.join(DEEDS)) {
        for deed in Deed::list(volumes)? {
            if !is_tree(&deed.directory()) || deed.require_no_links().is_err() {
                continue;
            }
            // Data that a full disk keeps from moving stays, and is named like the user's files.
            let _ = deed.release();
            let data = deed.data();
            data.ancestors().skip(1).take_while(|parent| *parent != volumes).try_for_each(prune)?;
        }
        let private = volumes.join(PRIVATE);
        prune(&private.join(exchange::ASIDE))?;
        prune(&private)?;
    }
    let binned = children(&volumes.join(kubelet_lite::volume::BIN)).unwrap_or_default();
    let deeds = binned.iter().filter_map(|(_, link)| Deed::behind(volumes, link).ok().flatten());
    let outside = deeds.filter(|deed| deed.disk != volumes).map(|deed| deed.released());
    Ok(outside.filter(|data| data.is_dir()).collect())
}

/// Refuses a directory with somebody's disk inside. The mounts of pods pass, since they end with the cluster.
pub fn require_no_disk(directory: &Path, data_dir: &Path) -> anyhow::Result<()> {
    let data_dir = data_dir.canonicalize().unwrap_or_else(|_| data_dir.to_owned());
    let is_expected =
        |point: &Path| point == data_dir || point.strip_prefix(&data_dir).is_ok_and(is_of_pod);
    require_no_mounts(directory, is_expected)?;
    require_no_mounts(&data_dir, is_expected)
}

fn is_of_pod(point: &Path) -> bool {
    let places = [Entry::Runtime, Entry::Kubelet, Entry::Nodes, Entry::Pods, Entry::Plugins];
    places.iter().any(|place| point.starts_with(place.name())) && point.iter().count() > 2
}

fn require_no_mounts(directory: &Path, is_expected: impl Fn(&Path) -> bool) -> anyhow::Result<()> {
    let Some(directory) = files::optional(directory.canonicalize())? else { return Ok(()) };
    let points = mounts::mounts_below(&directory)?;
    match points.iter().find(|point| **point != directory && !is_expected(point)) {
        Some(point) => {
            bail!("{} is still mounted, so nothing was deleted; unmount it", point.display())
        }
        None => Ok(()),
    }
}

/// Removes the links that `init` and the node have made elsewhere, if they lead here.
pub fn remove_links(directory: &Path) -> anyhow::Result<()> {
    crate::traces::kubelet_links::release(directory);
    let leads_here = |target: PathBuf| files::is_same(files::parent(&target), directory);
    for link in fs::read_to_string(Entry::Links.at(directory)).unwrap_or_default().lines() {
        if fs::read_link(link).is_ok_and(leads_here) {
            fs::remove_file(link).with_context(|| format!("cannot remove {link}"))?;
        }
    }
    Ok(())
}

/// Removes a directory, unless it has files, is a mount point or a link, or was made by an administrator.
pub fn prune(directory: &Path) -> anyhow::Result<()> {
    use ErrorKind::{DirectoryNotEmpty, NotADirectory, NotFound, PermissionDenied, ResourceBusy};
    let stays = [DirectoryNotEmpty, NotADirectory, NotFound, PermissionDenied, ResourceBusy];
    match fs::remove_dir(directory) {
        Err(error) if stays.contains(&error.kind()) => Ok(()),
        removed => removed.with_context(cannot("remove", directory)),
    }
}

#[derive(Default)]
pub struct Eraser {
    /// The user's files within the cluster's trees.
    kept: Vec<PathBuf>,
    pub left: Vec<PathBuf>,
}

impl Eraser {
    /// Removes the entries that `layout` knows.
    pub fn empty(
        &mut self,
        directory: &Path,
        layout: fn(&str) -> Option<Entry>,
    ) -> anyhow::Result<()> {
        let mut found = children(directory)?;
        found.order_by_key(|(name, _)| LAST.iter().position(|last| last.name() == name));
        for (name, path) in found {
            match layout(&name) {
                Some(Entry::LostAndFound) => {}
                Some(entry) => self.remove_entry(entry, &path)?,
                None => self.left.push(path),
            }
        }
        Ok(())
    }

    fn remove_entry(&mut self, entry: Entry, path: &Path) -> anyhow::Result<()> {
        match entry.on_removal() {
            OnRemoval::File if !path.is_dir() => files::remove(path),
            OnRemoval::Tree if !path.is_file() => self.remove(path),
            OnRemoval::Beside(other) if other.at(files::parent(path)).exists() => self.remove(path),
            OnRemoval::Only(patterns) if is_tree(path) => self.remove_only(patterns, path, ""),
            // Through the link, the next cluster would take this one's CA.
            OnRemoval::Only(_) if entry == Entry::Pki && path.is_symlink() => self.remove(path),
            OnRemoval::Nested if is_tree(path) => {
                let kept = self.kept.iter().flat_map(|kept| kept.strip_prefix(files::parent(path)));
                let moved = Vec::from_iter(kept.map(|kept| path.join(kept)));
                self.kept.extend(moved);
                self.empty(path, Entry::named).and_then(|()| prune(path))
            }
            OnRemoval::File
            | OnRemoval::Tree
            | OnRemoval::Beside(_)
            | OnRemoval::Only(_)
            | OnRemoval::Nested
            | OnRemoval::Keep => {
                self.left.push(path.to_owned());
                Ok(())
            }
        }
    }

    /// `prefix` is the directory's place in the patterns.
    fn remove_only(
        &mut self,
        patterns: &[&str],
        directory: &Path,
        prefix: &str,
    ) -> anyhow::Result<()> {
        let is_own = |place: &str| patterns.iter().any(|pattern| matches(pattern, place));
        for (name, child) in children(directory)? {
            let inner = format!("{prefix}{name}/");
            if is_own(&format!("{prefix}{name}")) || matches(Entry::Unfinished.name(), &name) {
                self.remove(&child)?;
            } else if is_tree(&child) && is_own(&inner) {
                self.remove_only(patterns, &child, &inner)?;
            } else {
                self.left.push(child);
            }
        }
        prune(directory)
    }

    fn remove(&mut self, path: &Path) -> anyhow::Result<()> {
        if self.kept.iter().any(|kept| kept == path) {
            self.left.push(path.to_owned());
            Ok(())
        } else if !is_tree(path) {
            self.left.extend(path.canonicalize().ok().filter(|target| target.is_dir()));
            fs::remove_file(path).with_context(cannot("remove", path))
        } else if self.kept.iter().any(|kept| kept.starts_with(path)) {
            children(path)?.iter().try_for_each(|(_, child)| self.remove(child))?;
            prune(path)
        } else {
            tree::remove(path).with_context(cannot("remove", path))
        }
    }
}

fn is_tree(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|found| found.is_dir())
}

/// Names and paths, with those of unfinished writes.
fn children(directory: &Path) -> anyhow::Result<Vec<(String, PathBuf)>> {
    let entries = fs::read_dir(directory).with_context(cannot("read", directory))?;
    let describe =
        |entry: fs::DirEntry| (entry.file_name().to_string_lossy().into_owned(), entry.path());
    entries.map(|entry| Ok(describe(entry?))).collect()
}
