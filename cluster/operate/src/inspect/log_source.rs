//! The places that have the log of a cluster's process: a file, the journal, and the process's memory.

use std::fs::{self, File};
use std::io::{BufRead, BufReader, Read, Seek, SeekFrom};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use anyhow::{Context, ensure};
use local::choice::LocalCluster;
use local::{data_dir, systemd};
use run_process::built_in::recent::Line;
use run_process::endpoint;

const MAX_LINE_BYTES: u64 = 64 * 1024;
/// The end of the journal that is read.
const JOURNAL_LINES: &str = "--lines=100000";
const CURSOR: &str = "-- cursor: ";

/// Each remembers how far it has been read.
pub enum Source {
    File { path: PathBuf, offset: u64 },
    Journal { unit: systemd::Unit, cursor: Option<String> },
    Memory { data_dir: PathBuf, next: usize },
}

impl Source {
    /// The place that keeps the whole log. A process in a terminal has none.
    pub fn lasting(cluster: &LocalCluster) -> Option<Self> {
        let file = Self::File { path: cluster.log.clone(), offset: 0 };
        let journal = |unit| Self::Journal { unit, cursor: None };
        let identity = |path: &Path| fs::metadata(path).ok().map(|file| (file.dev(), file.ino()));
        let Some(pid) = data_dir::holder(&cluster.data_dir) else {
            let unit = crate::install::unit_of(&cluster.data_dir);
            return unit.map(journal).or(cluster.log.is_file().then_some(file));
        };
        // The file may be that of an earlier run.
        let written = identity(Path::new(&format!("/proc/{pid}/fd/2")));
        match written.is_some() && written == identity(&cluster.log) {
            true => Some(file),
            false => systemd::Unit::of_process(pid).map(journal),
        }
    }

    /// `None` unless the process runs and is of a release that has the socket.
    pub fn memory(cluster: &LocalCluster) -> Option<Self> {
        (cluster.is_running() && cluster.data_dir.join(endpoint::SOCKET).exists())
            .then(|| Self::Memory { data_dir: cluster.data_dir.clone(), next: 0 })
    }

    /// Passes on the lines that have come since the last call.
    pub fn read(&mut self, emit: &mut dyn FnMut(Line)) -> anyhow::Result<()> {
        match self {
            Self::File { path, offset } => read_file(path, offset, emit)
                .with_context(|| format!("cannot read {}", path.display())),
            Self::Journal { unit, cursor } => read_journal(unit, cursor, emit)
                .with_context(|| format!("cannot read the journal with `{}`", unit.journal())),
            Self::Memory { data_dir, next } => {
                let excerpt = endpoint::log(data_dir, *next)?;
                *next = excerpt.next;
                excerpt.lines.into_iter().for_each(emit);
                Ok(())
            }
        }
    }
}

/// The next line and its length in bytes. `None` at the end, also within a line that is still being written.
fn next_line(reader: &mut impl BufRead) -> std::io::Result<Option<(Line, u64)>> {
    let mut bytes = Vec::new();
    let length = reader.by_ref().take(MAX_LINE_BYTES).read_until(b'\n', &mut bytes)? as u64;
    let text = String::from_utf8_lossy(&bytes).trim_end().to_owned();
    let is_whole = bytes.ends_with(b"\n") || length == MAX_LINE_BYTES;
    Ok(is_whole.then_some((Line { part: String::new(), text }, length)))
}

fn read_file(path: &Path, offset: &mut u64, emit: &mut dyn FnMut(Line)) -> std::io::Result<()> {
    let mut file = File::open(path)?;
    let end = file.metadata()?.len();
    if end < *offset {
        // It has been emptied or replaced.
        *offset = 0;
    }
    file.seek(SeekFrom::Start(*offset))?;
    let mut reader = BufReader::new(file.take(end - *offset));
    while let Some((line, length)) = next_line(&mut reader)? {
        *offset += length;
        emit(line);
    }
    Ok(())
}

fn read_journal(
    unit: &systemd::Unit,
    cursor: &mut Option<String>,
    emit: &mut dyn FnMut(Line),
) -> anyhow::Result<()> {
    let from =
        cursor.as_ref().map_or(JOURNAL_LINES.to_owned(), |at| format!("--after-cursor={at}"));
    let mut child = Command::new("journalctl")
        .args([
            "--output=cat",
            "--no-pager",
            "--quiet",
            "--show-cursor",
            unit.journal_flag(),
            &unit.name,
            from.as_str(),
        ])
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut reader = BufReader::new(child.stdout.take().context("it has no output")?);
    while let Some((line, _)) = next_line(&mut reader)? {
        match line.text.strip_prefix(CURSOR) {
            Some(at) => *cursor = Some(at.to_owned()),
            None => emit(line),
        }
    }
    let status = child.wait()?;
    ensure!(status.success(), "it ended with {status}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_followed_by_whole_lines_also_when_it_is_emptied() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut source = Source::File { path: file.path().to_owned(), offset: 0 };
        for (content, expected) in [
            ("one\ntw", &["one"][..]),
            ("one\ntwo\n", &["two"]),
            ("one\ntwo\n", &[]),
            ("new\n", &["new"]),
        ] {
            fs::write(file.path(), content).unwrap();
            let mut lines = Vec::new();
            source.read(&mut |line| lines.push(line.text)).unwrap();
            assert_eq!(lines, expected);
        }
    }
}
