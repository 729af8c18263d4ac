//! The data directory of a member that runs in etcd's place.
//!
//! Operators' scripts wipe, save and restore etcd by removing, copying and moving `member`. So all state lies there:
//!
//! ```text
//!  member/coracle/            the store's own [directory](crate::data_dir)
//!  member/snap, member/wal    text files where etcd needs directories: etcd does not start, and a script that
//!                             reaches for etcd's files fails
//!  member.etcd/               etcd's own `member`, after it was replaced; never read again
//! ```
//!
//! Other files beside `member` are left alone. [`former`] brings the directories of earlier releases into this
//! layout, and [`takeover`] converts one that etcd's tool has restored. The store of `coracle up` has no such
//! scripts, and is the store's own directory.

mod error;
mod former;
mod takeover;

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use base::file::Survives;

use crate::config::Config;
use crate::data_dir::{self, DataDir, io_error};
use crate::open_error::OpenError;
use crate::snapshot::{self, OnProgress, RestoreError, RestoreOptions, Restored, make_private};
use crate::wal;

pub use error::FolderError;

const MEMBER: &str = "member";
const STORE: &str = "coracle";
const GUARDS: [&str; 2] = ["snap", "wal"];
const GUARD_TEXT: &str = "\
This member is Coracle's, and its data is in `coracle`. This file keeps etcd from starting here.
Treat `member` as a whole. Data moves to etcd with `etcdctl snapshot save`.
";
/// Marks a restored store until its first start. Every release removes such a file from the snapshots then.
const RESTORED: &str = "snap/restored.tmp";

/// The layout of one data directory.
#[derive(Clone, Debug)]
pub struct MemberFolder {
    data_dir: PathBuf,
}

/// The content of `member`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Content {
    /// It is missing, empty, or the text file of 0.2.0.
    Nothing,
    Store,
    Etcd,
}

impl MemberFolder {
    pub fn new(data_dir: &Path) -> Self {
        Self { data_dir: data_dir.to_owned() }
    }

    fn member(&self) -> PathBuf {
        self.data_dir.join(MEMBER)
    }

    /// The store's own directory.
    pub fn store(&self) -> PathBuf {
        self.member().join(STORE)
    }

    /// True if a start finds a member here, and so needs no `--initial-*` flags.
    pub fn has_member(&self) -> bool {
        let unfinished =
            [former::MOVING, takeover::IMPORTING].map(|name| self.data_dir.join(name).join(STORE));
        [self.data_dir.clone(), self.store()]
            .iter()
            .chain(&unfinished)
            .any(|dir| DataDir::is_known(dir) || crate::set_aside::is_rejoining(dir))
            || matches!(self.content(), Ok(Content::Etcd))
    }

    /// Brings the directory into this layout, whatever release or program has left it, and points `config` to
    /// the store. After a crash, the next call goes on.
    pub async fn prepare(&self, config: &mut Config) -> Result<(), FolderError> {
        config.wal_dir.take_if(|wal| self.is_default_wal(wal));
        config.data_dir = Some(self.arrange(config).await?);
        config.wal_dir.take_if(|wal| former::is_moved_wal(self, wal));
        Ok(())
    }

    /// Fails if `member` is etcd's, and [`Self::prepare`] would not convert it. Writes nothing.
    pub fn check_etcd(&self, wal_dir: Option<&Path>) -> Result<(), FolderError> {
        if self.content()? == Content::Etcd {
            takeover::inspect(self, wal_dir.filter(|wal| !self.is_default_wal(wal)))?;
        }
        Ok(())
    }

    /// True if `--wal-dir` only spells out etcd's default.
    fn is_default_wal(&self, wal: &Path) -> bool {
        std::path::absolute(wal).ok() == std::path::absolute(self.member().join("wal")).ok()
    }

    /// Returns the store's directory.
    async fn arrange(&self, config: &Config) -> Result<PathBuf, FolderError> {
        let lock = File::open(&self.data_dir).map_err(io_error("open", &self.data_dir))?;
        if !data_dir::lock_exclusively(&lock).map_err(io_error("lock", &self.data_dir))? {
            return Err(
                OpenError::Locked { dir: self.data_dir.clone(), pid: "unknown".into() }.into()
            );
        }
        takeover::resume(self, config.wal_dir.as_deref())?;
        let content = self.content()?;
        if content == Content::Nothing {
            // A store that has stayed beside `member` was set aside there, and its successor begins there too.
            if self.data_dir.join(crate::set_aside::NOTE).exists() {
                return Ok(self.data_dir.clone());
            }
            former::refuse_links(self)?;
        }
        match content {
            Content::Nothing if former::is_present(self) => {
                if !former::move_in(self)? {
                    return Ok(self.data_dir.clone());
                }
            }
            Content::Nothing => {
                self.warn_of_others()?;
                create(&self.member()).map_err(io_error("create", &self.member()))?;
            }
            Content::Store => {
                takeover::discard_unfinished(self)?;
                former::reconcile(self)?;
                self.refuse_mixture()?;
            }
            Content::Etcd => takeover::take_over(self, config).await?,
        }
        Ok(self.store())
    }

    /// As [`snapshot::restore`], into this layout.
    pub fn restore(
        &self,
        snapshot: &Path,
        mut options: RestoreOptions,
        on_progress: OnProgress<'_>,
    ) -> Result<Restored, RestoreError> {
        options.wal_dir.take_if(|wal| self.is_default_wal(wal));
        if snapshot::is_unfinished(&self.data_dir) {
            // Release 0.2.0 has begun it. The first start moves the files.
            return snapshot::restore(snapshot, &self.data_dir, options, on_progress);
        }
        let is_free = matches!(self.content(), Ok(Content::Nothing))
            || self.is_unused()
            || snapshot::is_unfinished(self.store());
        let has_others = self.others().map_or(true, |others| !others.is_empty());
        if !is_free || has_others || self.member().is_file() {
            return Err(RestoreError::NotEmpty { dir: self.data_dir.clone() });
        }
        let created = [self.data_dir.clone(), self.member()].into_iter().find(|dir| !dir.exists());
        create(&self.member()).map_err(io_error("create", &self.member()))?;
        let restored = snapshot::restore(snapshot, self.store(), options, on_progress);
        match (&restored, created) {
            (Ok(_), _) => {
                let mark = self.store().join(RESTORED);
                File::create(&mark).map_err(io_error("create", &mark))?;
            }
            (Err(RestoreError::UnderWay { .. } | RestoreError::NotEmpty { .. }), _)
            | (Err(_), None) => {}
            // A directory that cannot be removed is taken for empty.
            (Err(_), Some(created)) => drop(std::fs::remove_dir_all(created)),
        }
        restored
    }

    fn content(&self) -> Result<Content, FolderError> {
        let member = self.member();
        if !member.is_dir() {
            return Ok(Content::Nothing);
        }
        let has_guards = GUARDS.iter().all(|guard| member.join(guard).is_file());
        match (self.store().is_dir(), member.join("snap/db").exists()) {
            (true, false) if has_guards => Ok(Content::Store),
            (true, _) => Err(FolderError::Tampered { member }),
            (false, true) => Ok(Content::Etcd),
            (false, false) => {
                let is_guard = |path: &PathBuf| {
                    path.is_file() && GUARDS.iter().any(|guard| path.ends_with(guard))
                };
                match paths_in(&member)?.into_iter().find(|path| !is_guard(path)) {
                    Some(path) => Err(OpenError::Foreign { path }.into()),
                    None => Ok(Content::Nothing),
                }
            }
        }
    }

    /// True if a start has made the store's directory, and has not come to be a member.
    fn is_unused(&self) -> bool {
        self.store().is_dir() && paths_in(&self.store()).is_ok_and(|paths| paths.is_empty())
    }

    /// The entries beside `member`, without the links that 0.3.0 has made into it.
    fn others(&self) -> Result<Vec<PathBuf>, OpenError> {
        let mut paths = paths_in(&self.data_dir)?;
        paths.retain(|path| *path != self.member() && !former::is_link(path));
        Ok(paths)
    }

    /// A new member beside other files may be in the wrong directory.
    fn warn_of_others(&self) -> Result<(), OpenError> {
        let others = self.others()?;
        if let Some(other) = others.iter().min() {
            tracing::warn!(
                files = others.len(),
                "a new member begins in a directory with other files, such as {}; it uses only `member`",
                other.display()
            );
        }
        Ok(())
    }

    /// Refuses a restored `member` that was copied over a used one, whose log would undo the restore.
    fn refuse_mixture(&self) -> Result<(), FolderError> {
        let mark = self.store().join(RESTORED);
        if !mark.exists() {
            return Ok(());
        }
        if wal::segment_files(&self.store().join("wal")).is_ok_and(|segments| !segments.is_empty())
        {
            return Err(FolderError::Mixed { member: self.member() });
        }
        Ok(base::file::remove(&mark, Survives::PowerLoss).map_err(io_error("remove", &mark))?)
    }
}

/// Creates an empty `member` folder, or completes one.
fn create(member: &Path) -> io::Result<()> {
    make_private(member)?;
    for guard in GUARDS.map(|name| member.join(name)).iter().filter(|guard| !guard.is_file()) {
        std::fs::write(guard, GUARD_TEXT)?;
    }
    // Only their names matter. A store without them would count as tampered with.
    base::file::sync_directory(member)?;
    make_private(&member.join(STORE))
}

/// The entries of `dir` without incidental ones; none if it is missing.
fn paths_in(dir: &Path) -> Result<Vec<PathBuf>, OpenError> {
    let list = || data_dir::entries(dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>();
    Ok(base::file::optional(list()).map_err(io_error("read directory", dir))?.unwrap_or_default())
}

/// The first of `dir/NAME`, `dir/NAME-2`, … that does not exist.
fn unused_name(dir: &Path, name: &str) -> PathBuf {
    let numbered = (2..).map(|number| dir.join(format!("{name}-{number}")));
    let mut names = std::iter::once(dir.join(name)).chain(numbered);
    names.find(|path| path.symlink_metadata().is_err()).expect("the numbers do not end")
}

fn rename(from: &Path, to: &Path) -> Result<(), OpenError> {
    base::file::rename(from, to, Survives::PowerLoss).map_err(io_error("move", from))
}

#[cfg(test)]
mod folder_test;
