//! The readers of a former store: etcd's directory or snapshot, kine's SQLite, or a server of either.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use local::files::{self, cannot};
use settings::api::etcd::EtcdOptions;
use store::snapshot::Contents;
use store::{KeyRange, RangeRequest, Store};

use crate::moving::objects::REGISTRY;

pub const BOOTSTRAP: &str = "/bootstrap/";
const PAGE: i64 = 200;
/// The lifetime of keys with a lease, whose remaining time a server does not tell cheaply. Events have the longest.
const LIFETIME_SECONDS: i64 = 3600;
/// Eight times etcd's largest recommended database.
const MAX_UNZIPPED_BYTES: u64 = 64 << 30;

pub enum Place {
    /// A snapshot, zipped or not, or a database of SQLite.
    File(PathBuf),
    /// The directory `member` of a stopped etcd.
    Member(PathBuf),
    Servers(EtcdOptions),
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::File(path) | Self::Member(path) => write!(f, "{}", path.display()),
            Self::Servers(etcd) => f.write_str(&etcd.etcd_servers.join(",")),
        }
    }
}

impl Place {
    /// `is_final` is false while the former cluster may still write.
    pub fn read(&self, scratch: &Path, is_final: bool) -> anyhow::Result<Contents> {
        match self {
            Self::File(path) => read_file(path, scratch),
            Self::Member(member) => {
                let contents = Contents::read(&member.join("snap/db"), scratch)?;
                let unsaved = if is_final { store::snapshot::unsaved_entries(member)? } else { 0 };
                ensure!(
                    unsaved == 0,
                    "etcd has {unsaved} entries in its log alone, which may be acknowledged writes; start it again, and give --snapshot a file of `etcdctl snapshot save` or `k3s etcd-snapshot save`, or do without them by --snapshot {}",
                    member.join("snap/db").display()
                );
                Ok(contents)
            }
            Self::Servers(etcd) => local::wait::runtime()?
                .block_on(async { copy(&*etcd.reach().await?, scratch).await }),
        }
    }
}

fn read_file(path: &Path, scratch: &Path) -> anyhow::Result<Contents> {
    let mut start = Vec::new();
    files::open(path)?.take(16).read_to_end(&mut start).with_context(cannot("read", path))?;
    if start == b"SQLite format 3\0" {
        return super::sqlite::read(path, scratch);
    }
    let file = if start.starts_with(b"PK") { unzip(path, scratch)? } else { path.to_owned() };
    if store::snapshot::format_of(&file).is_err() {
        bail!("it is neither a snapshot of etcd, nor a zip file with one, nor k3s's state.db");
    }
    Ok(Contents::read(&file, scratch)?)
}

fn unzip(path: &Path, scratch: &Path) -> anyhow::Result<PathBuf> {
    let mut archive = zip::ZipArchive::new(files::open(path)?)?;
    ensure!(archive.len() == 1, "it has {} files, where a zipped snapshot has one", archive.len());
    let target = scratch.join("unzipped");
    let mut entry = archive.by_index(0)?.take(MAX_UNZIPPED_BYTES);
    let copied = std::io::copy(&mut entry, &mut std::fs::File::create(&target)?)
        .context("cannot unzip it")?;
    ensure!(copied < MAX_UNZIPPED_BYTES, "it is over the limit of {MAX_UNZIPPED_BYTES} bytes");
    Ok(target)
}

/// All pages are of one revision.
async fn copy(server: &dyn Store, scratch: &Path) -> anyhow::Result<Contents> {
    let (mut contents, mut revision) = (Contents::new(scratch), 0);
    for prefix in [REGISTRY, BOOTSTRAP] {
        let mut range = KeyRange::prefix(prefix);
        loop {
            let page = server
                .range(RangeRequest {
                    range: range.clone(),
                    limit: PAGE,
                    revision,
                    ..Default::default()
                })
                .await?;
            revision = if revision == 0 { page.header.revision } else { revision };
            for kv in page.kvs {
                range.key = [&kv.key[..], b"\0"].concat().into();
                let lifetime = if kv.lease == 0 { 0 } else { LIFETIME_SECONDS };
                contents.add(
                    kv.key,
                    kv.value.read()?,
                    (kv.create_revision, kv.mod_revision),
                    lifetime,
                );
            }
            if !page.more {
                break;
            }
        }
    }
    Ok(contents)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn of_kines_rows_the_last_counts_and_damage_is_refused() -> anyhow::Result<()> {
        let (source, scratch) = (tempfile::tempdir()?, tempfile::tempdir()?);
        let path = source.path().join("state.db");
        // It stays open, so that the rows are in its log alone.
        let database = rusqlite::Connection::open(&path)?;
        database.execute_batch(
            "PRAGMA journal_mode=WAL; CREATE TABLE kine (id INTEGER PRIMARY KEY, name INTEGER, created, deleted, create_revision, lease, value);
            INSERT INTO kine VALUES (1, 'compact_rev_key', 1, 0, 0, 0, NULL), (2, '/registry/a', 1, 0, 0, 0, x'01'),
            (3, '/registry/b', 1, 0, 0, 0, x'02'), (4, '/registry/a', 0, 0, 2, 60, x'03'), (5, '/registry/b', 0, 1, 3, 0, x'02')",
        )?;
        let contents = Place::File(path.clone()).read(scratch.path(), true)?;
        let [only] = Vec::from_iter(contents.below(b""))[..] else { bail!("one key is expected") };
        assert_eq!(
            (&only.value.read()?[..], only.create_revision, only.mod_revision, only.lease),
            (&[3][..], 2, 4, 60)
        );
        drop(database);
        let whole = std::fs::read(&path)?;
        for damaged in [&whole[..whole.len() / 2], b"PK\x03\x04", b"", b"text"] {
            std::fs::write(&path, damaged)?;
            assert!(Place::File(path.clone()).read(tempfile::tempdir()?.path(), true).is_err());
        }
        Ok(())
    }
}
