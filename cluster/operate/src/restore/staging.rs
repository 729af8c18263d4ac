//! The new content of a stopped data directory, and its exchange for the old.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::data_dir::{self, FORMAT, IMAGES, SERVER, STORE};
use local::{files, output, process};

use crate::backup::manifest::{DATA, SNAPSHOT};

pub const STAGING: &str = "restoring";
/// Content of `format` during the exchange. A cluster refuses to start with it.
const UNFINISHED: &str = "coracle data directory, half restored: run `coracle restore` again\n";

/// Revisions jump past all that clients may have seen since the snapshot, or their caches would stay stale:
/// by etcd's recommendation, plus more than a store can write for each second of the snapshot's age.
const REVISION_JUMP: i64 = 1_000_000_000;
const REVISIONS_PER_SECOND: i64 = 100_000;

pub struct Staging {
    data_dir: PathBuf,
    path: PathBuf,
    _lock: File,
}

impl Staging {
    pub fn begin(data_dir: &Path) -> anyhow::Result<Self> {
        files::private_directory(data_dir)?;
        let (lock, path) = (data_dir::lock(data_dir)?, data_dir.join(STAGING));
        files::remove(&path)?;
        files::private_directory(&path.join(DATA))?;
        Ok(Self { data_dir: data_dir.to_owned(), path, _lock: lock })
    }

    /// The new version of an entry of the data directory.
    pub fn entry(&self, name: &str) -> PathBuf {
        self.path.join(DATA).join(name)
    }

    /// Unpacks a backup and returns the path of its snapshot.
    pub fn unpack(&self, stream: &mut dyn Read) -> anyhow::Result<PathBuf> {
        let mut archive = tar::Archive::new(stream);
        archive.set_preserve_permissions(true);
        archive.set_preserve_ownerships(nix::unistd::geteuid().is_root());
        archive.unpack(&self.path)?;
        // The checksum is at the end.
        io::copy(archive.into_inner(), &mut io::sink())?;
        Ok(self.path.join(SNAPSHOT))
    }

    /// Makes a store of one member, in the format of the release `binary`.
    pub fn create_store(&self, snapshot: &Path, binary: &Path) -> anyhow::Result<()> {
        let taken = files::open(snapshot)?.metadata()?.mtime();
        let age = (jiff::Timestamp::now().as_second() - taken.max(0)).max(0);
        let jump = format!("--bump-revision={}", REVISION_JUMP + age * REVISIONS_PER_SECOND);
        let words = ["ctl", "snapshot", "restore", &jump, "--mark-compacted", "--data-dir"];
        let (target, snapshot) = (self.path.join("member"), std::path::absolute(snapshot)?);
        process::output(process::coracle(binary, &words).args([&target, &snapshot]))?;
        files::rename(&target.join(STORE), &self.entry(STORE))
    }

    /// Exchanges the entries. The old store and membership go even if there are no new ones.
    pub fn commit(self) -> anyhow::Result<()> {
        let names = self.names()?;
        let (marker, directory) = (self.data_dir.join(FORMAT), files::open(&self.data_dir)?);
        let format =
            fs::read_to_string(self.entry(FORMAT)).or_else(|_| fs::read_to_string(&marker));
        let format = format.unwrap_or_default().replace(UNFINISHED, "");
        sync_tree(&self.entry("")).with_context(files::cannot("sync", &self.path))?;
        directory.set_permissions(fs::Permissions::from_mode(0o700))?;
        files::write(&marker, files::PRIVATE, format!("{UNFINISHED}{format}").as_bytes())?;
        let replaced = self.data_dir.join(format!("replaced-{}", output::stamp()));
        for name in names {
            let current = self.data_dir.join(&name);
            if current.exists() {
                files::rename(&current, &replaced.join(&name))?;
            }
            if self.entry(&name).exists() {
                files::rename(&self.entry(&name), &current)?;
            }
        }
        if replaced.exists() {
            println!("the former data is kept in {}", replaced.display());
        }
        match format.is_empty() {
            true => files::remove(&marker),
            false => files::write(&marker, files::PRIVATE, format.as_bytes()),
        }
    }

    /// The entries to exchange, each checked to be movable.
    fn names(&self) -> anyhow::Result<Vec<String>> {
        let mut names = files::names(&self.entry(""))?;
        names.retain(|name| ![FORMAT, data_dir::LOCK, STORE, SERVER, "runtime"].contains(&&**name));
        names.extend([STORE, SERVER].map(str::to_owned));
        names.extend(self.entry(IMAGES).exists().then(|| IMAGES.to_owned()));
        let device = self.path.metadata()?.dev();
        for path in names.iter().map(|name| self.data_dir.join(name)) {
            ensure!(
                !path.metadata().is_ok_and(|found| found.is_dir() && found.dev() != device),
                "{} is on a file system of its own; restore into another --data-dir",
                path.display()
            );
        }
        Ok(names)
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        if let Err(error) = files::remove(&self.path) {
            tracing::warn!("{error:#}");
        }
    }
}

/// File by file: `syncfs` would stall every other writer of the disk.
fn sync_tree(directory: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        match entry.file_type()? {
            kind if kind.is_dir() => sync_tree(&entry.path())?,
            kind if kind.is_file() => File::open(entry.path())?.sync_all()?,
            _ => {}
        }
    }
    File::open(directory)?.sync_all()
}

/// Restores a bare snapshot; all else in the data directory stays.
pub fn replace_store(data_dir: &Path, snapshot: &Path) -> anyhow::Result<()> {
    let staging = Staging::begin(data_dir)?;
    staging.create_store(snapshot, &process::own_binary())?;
    staging.commit()
}
