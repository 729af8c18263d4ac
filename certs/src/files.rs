//! Reading and atomic writing of PEM files. Keys have mode 0600 from their first byte.

use std::fs;
use std::path::{Path, PathBuf};

use base::file::{self, Survives};

use crate::error::Error;

/// A certificate and its private key, both PEM.
#[derive(Clone)]
pub struct Pair {
    pub certificate: String,
    pub key: String,
}

impl Pair {
    /// True if both can be read and belong together.
    pub(crate) fn fits(&self) -> bool {
        let (Ok(chain), Ok(key)) = (crate::tls::chain(self), crate::tls::key(self)) else {
            return false;
        };
        let provider = rustls::crypto::aws_lc_rs::default_provider();
        !chain.is_empty() && crate::handshake::certified_key(chain, key, &provider).is_ok()
    }
}

impl std::fmt::Debug for Pair {
    /// The key is never printed.
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        formatter
            .debug_struct("Pair")
            .field("certificate", &self.certificate)
            .finish_non_exhaustive()
    }
}

/// Paths of the pair called `name` under a PKI directory.
pub(crate) fn pair_paths(directory: &Path, name: &str) -> (PathBuf, PathBuf) {
    (directory.join(format!("{name}.crt")), directory.join(format!("{name}.key")))
}

/// Reads a text file; `None` if there is none.
pub(crate) fn read_optional(path: &Path) -> Result<Option<String>, Error> {
    match base::textfile::read(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.is_not_found() => Ok(None),
        Err(error) => Err(error.into()),
    }
}

/// As [`read_optional`], for files that need not be text.
pub(crate) fn read_optional_bytes(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    file::optional(fs::read(path)).map_err(|source| Error::Read { path: path.to_owned(), source })
}

/// Writes a pair. The key goes first, so that no certificate is ever without its key.
pub(crate) fn write_pair(directory: &Path, name: &str, pair: &Pair) -> Result<(), Error> {
    let (certificate, key) = pair_paths(directory, name);
    write_private(&key, pair.key.as_bytes())?;
    write_public(&certificate, pair.certificate.as_bytes())
}

/// Replaces `path` atomically with a file of mode 0600, synced to disk.
pub fn write_private(path: &Path, contents: &[u8]) -> Result<(), Error> {
    replace(path, contents, file::PRIVATE)
}

/// Replaces `path` atomically with a file of mode 0644, synced to disk.
pub fn write_public(path: &Path, contents: &[u8]) -> Result<(), Error> {
    replace(path, contents, file::PUBLIC)
}

/// Renames `from` to `to`, which replaces it atomically, and syncs the directory.
pub(crate) fn move_into_place(from: &Path, to: &Path) -> Result<(), Error> {
    change(to, || file::rename(from, to, Survives::PowerLoss))
}

/// Removes a file, which need not be there.
pub(crate) fn remove(path: &Path) -> Result<(), Error> {
    change(path, || file::remove(path, Survives::PowerLoss))
}

fn replace(path: &Path, contents: &[u8], mode: u32) -> Result<(), Error> {
    change(path, || {
        fs::create_dir_all(file::parent(path))?;
        file::replace(path, contents, mode, Survives::PowerLoss)
    })
}

/// Every change of a file passes here, so that tests can crash before any of them.
fn change(path: &Path, act: impl FnOnce() -> std::io::Result<()>) -> Result<(), Error> {
    let failed = |source| Error::Write { path: path.to_owned(), source };
    #[cfg(test)]
    crash::point().map_err(failed)?;
    act().map_err(failed)
}

/// Simulated crashes for tests: file changes of a thread fail from a given one on.
#[cfg(test)]
pub(crate) mod crash {
    use std::cell::Cell;
    use std::io;

    thread_local!(static LEFT: Cell<usize> = const { Cell::new(usize::MAX) });

    /// From now on this thread changes `changes` files and no more.
    pub fn after(changes: usize) {
        LEFT.set(changes);
    }

    pub(super) fn point() -> io::Result<()> {
        match LEFT.get() {
            0 => Err(io::Error::other("crashed")),
            usize::MAX => Ok(()),
            left => {
                LEFT.set(left - 1);
                Ok(())
            }
        }
    }
}
