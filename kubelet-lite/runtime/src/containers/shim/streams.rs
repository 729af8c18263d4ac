//! The standard streams that clients of exec and attach get.

use std::cell::RefCell;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use super::log_file::LogFile;
use super::logs::Stream;
use super::output::ShimEnds;
use crate::containers::descriptors::Ends;
use crate::containers::protocol::{Input, StreamKind};

/// The shim's side of a container's standard streams.
#[derive(Default)]
pub(super) struct Streams {
    pub(super) outputs: Vec<Stream>,
    stdin: Option<OwnedFd>,
    terminal: Option<OwnedFd>,
}

impl Streams {
    pub(super) fn new(ends: ShimEnds, log: LogFile) -> Self {
        let log = Rc::new(RefCell::new(log));
        let outputs =
            ends.streams.into_iter().map(|(pipe, name)| Stream::new(pipe, name, log.clone()));
        Self { outputs: outputs.collect(), stdin: ends.stdin, terminal: ends.terminal }
    }

    pub(super) fn close_input(&mut self) {
        (self.stdin, self.terminal) = (None, None);
    }

    pub(super) fn attach(&mut self, input: Input) -> io::Result<Ends> {
        let copy = |fd: &Option<OwnedFd>| fd.as_ref().map(OwnedFd::try_clone).transpose();
        let mut ends = ShimEnds { terminal: copy(&self.terminal)?, ..ShimEnds::default() };
        for output in &mut self.outputs {
            ends.streams.push((output.followers.add()?, output.name()));
        }
        ends.stdin = match input {
            Input::None => None,
            Input::Shared => copy(&self.stdin)?,
            Input::Taken => self.stdin.take(),
        };
        Ok(labelled(ends))
    }
}

pub(super) fn labelled(ends: ShimEnds) -> Ends {
    let kind = |name| if name == "stderr" { StreamKind::Stderr } else { StreamKind::Stdout };
    let outputs = ends.streams.into_iter().map(|(fd, name)| (kind(name), fd));
    let stdin = ends.stdin.map(|fd| (StreamKind::Stdin, fd));
    outputs.chain(stdin).chain(ends.terminal.map(|fd| (StreamKind::Terminal, fd))).collect()
}
