//! The audit log. As in upstream's default mode the request itself writes its event, so none is dropped.

use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use base::order::Order;
use jiff::Timestamp;
use jiff::civil::DateTime;

/// The time in the name of a rotated file, as upstream: `audit-2026-01-01T00-00-00.000.log`.
const TIME: &str = "%Y-%m-%dT%H-%M-%S%.3f";

/// Limits of the log and its rotated files. Zero is no limit.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rotation {
    pub max_bytes: u64,
    pub max_backups: usize,
    pub max_age: Duration,
}

pub struct LogFile(Mutex<Writer>);

struct Writer {
    path: PathBuf,
    rotation: Rotation,
    /// `None` for standard output.
    file: Option<File>,
    /// A failure is logged once, not for each event.
    is_failing: bool,
}

fn open(path: &Path) -> io::Result<File> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    File::options().append(true).create(true).mode(0o600).open(path)
}

impl LogFile {
    /// `-` is standard output.
    pub fn open(path: &Path, rotation: Rotation) -> io::Result<Self> {
        let file = if path == Path::new("-") { None } else { Some(open(path)?) };
        let path = std::path::absolute(path)?;
        Ok(Self(Mutex::new(Writer { path, rotation, file, is_failing: false })))
    }

    pub(super) fn append(&self, line: &str) {
        let mut writer = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let written = writer.append(line, Timestamp::now());
        if let (Err(error), false) = (&written, writer.is_failing) {
            tracing::error!(path = %writer.path.display(), %error, "cannot write or rotate the audit log");
        }
        writer.is_failing = written.is_err();
    }
}

impl Writer {
    fn append(&mut self, line: &str, now: Timestamp) -> io::Result<()> {
        let Some(file) = &mut self.file else { return io::stdout().write_all(line.as_bytes()) };
        file.write_all(line.as_bytes())?;
        if self.rotation.max_bytes == 0 || file.metadata()?.len() < self.rotation.max_bytes {
            return Ok(());
        }
        let (start, end) = self.backup_name();
        let backup = self.path.with_file_name(format!("{start}{}{end}", now.strftime(TIME)));
        if backup.exists() {
            return Ok(());
        }
        // Opened again even if somebody has moved the file away.
        let renamed = fs::rename(&self.path, backup);
        self.file = Some(open(&self.path)?);
        renamed.and_then(|()| self.prune())
    }

    /// The parts before and after the time.
    fn backup_name(&self) -> (String, String) {
        let end = self.path.extension().map(|extension| format!(".{}", extension.display()));
        (
            format!("{}-", self.path.file_stem().unwrap_or_default().display()),
            end.unwrap_or_default(),
        )
    }

    fn prune(&self) -> io::Result<()> {
        let (start, end) = self.backup_name();
        let dated = |entry: fs::DirEntry| {
            let name = entry.file_name().into_string().ok()?;
            let time = name.strip_prefix(&start)?.strip_suffix(&end)?;
            Some((DateTime::strptime(TIME, time).ok()?, entry.path()))
        };
        let entries = fs::read_dir(self.path.parent().unwrap_or(&self.path))?;
        let mut backups: Vec<_> = entries.flatten().filter_map(dated).collect();
        backups.order();
        let Some((newest, _)) = backups.last() else { return Ok(()) };
        let Rotation { max_backups, max_age, .. } = self.rotation;
        for (newer, (time, path)) in backups.iter().rev().enumerate() {
            let age = newest.duration_since(*time).unsigned_abs();
            if max_backups != 0 && newer >= max_backups || !max_age.is_zero() && age > max_age {
                fs::remove_file(path)?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_logs_are_rotated_and_old_ones_removed() {
        for (max_backups, seconds, kept) in [(0, 0, 3), (2, 0, 2), (0, 1, 1)] {
            let directory = tempfile::tempdir().unwrap();
            let path = |name: &str| directory.path().join(name);
            fs::write(path("audit-mine.log"), "").unwrap();
            let rotation =
                Rotation { max_bytes: 4, max_backups, max_age: Duration::from_secs(seconds) };
            let mut writer =
                LogFile::open(&path("audit.log"), rotation).unwrap().0.into_inner().unwrap();
            for second in 1..=7 {
                writer
                    .append(&format!("{second}\n"), Timestamp::from_second(second).unwrap())
                    .unwrap();
            }
            assert_eq!(fs::read(path("audit.log")).unwrap(), b"7\n");
            assert_eq!(fs::read(path("audit-1970-01-01T00-00-06.000.log")).unwrap(), b"5\n6\n");
            assert_eq!(fs::read_dir(directory.path()).unwrap().count(), kept + 2);
        }
    }
}
