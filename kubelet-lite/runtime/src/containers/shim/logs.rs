//! Container logs in CRI format: `<time> <stream> <F|P> <text>`.

use std::cell::RefCell;
use std::fs::File;
use std::io::{self, Read};
use std::os::fd::{AsFd, OwnedFd};
use std::rc::Rc;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

use super::followers::Followers;
use super::log_file::LogFile;

/// Longest line, in bytes; longer ones are split, as in containerd.
const LINE_LIMIT: usize = 16 * 1024;
/// Bytes per read. A container that writes faster blocks on its pipe.
const READ_SIZE: usize = 32 * 1024;

/// Splits what a container writes into log lines.
#[derive(Debug)]
pub(super) struct Framer {
    stream: &'static str,
    pending: Vec<u8>,
}

impl Framer {
    pub(super) fn new(stream: &'static str) -> Self {
        Self { stream, pending: vec![] }
    }

    /// Appends the log lines that `bytes` completes to `out`.
    pub(super) fn push(&mut self, bytes: &[u8], time: &str, out: &mut Vec<u8>) {
        for piece in bytes.split_inclusive(|byte| *byte == b'\n') {
            let (text, ends) = match piece.split_last() {
                Some((b'\n', text)) => (text, true),
                _ => (piece, false),
            };
            self.pending.extend_from_slice(text);
            while self.pending.len() > LINE_LIMIT {
                let rest = self.pending.split_off(LINE_LIMIT);
                self.line(time, b'P', out);
                self.pending = rest;
            }
            if ends {
                self.line(time, b'F', out);
            }
        }
    }

    /// Writes the rest without a newline as a partial line.
    pub(super) fn finish(&mut self, time: &str, out: &mut Vec<u8>) {
        if !self.pending.is_empty() {
            self.line(time, b'P', out);
        }
    }

    fn line(&mut self, time: &str, tag: u8, out: &mut Vec<u8>) {
        out.extend_from_slice(time.as_bytes());
        out.push(b' ');
        out.extend_from_slice(self.stream.as_bytes());
        out.extend_from_slice(&[b' ', tag, b' ']);
        out.append(&mut self.pending);
        out.push(b'\n');
    }
}

/// One of a container's output streams, copied to the log file and to attached clients.
#[derive(Debug)]
pub(super) struct Stream {
    pipe: File,
    framer: Framer,
    log: Rc<RefCell<LogFile>>,
    pub(super) followers: Followers,
}

/// Result of a read: whether more output may follow.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Drained {
    ForNow,
    AtEnd,
}

impl Stream {
    /// `pipe` does not block.
    pub(super) fn new(pipe: OwnedFd, stream: &'static str, log: Rc<RefCell<LogFile>>) -> Self {
        Self {
            pipe: pipe.into(),
            framer: Framer::new(stream),
            log,
            followers: Followers::default(),
        }
    }

    pub(super) fn name(&self) -> &'static str {
        self.framer.stream
    }

    /// The event after which `pump` gets on.
    pub(super) fn interest(&self) -> PollFd<'_> {
        match self.followers.lagging() {
            Some(client) => PollFd::new(client, PollFlags::POLLOUT),
            None => PollFd::new(self.pipe.as_fd(), PollFlags::POLLIN),
        }
    }

    pub(super) fn pump(&mut self) -> Drained {
        if self.followers.lagging().is_none() {
            return self.copy();
        }
        self.followers.send(&[]);
        Drained::ForNow
    }

    /// Copies one buffer. If the log file cannot be written, lines are lost; the container goes on.
    fn copy(&mut self) -> Drained {
        let mut buffer = [0; READ_SIZE];
        let read = match self.pipe.read(&mut buffer) {
            Ok(read) => read,
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Drained::ForNow,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => return Drained::ForNow,
            Err(_) => 0, // A terminal returns EIO once its last user has closed it.
        };
        let mut lines = vec![];
        let time = now();
        match read {
            0 => self.framer.finish(&time, &mut lines),
            read => self.framer.push(&buffer[..read], &time, &mut lines),
        }
        let _ = self.log.borrow_mut().append(&lines);
        self.followers.send(&buffer[..read]);
        match read {
            0 if self.followers.lagging().is_none() => Drained::AtEnd,
            _ => Drained::ForNow,
        }
    }

    /// Copies all that is available now, up to a bound: a process that outlives its container and
    /// goes on writing is left to the main loop.
    pub(super) fn drain(&mut self) -> Drained {
        const BUFFERS: usize = 64;
        for _ in 0..BUFFERS {
            if !self.is_readable() {
                return Drained::ForNow;
            }
            if self.copy() == Drained::AtEnd {
                return Drained::AtEnd;
            }
        }
        Drained::ForNow
    }

    fn is_readable(&self) -> bool {
        let mut fds = [PollFd::new(self.pipe.as_fd(), PollFlags::POLLIN)];
        poll(&mut fds, PollTimeout::ZERO).is_ok_and(|ready| ready > 0)
    }
}

fn now() -> String {
    format!("{:.9}", jiff::Timestamp::now())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn framed(pieces: &[&[u8]]) -> String {
        let mut framer = Framer::new("stdout");
        let mut out = vec![];
        for piece in pieces {
            framer.push(piece, "T", &mut out);
        }
        framer.finish("T", &mut out);
        String::from_utf8(out).expect("text")
    }

    #[test]
    fn lines_are_framed_whatever_the_pieces() {
        for (pieces, expected) in [
            (vec![&b"a\nb\n"[..]], "T stdout F a\nT stdout F b\n"),
            (vec![b"a", b"b\nc", b"\n"], "T stdout F ab\nT stdout F c\n"),
            (vec![b"a\n\n"], "T stdout F a\nT stdout F \n"),
            (vec![b"no newline"], "T stdout P no newline\n"),
            (vec![b""], ""),
        ] {
            assert_eq!(framed(&pieces), expected, "{pieces:?}");
        }
    }

    #[test]
    fn long_lines_are_split() {
        let line = vec![b'x'; LINE_LIMIT + 3];
        let log = framed(&[&line, b"\n"]);
        let tags: Vec<(&str, usize)> = log
            .lines()
            .map(|line| {
                let text = line.rsplit(' ').next().expect("a text");
                (&line[9..10], text.len())
            })
            .collect();
        assert_eq!(tags, [("P", LINE_LIMIT), ("F", 3)]);
    }

    #[test]
    fn times_have_nine_digits_and_end_in_z() {
        let time = now();
        assert_eq!(time.len(), "2026-01-01T00:00:00.000000000Z".len(), "{time}");
        assert!(time.ends_with('Z'));
    }
}
