//! Output of exec probes and hooks, copied from pipes into the files that the runtime reads.
//!
//! A command never holds the files, so they stay within their limit. Processes that it leaves in the
//! background may write on; that output is read and dropped.
//!
//! Rejected: pipes to the node. A pod would hold the node's descriptors, and a restart would end a hook's processes.

use std::fs::File;
use std::io::{self, Read, Write};
use std::os::fd::{AsFd, OwnedFd};

use nix::poll::{PollFd, PollFlags};

use crate::containers::protocol::EXEC_OUTPUT_LIMIT;

/// Most pipes that are kept for background processes: those of 128 commands. Beyond it the oldest is
/// closed.
const LINGERING_LIMIT: usize = 256;
/// Bytes of one read: the default size of a pipe.
const CHUNK_BYTES: u64 = 64 * 1024;

#[derive(Default)]
pub(super) struct Captures(Vec<Capture>);

struct Capture {
    exec: u64,
    /// Non-blocking.
    pipe: File,
    /// `None` once the command has exited.
    file: Option<File>,
    /// Bytes that the file still takes.
    room: usize,
}

impl Captures {
    pub(super) fn add(&mut self, exec: u64, pipe: OwnedFd, file: File) {
        self.0.push(Capture { exec, pipe: pipe.into(), file: Some(file), room: EXEC_OUTPUT_LIMIT });
    }

    pub(super) fn interests(&self) -> impl Iterator<Item = PollFd<'_>> {
        self.0.iter().map(|capture| PollFd::new(capture.pipe.as_fd(), PollFlags::POLLIN))
    }

    /// Reads from a pipe that is ready. Its end shifts the indices after it.
    pub(super) fn pump(&mut self, at: usize) {
        if self.0.get_mut(at).is_some_and(|capture| !capture.copy(CHUNK_BYTES)) {
            self.0.remove(at);
        }
    }

    /// Completes the files of a command that has exited.
    pub(super) fn finish(&mut self, exec: u64) {
        for capture in self.0.iter_mut().filter(|capture| capture.exec == exec) {
            // No more than is there now: a background process may never stop.
            capture.copy(rustix::io::ioctl_fionread(&capture.pipe).unwrap_or(0));
            capture.file = None;
        }
        let lingering = self.0.iter().filter(|capture| capture.file.is_none()).count();
        let mut excess = lingering.saturating_sub(LINGERING_LIMIT);
        self.0.retain(|capture| {
            let closes = excess > 0 && capture.file.is_none();
            excess -= usize::from(closes);
            !closes
        });
    }
}

impl Capture {
    /// Copies up to `most` bytes. False at the end of the pipe.
    fn copy(&mut self, most: u64) -> bool {
        let mut bytes = vec![];
        let read = (&self.pipe).take(most).read_to_end(&mut bytes);
        let kept = &bytes[..bytes.len().min(self.room)];
        self.room -= kept.len();
        if let Some(Err(error)) = self.file.as_mut().map(|file| file.write_all(kept)) {
            eprintln!("shim: output of a command is cut: {error}");
            self.room = 0;
        }
        match read {
            Ok(count) => count as u64 == most,
            Err(error) => error.kind() == io::ErrorKind::WouldBlock,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn capture(captures: &mut Captures, exec: u64, file: &File) -> io::PipeWriter {
        let (reader, writer) = io::pipe().unwrap();
        rustix::io::ioctl_fionbio(&reader, true).unwrap();
        captures.add(exec, reader.into(), file.try_clone().unwrap());
        writer
    }

    #[test]
    fn output_ends_at_the_limit_and_at_the_commands_exit() {
        let mut captures = Captures::default();
        let (long, short) = (tempfile::tempfile().unwrap(), tempfile::tempfile().unwrap());
        let mut writer = capture(&mut captures, 1, &long);
        for _ in 0..EXEC_OUTPUT_LIMIT / 4096 + 10 {
            writer.write_all(&[0; 4096]).unwrap();
            captures.pump(0);
        }
        assert_eq!(long.metadata().unwrap().len(), EXEC_OUTPUT_LIMIT as u64);

        let mut background = capture(&mut captures, 2, &short);
        background.write_all(b"early").unwrap();
        captures.finish(2);
        background.write_all(b"late").unwrap();
        captures.pump(1);
        assert_eq!(short.metadata().unwrap().len(), 5);
        assert_eq!(captures.0.len(), 2, "the background process may write on");
    }

    #[test]
    fn only_so_many_pipes_are_kept_for_background_processes() {
        let (mut captures, file) = (Captures::default(), tempfile::tempfile().unwrap());
        capture(&mut captures, 0, &file);
        for exec in 1..=LINGERING_LIMIT as u64 + 1 {
            capture(&mut captures, exec, &file);
            captures.finish(exec);
        }
        let kept: Vec<u64> = captures.0.iter().map(|capture| capture.exec).collect();
        assert_eq!((kept.len(), &kept[..2]), (LINGERING_LIMIT + 1, &[0, 2][..]));
    }
}
