//! Layers: tar archives, compressed or not, that are unpacked one over the other.

mod decompress;
mod entry;
mod overlay;
mod pax;
mod writer;

pub(super) use decompress::decompress;
pub(super) use entry::relative;
pub(super) use overlay::with_merged;

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use sha2::{Digest, Sha256};

use super::digest;
use super::error::Error;
use pax::Recorder;
use writer::Writer;

/// Unpacks a layer into `target`, which holds the layers below already, and returns its diffID.
///
/// Owners and devices need privilege: without it they are left out, which suits tests alone.
pub fn unpack(blob: File, target: &Path) -> Result<String, Error> {
    let invalid =
        |reason: String| Error::InvalidLayer { layer: target.display().to_string(), reason };
    let recorder = Recorder::default();
    let mut tar = tar::Archive::new(recorder.record(Hashing::new(open(blob).map_err(&invalid)?)));
    let mut writer = Writer::open(target).map_err(Error::io("open", target))?;
    let entries = tar.entries().map_err(|error| invalid(error.to_string()))?;
    for entry in entries {
        let mut entry = entry.map_err(|error| invalid(format!("cannot be read: {error}")))?;
        let xattrs = recorder.xattrs(entry.raw_header_position()).map_err(&invalid)?;
        if let Some(parsed) = entry::parse(&mut entry, xattrs).map_err(&invalid)? {
            let path = parsed.path.clone();
            writer
                .write(parsed, &mut entry)
                .map_err(|error| invalid(format!("{path:?}: {error}")))?;
        }
        io::copy(&mut entry, &mut io::sink()).map_err(|error| invalid(error.to_string()))?;
        recorder.resume();
    }
    writer.finish();
    let rest = tar.into_inner().into_inner();
    rest.digest().map_err(|error| invalid(error.to_string()))
}

/// Reads a layer for its diffID alone.
pub(super) fn diff_id(blob: File) -> Result<String, Error> {
    let invalid = |reason: String| Error::InvalidLayer { layer: "archive".to_owned(), reason };
    let layer = Hashing::new(open(blob).map_err(&invalid)?);
    layer.digest().map_err(|error| invalid(error.to_string()))
}

fn open(blob: File) -> Result<Box<dyn Read>, String> {
    decompress(blob).map_err(|error| format!("cannot be read: {error}"))
}

/// Computes the digest of what is read through it.
struct Hashing<R> {
    inner: R,
    hash: Sha256,
}

impl<R: Read> Hashing<R> {
    fn new(inner: R) -> Self {
        Self { inner, hash: Sha256::new() }
    }

    /// Reads to the end, since archives have padding behind their last entry.
    fn digest(mut self) -> io::Result<String> {
        io::copy(&mut self, &mut io::sink())?;
        Ok(digest::of_hash(self.hash))
    }
}

impl<R: Read> Read for Hashing<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.inner.read(buffer)?;
        self.hash.update(&buffer[..read]);
        Ok(read)
    }
}
