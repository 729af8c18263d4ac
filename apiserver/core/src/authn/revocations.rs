//! Revocation lists that are parsed once for each change of their file.
//!
//! [`certs::Revocations`] lags by a second, and keeps the former lists if the file is broken. Here a change counts at
//! the next check of a certificate, and a broken file is an error.

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;

use arc_swap::ArcSwapOption;
use certs::{RevocationFile, Revoked};
use rustls::pki_types::CertificateDer;

pub struct RevocationLists {
    file: RevocationFile,
    last: ArcSwapOption<Reading>,
}

struct Reading {
    version: FileVersion,
    revoked: Revoked,
}

#[derive(Clone, Copy, PartialEq)]
struct FileVersion {
    inode: u64,
    size: u64,
    ctime: i64,
    ctime_nsec: i64,
}

impl FileVersion {
    fn read(path: &Path) -> Option<Self> {
        let file = std::fs::metadata(path).ok()?;
        Some(Self {
            inode: file.ino(),
            size: file.size(),
            ctime: file.ctime(),
            ctime_nsec: file.ctime_nsec(),
        })
    }
}

impl RevocationLists {
    pub fn new(file: RevocationFile) -> Self {
        Self { file, last: ArcSwapOption::empty() }
    }

    pub fn name_any_of(&self, chain: &[CertificateDer<'_>]) -> Result<bool, certs::Error> {
        // The version is taken first, so that the next check sees a change during the read.
        let version = FileVersion::read(self.file.path());
        if let Some(last) = self.last.load_full().filter(|last| Some(last.version) == version) {
            return Ok(last.revoked.names_any_of(chain));
        }
        let revoked = self.file.read()?;
        let is_named = revoked.names_any_of(chain);
        self.last.store(version.map(|version| Arc::new(Reading { version, revoked })));
        Ok(is_named)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_is_parsed_again_only_after_a_change() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("crl.pem");
        let lists = RevocationLists::new(RevocationFile::of_cluster(path.clone()));
        assert!(lists.name_any_of(&[]).is_ok(), "the file is optional");

        let broken = "-----BEGIN X509 CRL-----\nAAAA\n-----END X509 CRL-----\n";
        std::fs::write(&path, broken).unwrap();
        assert!(lists.name_any_of(&[]).is_err());

        let version = FileVersion::read(&path).unwrap();
        lists.last.store(Some(Arc::new(Reading { version, revoked: Revoked::default() })));
        assert!(lists.name_any_of(&[]).is_ok(), "a known version is not parsed");

        std::fs::write(&path, broken.repeat(2)).unwrap();
        assert!(lists.name_any_of(&[]).is_err());
    }
}
