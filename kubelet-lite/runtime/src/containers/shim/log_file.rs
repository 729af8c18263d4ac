//! A container's log file, rotated by its writer: the limit holds without a kubelet, and without polling.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use runtime_contract::host::rotation::{MAX_FILE_BYTES, shift};

#[derive(Debug)]
pub(super) struct LogFile {
    path: PathBuf,
    file: File,
    size: u64,
}

impl LogFile {
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        fs::create_dir_all(base::file::parent(path))?;
        let file = File::options().create(true).append(true).mode(0o640).open(path)?;
        Ok(Self { path: path.to_owned(), size: file.metadata()?.len(), file })
    }

    /// Appends whole lines.
    pub(super) fn append(&mut self, lines: &[u8]) -> io::Result<()> {
        if self.size + lines.len() as u64 > MAX_FILE_BYTES {
            self.rotate()?;
        }
        self.file.write_all(lines)?;
        self.size += lines.len() as u64;
        Ok(())
    }

    fn rotate(&mut self) -> io::Result<()> {
        shift(&self.path)?;
        *self = Self::open(&self.path)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use runtime_contract::host::rotation::generations;

    #[test]
    fn the_oldest_file_is_dropped() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("0.log");
        let mut log = LogFile::open(&path).unwrap();
        for line in b"abcdefg" {
            log.append(&[*line]).unwrap();
            log.size = MAX_FILE_BYTES;
        }
        let kept: Vec<u8> =
            generations(&path).iter().flat_map(|path| fs::read(path).unwrap()).collect();
        assert_eq!(kept, b"gfedc");
        assert_eq!(fs::read_dir(directory.path()).unwrap().count(), kept.len());
    }
}
