//! Conversion of snapshot files between the two formats.

use std::io;
use std::path::{Path, PathBuf};

use super::any::{SnapshotFormat, load_any};
use super::decode::Loaded;
use super::encoding::Encoding;
use super::error::SnapshotError;
use super::output::write_file;
use super::progress::{OnProgress, writing};
use crate::disk::OsDisk;
use crate::values::Values;

/// Errors of a conversion.
#[derive(Debug, thiserror::Error)]
pub enum ConvertError {
    #[error(transparent)]
    Snapshot(#[from] SnapshotError),
    #[error("cannot write {path}: {source}", path = .path.display())]
    Io { path: PathBuf, source: io::Error },
}

/// Reads `from`, of either format, and writes `to` in `format`, whole or not at all. The two formats
/// order the state differently, one by key and one by revision: in between, the keys are held in memory
/// and the values in a temporary file beside `to`.
pub fn convert(
    from: impl AsRef<Path>,
    to: impl AsRef<Path>,
    format: SnapshotFormat,
    check_hash: bool,
    on_progress: OnProgress<'_>,
) -> Result<(), ConvertError> {
    let to = to.as_ref();
    let values = Values::temporary(base::file::parent(to));
    let Loaded { mut meta, state } = load_any(from.as_ref(), check_hash, &values, on_progress)?;
    if meta.version.is_empty() {
        meta.version = crate::ETCD_VERSION.to_owned();
    }
    let write = || {
        let encoding = Encoding::new(format, meta, state)?;
        write_file(&OsDisk, to, &encoding, &mut writing(encoding.size(), on_progress))
    };
    write().map_err(|source| ConvertError::Io { path: to.to_owned(), source })
}
