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
    pub(super) fn append(&mut self, mut lines: &[u8]) -> io::Result<()> {
        while !lines.is_empty() {
            let room =
                self.limits.file_bytes.saturating_sub(self.size).try_into().unwrap_or(usize::MAX);
            let is_end = |byte: &u8| *byte == b'\n';
            let fitting = match lines.get(..room) {
                Some(part) if room < lines.len() => part.iter().rposition(is_end).map(|at| at + 1),
                Some(_) | None => Some(lines.len()),
            };
            let length = match fitting {
                Some(length) => length,
                // A line that is longer than the limit gets a file of its own, and no file is left empty.
                None if self.size == 0 => {
                    lines.iter().position(is_end).map_or(lines.len(), |at| at + 1)
                }
                None => {
                    self.rotate()?;
                    continue;
                }
            };
            self.file.write_all(&lines[..length])?;
            self.size += length as u64;
            lines = &lines[length..];
        }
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

    #[test]
    fn a_burst_is_divided_between_lines() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("0.log");
        let mut log = LogFile::open(&path, LogLimits { file_bytes: 5, files: 9 }).unwrap();
        log.append(b"a\nb\nc\nlonger\nd\n").unwrap();
        let kept: Vec<String> = generations(&path).iter().flat_map(fs::read_to_string).collect();
        assert_eq!(kept, ["d\n", "longer\n", "c\n", "a\nb\n"]);
    }
}
