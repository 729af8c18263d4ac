//! A container's log file, rotated by its writer: the limit holds without a kubelet, and without polling.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use runtime_contract::host::rotation::{LogLimits, shift};

#[derive(Debug)]
pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    size: u64,
    limits: LogLimits,
}

impl LogFile {
    pub(super) fn open(path: &Path, limits: LogLimits) -> io::Result<Self> {
        fs::create_dir_all(base::file::parent(path))?;
        let file = File::options().create(true).append(true).mode(0o640).open(path)?;
        Ok(Self { path: path.to_owned(), size: file.metadata()?.len(), file, limits })
    }

    /// Appends whole lines.
    pub(super) fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        // Lines that are longer than the limit get a file of their own, and no file is left empty.
        let is_full = self.size + lines.len() as u64 > self.limits.file_bytes;
        if is_full && self.size > 0 && !lines.is_empty() {
            self.rotate()?;
        }
        self.file.write_all(lines)?;
        self.size += lines.len() as u64;
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        shift(&self.path, self.limits.files)?;
        *self = Self::open(&self.path, self.limits)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime_contract::host::rotation::generations;

    #[test]
    fn the_oldest_file_is_dropped() {
        for (file_bytes, files, expected) in [
            (1, 5, "i h g f e"),
            (0, 2, "i h"),
            (2, 3, "i gh ef"),
            (1, 8, "i h g f e d c b"),
            (4, 8, "i efgh abcd"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            let path = directory.path().join("0.log");
            let mut log = LogFile::open(&path, LogLimits { file_bytes, files }).unwrap();
            for line in b"abcdefghi" {
                log.append(&[*line]).unwrap();
            }
            log.append(&[]).unwrap();
            let kept: Vec<String> =
                generations(&path).iter().flat_map(fs::read_to_string).collect();
            assert_eq!(kept.join(" "), expected);
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), kept.len());
        }
    }
}
