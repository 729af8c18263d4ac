//! The guard against an empty cluster in place of one whose disk is missing.
//!
//! A unit waits only for the mounts that systemd knows. Therefore a file outside the data directory says that the
//! service has had data there.

use std::fs;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};

use super::unit::Service;
use crate::data_dir::Entry;
use crate::files::{self, cannot};

/// A directory that has been ready has one of these. A refused start or an import of images makes none.
const SIGNS_OF_DATA: [Entry; 3] = [Entry::Store, Entry::Pki, Entry::Bootstrap];

/// The file with the path of the directory in which a service has had data.
pub fn record(service: &Service) -> PathBuf {
    service.file("data-dir")
}

/// Refuses the empty directory of a service that has had data there. It is no usage error, because the disk may
/// still come.
pub fn check(data_dir: &Path) -> anyhow::Result<()> {
    let Some(service) = Service::of_directory(data_dir) else { return Ok(()) };
    if SIGNS_OF_DATA.iter().any(|entry| entry.at(data_dir).exists()) {
        return Ok(());
    }
    let record = record(&service);
    ensure!(
        !names(&record, data_dir)?,
        "{} has had the data of {}, and has none now: mount its disk, or restore a backup. To begin anew \
         there, remove {}",
        data_dir.display(),
        service.unit.name,
        record.display()
    );
    Ok(())
}

/// Refuses to found a store in a directory whose cluster has been ready. The store may have a disk of its own.
pub fn check_store(data_dir: &Path) -> anyhow::Result<()> {
    let store = crate::data_dir::store_path(data_dir);
    // A store that has lost its identity file is salvaged or refused when it is opened, and never founded.
    let has_store = store::Embedded::exists_in(&store)
        || store.join("wal.synced").exists()
        || store::set_aside::is_rejoining(&store);
    ensure!(
        has_store || crate::data_dir::identity(data_dir).is_none(),
        "{} has had a cluster, and {} has no store now: mount its disk, or restore a backup. To begin anew \
         there, remove {}",
        data_dir.display(),
        store.display(),
        Entry::Identity.at(data_dir).display()
    );
    Ok(())
}

/// Records the directory if a service runs it. A start goes on if that fails, as on a read-only `/etc`.
pub fn remember(data_dir: &Path) {
    let Some(record) = Service::of_directory(data_dir).as_ref().map(record) else { return };
    let write = || {
        if names(&record, data_dir)? {
            return Ok(());
        }
        fs::create_dir_all(files::parent(&record)).with_context(cannot("create", &record))?;
        files::write(&record, base::file::PUBLIC, data_dir.as_os_str().as_bytes())
    };
    if let Err(error) = write() {
        tracing::warn!(
            "a start without the disk of {} would begin anew: {error:#}",
            data_dir.display()
        );
    }
}

fn names(record: &Path, data_dir: &Path) -> anyhow::Result<bool> {
    let text = files::optional(fs::read(record)).with_context(cannot("read", record))?;
    Ok(text.is_some_and(|text| Path::new(std::ffi::OsStr::from_bytes(&text)) == data_dir))
}
