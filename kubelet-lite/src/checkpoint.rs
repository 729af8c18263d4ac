//! Small JSON files with what the kubelet must know after a restart.

use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::{fs, io};

use base::file::{self, Survives};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::task::JoinError;

/// A failed operation on a file.
#[derive(Debug, thiserror::Error)]
#[error("{}: {cause}", path.display())]
pub struct Error {
    path: PathBuf,
    cause: io::Error,
}

/// For callers that only pass it on to an event.
impl From<Error> for String {
    fn from(error: Error) -> Self {
        error.to_string()
    }
}

/// `None` if there is no such file, or if it is torn. What such a file recorded has ended with the
/// power and is set up again. Other damage is an error. Blocking.
pub fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Error> {
    let Some(bytes) = file::optional(fs::read(path)).map_err(failed(path))? else {
        return Ok(None);
    };
    match serde_json::from_slice(&bytes) {
        Ok(value) => Ok(value),
        Err(error) if error.is_eof() || bytes.contains(&0) => {
            tracing::warn!(path = %path.display(), %error, "a torn record counts as missing");
            Ok(None)
        }
        Err(error) => Err(failed(path)(error.into())),
    }
}

/// Replaces the file atomically and durably.
pub async fn write(path: PathBuf, value: &impl Serialize) -> Result<(), Error> {
    let bytes = serde_json::to_vec(value).map_err(|error| failed(&path)(error.into()))?;
    blocking(move || {
        let directory = file::parent(&path);
        let is_new = !path.exists();
        fs::create_dir_all(directory)
            .and_then(|()| file::replace(&path, &bytes, file::PRIVATE, Survives::PowerLoss))
            .and_then(|()| if is_new { sync_above(directory) } else { Ok(()) })
            .map_err(failed(&path))
    })
    .await
}

/// Syncs the directories that lead to a record: they may be as new as it is, whoever made them.
fn sync_above(directory: &Path) -> io::Result<()> {
    let device = directory.metadata()?.dev();
    let is_same_disk = |above: &&Path| above.metadata().is_ok_and(|above| above.dev() == device);
    for above in directory.ancestors().skip(1).take_while(is_same_disk) {
        match file::sync_directory(above) {
            // One that the kubelet may not read is none of its own.
            Err(error) if error.kind() == ErrorKind::PermissionDenied => break,
            other => other?,
        }
    }
    Ok(())
}

/// The entries of a directory; none if the path is missing or a plain file. Blocking.
pub fn entries(directory: &Path) -> Result<Vec<PathBuf>, Error> {
    match file::list(directory) {
        Ok(names) => Ok(names.iter().map(|name| directory.join(name)).collect()),
        Err(error) if error.kind() == ErrorKind::NotADirectory => Ok(Vec::new()),
        Err(error) => Err(failed(directory)(error)),
    }
}

/// Runs file operations off the runtime's threads. A panic is the caller's.
pub async fn blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> T {
    match base::task::spawn_blocking(work).await.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        Err(Err(_)) => std::future::pending().await, // The process is ending.
    }
}

pub fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |cause| Error { path: path.to_owned(), cause }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_torn_record_is_missing_and_a_foreign_one_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pod/volume/record.json");
        write(path.clone(), &[1, 2]).await.unwrap();
        assert_eq!(read::<Vec<u8>>(&path).unwrap(), Some(vec![1, 2]));
        for torn in ["", "[1,", "[1\0\0\0"] {
            fs::write(&path, torn).unwrap();
            assert_eq!(read::<Vec<u8>>(&path).unwrap(), None, "{torn:?}");
        }
        fs::write(&path, "{}").unwrap();
        assert!(read::<Vec<u8>>(&path).is_err());
    }
}
