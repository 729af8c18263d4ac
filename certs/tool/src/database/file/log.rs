//! The database file: locking, reading new lines, appending and compaction.

use std::fs::{File, OpenOptions};
use std::io::{self, Read, Seek, SeekFrom, Write};
use std::os::unix::fs::{MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

use base::file::Survives;

use super::entry::Entry;
use super::index::Index;
use crate::database::DatabaseError;

const FILE_NAME: &str = "certificates.jsonl";

/// Maximum number of times that one operation reopens a replaced file. Each is a compaction by another
/// process, which is rare.
const MAX_REOPENINGS: usize = 16;

pub struct Log {
    path: PathBuf,
    file: File,
    /// End of the last line that is in `index`.
    position: u64,
    index: Index,
}

impl Log {
    pub fn open(path: &Path) -> Result<Self, DatabaseError> {
        let path = if path.is_dir() { path.join(FILE_NAME) } else { path.to_owned() };
        let file = open_file(&path)?;
        sync_directory(&path)?;
        let mut log = Self { path, file, position: 0, index: Index::default() };
        log.locked(|_| Ok(()))?;
        Ok(log)
    }

    pub fn index(&self) -> &Index {
        &self.index
    }

    /// Discards the index, so that the whole file is read again.
    pub fn forget(&mut self) {
        (self.position, self.index) = (0, Index::default());
    }

    /// Locks the file, reads new lines and runs `work`.
    pub fn locked<T>(
        &mut self,
        work: impl FnOnce(&mut Self) -> Result<T, DatabaseError>,
    ) -> Result<T, DatabaseError> {
        self.lock()?;
        let done = self.catch_up().and_then(|()| work(self));
        // Unlocking a regular file does not fail, and closing it unlocks it too.
        let _ = self.file.unlock();
        done
    }

    /// Appends an entry and syncs. Requires the lock.
    pub fn append(&mut self, entry: Entry) -> Result<(), DatabaseError> {
        let line = entry.line();
        let written = self
            .file
            .seek(SeekFrom::Start(self.position))
            .and_then(|_| self.file.write_all(&line))
            .and_then(|()| self.file.sync_data());
        if let Err(source) = written {
            // Remove a partial line.
            let _ = self.file.set_len(self.position);
            return Err(self.failed("write", source));
        }
        self.position += line.len() as u64;
        self.index.apply(entry);
        if self.index.is_mostly_garbage() {
            self.compact()?;
        }
        Ok(())
    }

    fn lock(&mut self) -> Result<(), DatabaseError> {
        for _ in 0..MAX_REOPENINGS {
            self.file.lock().map_err(|source| self.failed("lock", source))?;
            if self.is_current()? {
                return Ok(());
            }
            // Another process compacted or removed the file.
            self.file = open_file(&self.path)?;
            self.forget();
        }
        Err(DatabaseError::Unsettled { path: self.path.clone() })
    }

    fn is_current(&self) -> Result<bool, DatabaseError> {
        let held = self.file.metadata().map_err(|source| self.failed("read", source))?;
        match std::fs::metadata(&self.path) {
            Ok(named) => Ok((named.dev(), named.ino()) == (held.dev(), held.ino())),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(source) => Err(self.failed("read", source)),
        }
    }

    /// Reads lines that were appended since the last call, and truncates an incomplete last line.
    fn catch_up(&mut self) -> Result<(), DatabaseError> {
        let length = self.file.metadata().map_err(|source| self.failed("read", source))?.len();
        if length < self.position {
            // The file was overwritten, for example by a restore.
            self.forget();
        }
        if length == self.position {
            return Ok(());
        }
        let mut tail = Vec::new();
        self.file
            .seek(SeekFrom::Start(self.position))
            .and_then(|_| self.file.read_to_end(&mut tail))
            .map_err(|source| self.failed("read", source))?;
        let mut lines = tail.split_inclusive(|byte| *byte == b'\n').peekable();
        while let Some(line) = lines.next() {
            match serde_json::from_slice(line) {
                Ok(entry) if line.ends_with(b"\n") => {
                    self.index.apply(entry);
                    self.position += line.len() as u64;
                }
                // An incomplete last line was never acknowledged.
                _ if lines.peek().is_none() => return self.truncate_incomplete(line.len()),
                Ok(_) => unreachable!("only the last line can lack its end"),
                Err(error) => {
                    let (path, line) = (self.path.clone(), self.index.lines + 1);
                    self.forget();
                    return Err(DatabaseError::Damaged { path, line, reason: error.to_string() });
                }
            }
        }
        Ok(())
    }

    fn truncate_incomplete(&mut self, bytes: usize) -> Result<(), DatabaseError> {
        crate::log::warning!(
            "{}: removed an incomplete last entry of {bytes} bytes, which was never acknowledged",
            self.path.display()
        );
        self.file
            .set_len(self.position)
            .and_then(|()| self.file.sync_all())
            .map_err(|source| self.failed("repair", source))
    }

    /// Writes the current records to a new file, which replaces this one. Requires the lock, and locks
    /// the new file before it is visible to others.
    fn compact(&mut self) -> Result<(), DatabaseError> {
        let mut name = self.path.clone().into_os_string();
        name.push(".new");
        let temporary = PathBuf::from(name);
        let anew = self.write_to(&temporary);
        let (file, index) = anew.map_err(|source| self.failed("write anew", source))?;
        base::file::rename(&temporary, &self.path, Survives::PowerLoss)
            .map_err(|source| self.failed("write anew", source))?;
        self.position = file.metadata().map_err(|source| self.failed("read", source))?.len();
        (self.file, self.index) = (file, index);
        Ok(())
    }

    fn write_to(&self, temporary: &Path) -> io::Result<(File, Index)> {
        let file = options().truncate(true).open(temporary)?;
        file.lock()?;
        let mut writer = io::BufWriter::new(file);
        let mut index = Index::default();
        for entry in self.index.entries() {
            writer.write_all(&entry.line())?;
            index.apply(entry);
        }
        let file = writer.into_inner().map_err(io::IntoInnerError::into_error)?;
        file.sync_all()?;
        Ok((file, index))
    }

    fn failed(&self, act: &'static str, source: io::Error) -> DatabaseError {
        DatabaseError::File { act, path: self.path.clone(), source }
    }
}

fn options() -> OpenOptions {
    let mut options = OpenOptions::new();
    options.read(true).write(true).create(true).mode(0o600);
    options
}

fn open_file(path: &Path) -> Result<File, DatabaseError> {
    let failed = |source| DatabaseError::File { act: "open", path: path.to_owned(), source };
    options().truncate(false).open(path).map_err(failed)
}

/// Syncs the directory, so that a new file's name survives a crash.
fn sync_directory(path: &Path) -> Result<(), DatabaseError> {
    let directory = base::file::parent(path);
    let synced = base::file::sync_directory(directory);
    synced.map_err(|source| DatabaseError::File { act: "sync", path: directory.into(), source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::database::ResponseRecord;
    use crate::database::suite_test::{certificate, key};
    use time::OffsetDateTime;

    fn open(path: &Path) -> Log {
        Log::open(path).expect("a log opens")
    }

    #[test]
    fn an_incomplete_last_line_is_truncated() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("db");
        let first = Entry::Certificate(certificate("1"));
        open(&path).locked(|log| log.append(first.clone())).expect("appended");
        let whole = std::fs::read(&path).expect("read");
        let second = Entry::Certificate(certificate("2")).line();
        for cut in 0..second.len() {
            std::fs::write(&path, [&whole, &second[..cut]].concat()).expect("written");
            assert_eq!(open(&path).index().certificates.len(), 1, "cut at {cut}");
            assert_eq!(std::fs::read(&path).expect("read"), whole, "cut at {cut}");
        }
    }

    #[test]
    fn damage_in_the_middle_is_reported_with_its_line() {
        let directory = tempfile::tempdir().expect("a directory");
        let path = directory.path().join("db");
        let line = |serial| Entry::Certificate(certificate(serial)).line();
        let broken = [line("1"), b"{\"certificate\":0}\n".to_vec(), line("3")].concat();
        std::fs::write(&path, broken).expect("written");
        let refused = Log::open(&path).err().expect("damage is no database").to_string();
        assert!(refused.contains("line 2"), "{refused}");
    }

    #[test]
    fn two_processes_see_what_the_other_wrote_also_over_rewrites() {
        let directory = tempfile::tempdir().expect("a directory");
        let (mut one, mut other) = (open(directory.path()), open(directory.path()));
        let response = |number: u32| {
            Entry::Response(ResponseRecord {
                key: key("1"),
                body: number.to_be_bytes().to_vec(),
                expiry: OffsetDateTime::UNIX_EPOCH,
            })
        };
        for number in 0..1200u32 {
            let log = if number % 2 == 0 { &mut one } else { &mut other };
            log.locked(|log| {
                if number > 0 {
                    let before = log.index().responses.values().next().expect("written before");
                    assert_eq!(before.body, (number - 1).to_be_bytes());
                }
                log.append(response(number))
            })
            .expect("appended");
        }
        let size = std::fs::metadata(directory.path().join(FILE_NAME)).expect("there").len();
        assert!(size < 1100 * response(0).line().len() as u64, "{size} bytes are left");
    }
}
