//! Downloads of blobs, which go on where an earlier attempt ended.
//!
//! `downloads/<hex>.part` grows with each attempt, whether of this process or of a later one. Its
//! lock keeps two pulls from fetching the same blob: the second waits and finds it complete.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Seek, Write};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use http::header::{CONTENT_RANGE, HeaderMap, HeaderValue, RANGE};
use http::{Response, StatusCode};
use hyper::body::Incoming;
use sha2::{Digest, Sha256};

use super::client::Registry;
use super::retry::{self, Failure, Retry};
use crate::image::config::Descriptor;
use crate::image::digest;
use crate::image::error::Error;
use crate::image::staging::Staging;
use crate::image::store::Store;

/// Pause between two looks at a download of somebody else. That one ends or stalls, and is bounded so.
const LOCK_POLL: Duration = Duration::from_millis(100);

/// Makes a blob present, verified and on disk.
pub(in crate::image) async fn download(
    registry: &Registry<'_>,
    store: &Store,
    staging: &Staging<'_>,
    blob: &Descriptor,
) -> Result<(), Error> {
    let complete = store.download_path(&blob.digest)?;
    while !staging.has(&blob.digest)? {
        let Some(mut part) = Part::open(&complete.with_extension("part"))? else {
            tokio::time::sleep(LOCK_POLL).await;
            continue;
        };
        if staging.has(&blob.digest)? {
            break; // It was completed before the lock was free.
        }
        retry::repeat(async || part.fetch(registry, blob).await).await?;
        part.complete(&complete)?;
    }
    Ok(())
}

/// The beginning of a blob.
struct Part {
    path: PathBuf,
    file: File,
    hash: Sha256,
    length: u64,
}

impl Part {
    /// Opens and locks a partial download. `None` if another pull has it.
    fn open(path: &Path) -> Result<Option<Self>, Error> {
        if let Some(directory) = path.parent() {
            fs::create_dir_all(directory).map_err(Error::io("create", directory))?;
        }
        let mut options = OpenOptions::new();
        let opened = options.read(true).write(true).create(true).truncate(false).open(path);
        let mut file = opened.map_err(Error::io("open", path))?;
        match file.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(Error::io("lock", path)(error)),
        }
        // Whoever had the lock may have moved or removed the file meanwhile.
        let ours = file.metadata().map_err(Error::io("read", path))?;
        if !fs::metadata(path).is_ok_and(|there| there.ino() == ours.ino()) {
            return Ok(None);
        }
        let mut hash = Sha256::new();
        let length = digest::hash_rest(&mut file, &mut hash).map_err(Error::io("read", path))?;
        Ok(Some(Self { path: path.to_owned(), file, hash, length }))
    }

    /// Fetches what is missing and verifies the whole.
    async fn fetch(&mut self, registry: &Registry<'_>, blob: &Descriptor) -> Result<(), Failure> {
        let resumed = self.length;
        if self.length < blob.size || blob.size == 0 {
            let mut headers = HeaderMap::new();
            if self.length > 0 {
                let range = HeaderValue::from_str(&format!("bytes={}-", self.length));
                headers.insert(RANGE, range.expect("digits fit into a header"));
            }
            let response = registry.get(&format!("blobs/{}", blob.digest), &headers).await?;
            if !self.continues(&response) {
                self.restart()?;
            }
            self.receive(registry, response, blob).await?;
        }
        let actual = digest::of_hash(self.hash.clone());
        if actual == blob.digest && self.length == blob.size {
            return Ok(());
        }
        if self.length < blob.size {
            return Err(registry.broken_off(format!("{} of {} bytes", self.length, blob.size)));
        }
        self.restart()?;
        let expected = blob.digest.clone();
        let error = Error::DigestMismatch { expected, actual };
        // What an earlier attempt left may be damaged: one more from the beginning.
        let retry = if resumed > 0 { Retry::After(Some(Duration::ZERO)) } else { Retry::Never };
        Err(Failure { error, retry })
    }

    async fn receive(
        &mut self,
        registry: &Registry<'_>,
        response: Response<Incoming>,
        blob: &Descriptor,
    ) -> Result<(), Failure> {
        if response.status() == StatusCode::RANGE_NOT_SATISFIABLE {
            let error = registry.failed(format!("{} has no such range", blob.digest));
            return Err(Failure { error, retry: Retry::After(Some(Duration::ZERO)) });
        }
        let mut body = response.into_body();
        while let Some(data) = registry.next(&mut body).await? {
            self.length += data.len() as u64;
            if self.length > blob.size {
                self.restart()?;
                let reason = format!("{} has more than its {} bytes", blob.digest, blob.size);
                return Err(registry.failed(reason).into());
            }
            self.file.write_all(&data).map_err(Error::io("write", &self.path))?;
            self.hash.update(&data);
        }
        Ok(())
    }

    /// True if the answer begins where this part ends. Registries without ranges send everything.
    fn continues(&self, response: &Response<Incoming>) -> bool {
        let range = response.headers().get(CONTENT_RANGE).and_then(|range| range.to_str().ok());
        let begins = format!("bytes {}-", self.length);
        response.status() == StatusCode::PARTIAL_CONTENT
            && range.is_some_and(|range| range.starts_with(&begins))
    }

    fn restart(&mut self) -> Result<(), Error> {
        (self.hash, self.length) = (Sha256::new(), 0);
        self.file
            .set_len(0)
            .and_then(|()| self.file.rewind())
            .map_err(Error::io("truncate", &self.path))
    }

    fn complete(self, target: &Path) -> Result<(), Error> {
        self.file
            .sync_all()
            .and_then(|()| fs::rename(&self.path, target))
            .map_err(Error::io("write", target))
    }
}
