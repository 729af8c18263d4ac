//! Progress of long work, on standard error: a spinner or a bar on a terminal, plain lines elsewhere.

use std::io::{self, Read, Write};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};

use crate::output;

const TICK: Duration = Duration::from_millis(100);
/// Least time between plain lines about one piece of work.
const LINE_SECONDS: u64 = 5;
const WAITING: &str = "{spinner} {msg} {elapsed}";
const COUNTING: &str = "{spinner} {msg} {decimal_bytes} {elapsed}";
const MEASURED: &str = "{msg} {wide_bar} {decimal_bytes}/{decimal_total_bytes} {elapsed}";

/// One piece of work. Dropping it clears the terminal's line, so drop it before printing the result.
///
/// On a terminal it has a thread: enter a user namespace first.
pub struct Progress {
    bar: ProgressBar,
    /// Seconds from the start to the last plain line.
    last_line: AtomicU64,
}

impl Progress {
    /// `work` reads like "pulling nginx:1".
    pub fn start(work: impl Into<String>) -> Self {
        let progress = Self::on_terminal(work);
        if progress.bar.is_hidden() {
            eprintln!("{} ...", progress.bar.message());
        }
        progress
    }

    /// As [`Self::start`], for work of which the command has printed a line already.
    pub fn on_terminal(work: impl Into<String>) -> Self {
        let bar = ProgressBar::new_spinner().with_style(style(WAITING)).with_message(work.into());
        if !bar.is_hidden() {
            bar.enable_steady_tick(TICK);
        }
        Self { bar, last_line: AtomicU64::new(0) }
    }

    /// Shows `work` while `perform` runs.
    pub fn during<T>(work: impl Into<String>, perform: impl FnOnce() -> T) -> T {
        let _progress = Self::start(work);
        perform()
    }

    /// Turns the spinner into a bar.
    pub fn set_total(&self, bytes: u64) {
        self.bar.set_length(bytes);
        self.bar.set_style(style(MEASURED));
    }

    /// Shows `done` of `total` bytes.
    pub fn set(&self, done: u64, total: u64) {
        if self.bar.length() != Some(total) {
            self.set_total(total);
        }
        self.add(done.saturating_sub(self.bar.position()));
    }

    /// Goes on with a spinner for the next piece of work, unless that is shown already.
    pub fn turn_to(&self, work: &str) {
        if self.bar.message() == work {
            return;
        }
        self.bar.set_style(style(WAITING));
        self.bar.set_message(work.to_owned());
        if self.bar.is_hidden() {
            eprintln!("{work} ...");
        }
    }

    /// Counts bytes that are done.
    pub fn add(&self, bytes: u64) {
        if self.bar.position() == 0 && self.bar.length().is_none() {
            self.bar.set_style(style(COUNTING));
        }
        self.bar.inc(bytes);
        let (now, last) = (self.bar.elapsed().as_secs(), self.last_line.load(Ordering::Relaxed));
        if now >= last + LINE_SECONDS && self.bar.is_hidden() {
            self.last_line.store(now, Ordering::Relaxed);
            let total = self.bar.length().map(|total| format!(" of {}", output::size(total)));
            let done = output::size(self.bar.position());
            output::tell(&format!("{}: {done}{}", self.bar.message(), total.unwrap_or_default()));
        }
    }

    /// Counts what is read from `stream`, or written to it.
    pub fn count<S>(&self, stream: S) -> Counted<'_, S> {
        Counted { stream, progress: self }
    }

    /// Takes the bar off the terminal while `print` runs.
    pub fn suspend<T>(&self, print: impl FnOnce() -> T) -> T {
        self.bar.suspend(print)
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.bar.finish_and_clear();
    }
}

fn style(template: &str) -> ProgressStyle {
    ProgressStyle::with_template(template).expect("the templates are constants")
}

pub struct Counted<'a, S> {
    stream: S,
    progress: &'a Progress,
}

impl<S: Read> Read for Counted<'_, S> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.stream.read(buffer).inspect(|bytes| self.progress.add(*bytes as u64))
    }
}

impl<S: Write> Write for Counted<'_, S> {
    fn write(&mut self, buffer: &[u8]) -> io::Result<usize> {
        self.stream.write(buffer).inspect(|bytes| self.progress.add(*bytes as u64))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.stream.flush()
    }
}
