//! Uploads of blobs: a file each, which one request at a time appends to. All functions block.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::PathBuf;
use std::time::SystemTime;

use base::file::{self, Survives};
use container_runtime::image::digest_of_file;

use crate::error::Error;
use crate::names::{Digest, UploadId};
use crate::storage::{Storage, names};

/// Clients push five to ten layers at a time; the rest is room for pushes that were interrupted. Further uploads are
/// refused.
const MAX_UPLOADS: usize = 1024;
/// Space that uploads leave to the cluster's store, which is read-only on a full disk.
const KEPT_FREE_BYTES: u64 = 1 << 30;
/// A small disk keeps this part of itself free instead.
const KEPT_FREE_DIVISOR: u64 = 20;

/// An upload that no other request can change until it is dropped.
pub struct Upload {
    pub id: UploadId,
    pub size: u64,
    path: PathBuf,
    file: File,
}

impl Upload {
    pub fn begin(storage: &Storage) -> Result<Self, Error> {
        if file::list(&storage.uploads())?.len() >= MAX_UPLOADS {
            return Err(Error::TooManyUploads(MAX_UPLOADS));
        }
        let id = UploadId::random();
        check_room(&File::open(storage.uploads())?, 0)?;
        File::create_new(storage.uploads().join(id.as_str()))?;
        Self::resume(storage, id)
    }

    pub fn resume(storage: &Storage, id: UploadId) -> Result<Self, Error> {
        let path = storage.uploads().join(id.as_str());
        let file = file::optional(File::options().append(true).open(&path))?;
        let file = file.ok_or(Error::NoUpload)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => Error::UploadBusy,
            TryLockError::Error(error) => Error::from(error),
        })?;
        // By name: the last holder of the lock may have made the open file a blob.
        let size = file::optional(fs::metadata(&path))?.ok_or(Error::NoUpload)?.len();
        Ok(Self { id, size, path, file })
    }

    /// After a failure the upload is gone, and its space is free.
    pub fn append(mut self, bytes: &[u8]) -> Result<Self, Error> {
        let written = check_room(&self.file, bytes.len() as u64)
            .and_then(|()| self.file.write_all(bytes).map_err(Error::from));
        if let Err(error) = written {
            return self.cancel().and(Err(error));
        }
        self.size += bytes.len() as u64;
        Ok(self)
    }

    /// Makes it the blob `digest`. Other content is removed.
    pub fn finish(self, storage: &Storage, digest: &Digest) -> Result<(), Error> {
        let (actual, _) = digest_of_file(&self.path).map_err(io::Error::other)?;
        if let Err(error) = digest.verify(&actual) {
            return self.cancel().and(Err(error));
        }
        self.file.set_modified(SystemTime::now())?;
        self.file.sync_all()?;
        Ok(file::rename(&self.path, &storage.blob_path(digest), Survives::PowerLoss)?)
    }

    pub fn cancel(self) -> Result<(), Error> {
        Ok(file::remove(&self.path, Survives::ProcessCrash)?)
    }

    /// Removes the uploads that were last written to before `limit`. Returns their bytes.
    pub fn collect(storage: &Storage, limit: SystemTime) -> Result<u64, Error> {
        let mut freed = 0;
        for id in names(&storage.uploads(), |name| UploadId::parse(name).ok())? {
            // Before the lock, which would make a request of a live upload fail.
            let found = file::optional(fs::metadata(storage.uploads().join(id.as_str())))?;
            let written = found.map(|metadata| metadata.modified()).transpose()?;
            if written.is_none_or(|written| written >= limit) {
                continue;
            }
            match Self::resume(storage, id) {
                Ok(upload) => {
                    freed += upload.size;
                    upload.cancel()?;
                }
                Err(Error::UploadBusy | Error::NoUpload) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(freed)
    }
}

impl Drop for Upload {
    /// Closing is not enough: a child that the node forks meanwhile has the file until it executes its program.
    fn drop(&mut self) {
        if let Err(error) = self.file.unlock() {
            tracing::warn!(%error, "cannot unlock an upload");
        }
    }
}

/// Refuses `bytes` more on the disk of `file` if they would leave too little to the store.
pub fn check_room(file: &File, bytes: u64) -> Result<(), Error> {
    let disk = rustix::fs::fstatvfs(file).map_err(io::Error::from)?;
    let size = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
    match has_room(size(disk.f_blocks), size(disk.f_bavail), bytes) {
        true => Ok(()),
        false => Err(Error::Full),
    }
}

/// A file system that tells no size has no limit.
fn has_room(total: u64, free: u64, bytes: u64) -> bool {
    total == 0 || free >= KEPT_FREE_BYTES.min(total / KEPT_FREE_DIVISOR) + bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn uploads_leave_a_gibibyte_or_a_twentieth_of_the_disk() {
        for (total, free, bytes, expected) in [
            (500 << 30, (1 << 30) + 7, 7, true),
            (500 << 30, (1 << 30) + 7, 8, false),
            (2000, 100, 0, true),
            (2000, 99, 0, false),
            (0, 0, 1, true),
        ] {
            assert_eq!(has_room(total, free, bytes), expected, "{free} of {total}");
        }
    }

    #[test]
    fn one_request_at_a_time_has_an_upload_and_only_an_idle_one_is_stale() {
        let directory = tempfile::tempdir().unwrap();
        let storage = Storage::of(directory.path());
        storage.create().unwrap();
        let held = Upload::begin(&storage).unwrap().append(b"abc").unwrap();
        let id = held.id.clone();
        assert!(matches!(Upload::resume(&storage, id.clone()), Err(Error::UploadBusy)));
        let later = SystemTime::now() + std::time::Duration::from_secs(60);
        assert_eq!(Upload::collect(&storage, later).unwrap(), 0);
        drop(held);
        assert_eq!(Upload::collect(&storage, SystemTime::UNIX_EPOCH).unwrap(), 0);
        assert_eq!(Upload::collect(&storage, later).unwrap(), 3);
        assert!(matches!(Upload::resume(&storage, id), Err(Error::NoUpload)));
    }
}
