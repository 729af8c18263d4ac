//! Small JSON files with what the kubelet must know after a restart.

use std::io::ErrorKind;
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

/// `None` if there is no such file. Blocking.
pub fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>, Error> {
    let Some(bytes) = file::optional(fs::read(path)).map_err(failed(path))? else {
        return Ok(None);
    };
    serde_json::from_slice(&bytes).map_err(|error| failed(path)(error.into()))
}

/// Replaces the file atomically and durably.
pub async fn write(path: PathBuf, value: &impl Serialize) -> Result<(), Error> {
    let bytes = serde_json::to_vec(value).map_err(|error| failed(&path)(error.into()))?;
    blocking(move || {
        fs::create_dir_all(file::parent(&path))
            .and_then(|()| file::replace(&path, &bytes, file::PRIVATE, Survives::PowerLoss))
            .map_err(failed(&path))
    })
    .await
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
    // Boxed, so that tokio's task code exists once per result type.
    let work: Box<dyn FnOnce() -> T + Send> = Box::new(work);
    match tokio::task::spawn_blocking(work).await.map_err(JoinError::try_into_panic) {
        Ok(result) => result,
        Err(Ok(panic)) => std::panic::resume_unwind(panic),
        Err(Err(_)) => std::future::pending().await, // The process is ending.
    }
}

pub fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |cause| Error { path: path.to_owned(), cause }
}
