//! Output formats, byte for byte those of etcdctl 3.6.
//!
//! Each format is a function from an [`Answer`] to text. What etcdctl cannot print in a format is refused
//! with its message and exit code, after the command has run, as there.

mod answer;
mod fields;
mod json;
mod protobuf;
mod simple;
mod table;

use std::io::Write;

pub use answer::{Answer, Hash, Health};
use anyhow::Context;
use store_proto::etcdserverpb as pb;

use crate::arguments::Format;
use crate::failure::{Failure, Kind};
use crate::signals::end_by_sigpipe;

/// Prints results in the format of `--write-out`.
#[derive(Clone, Debug)]
pub struct Printer {
    pub format: Format,
    pub hex: bool,
}

impl Printer {
    pub fn print(&self, answer: &Answer<'_>) -> anyhow::Result<()> {
        let text = match self.format {
            Format::Simple => Some(simple::print(answer, self.hex)),
            Format::Json => json::print(answer, self.hex).map(String::into_bytes),
            Format::Fields => fields::print(answer, self.hex).map(String::into_bytes),
            Format::Table => table::print(answer).map(String::into_bytes),
            Format::Protobuf => protobuf::print(answer),
        };
        let Some(text) = text else { return Err(self.unsupported()) };
        if let (Format::Simple, Answer::Health(answers)) = (self.format, answer) {
            eprint!("{}", simple::unhealthy(answers));
        }
        write(&text)
    }

    pub fn get(&self, response: &pb::RangeResponse) -> anyhow::Result<()> {
        self.print(&Answer::Get { response, values_only: false })
    }

    /// Prints an answer without fields of its own.
    pub fn done(&self, sentence: &str, header: Option<pb::ResponseHeader>) -> anyhow::Result<()> {
        self.print(&Answer::Done { sentence: sentence.to_owned(), header: &header })
    }

    pub fn is_simple(&self) -> bool {
        self.format == Format::Simple
    }

    fn unsupported(&self) -> anyhow::Error {
        let message = format!("{} not supported as output format", self.format.name());
        Failure::new(Kind::Feature, message).into()
    }
}

/// Writes to standard output. If its reader has gone, the process ends as the stock programs do.
pub fn write(text: &[u8]) -> anyhow::Result<()> {
    let mut output = std::io::stdout().lock();
    match output.write_all(text).and_then(|()| output.flush()) {
        Ok(()) => Ok(()),
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => end_by_sigpipe(),
        Err(error) => Err(error).context("cannot write to standard output"),
    }
}

/// Prints a line that is the same in every format.
pub fn line(text: impl std::fmt::Display) -> anyhow::Result<()> {
    write(format!("{text}\n").as_bytes())
}
