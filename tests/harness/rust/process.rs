//! A long-running child process: a server under test, or a client such as `kubectl get -w`.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::mpsc::{self, Receiver, RecvTimeoutError};
use std::sync::{Arc, Mutex};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::{TIMEOUT, eventually, require_tool, until};

/// Queue of unread lines, longer than any test needs.
const BACKLOG: usize = 1024;

/// Spawns a command with its output piped.
pub(crate) fn spawn(command: &mut Command, input: Stdio) -> Child {
    let spawned = command.stdin(input).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn();
    spawned.unwrap_or_else(|error| {
        let program = command.get_program().to_string_lossy();
        if !program.contains('/') {
            require_tool(&program);
        }
        panic!("cannot start {command:?}: {error}")
    })
}

/// Its standard output is read line by line, and its standard error is the log. Dropping it kills it, and prints the
/// log if the test has failed.
pub struct Process {
    child: Child,
    command: String,
    lines: Mutex<Receiver<String>>,
    /// Shared with the reading thread until the pipe closes.
    log: Arc<Mutex<String>>,
}

impl Process {
    pub fn start(command: Command) -> Self {
        Self::reading(command, Stdio::null())
    }

    /// Starts it with a standard input that stays open.
    pub fn with_input(command: Command, input: &str) -> Self {
        let mut process = Self::reading(command, Stdio::piped());
        process.write(input);
        process
    }

    fn reading(mut command: Command, input: Stdio) -> Self {
        let mut child = spawn(&mut command, input);
        let stdout = BufReader::new(child.stdout.take().expect("piped"));
        let (sender, lines) = mpsc::sync_channel(BACKLOG);
        std::thread::spawn(move || {
            stdout.lines().map_while(Result::ok).try_for_each(|line| sender.send(line))
        });
        let stderr = BufReader::new(child.stderr.take().expect("piped"));
        let log = Arc::new(Mutex::new(String::new()));
        let sink = Arc::clone(&log);
        std::thread::spawn(move || {
            for line in stderr.split(b'\n').map_while(Result::ok) {
                let mut sink = sink.lock().expect("no reader panics");
                sink.push_str(&String::from_utf8_lossy(&line));
                sink.push('\n');
            }
        });
        Self { child, command: format!("{command:?}"), lines: Mutex::new(lines), log }
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn write(&mut self, input: &str) {
        let stdin = self.child.stdin.as_mut().expect("an open input");
        stdin.write_all(input.as_bytes()).expect("the program reads");
    }

    pub fn close_input(&mut self) {
        self.child.stdin = None;
    }

    /// The next line, `None` once the program has closed its output.
    ///
    /// # Panics
    /// If there is none within [`TIMEOUT`].
    #[track_caller]
    pub fn next_line(&self) -> Option<String> {
        let received = self.lines.lock().expect("no reader panics").recv_timeout(TIMEOUT);
        match received {
            Ok(line) => Some(line),
            Err(RecvTimeoutError::Disconnected) => None,
            Err(RecvTimeoutError::Timeout) => panic!("no line within {TIMEOUT:?}"),
        }
    }

    /// The next line, if it has already arrived.
    pub fn try_line(&self) -> Option<String> {
        self.lines.lock().expect("no reader panics").try_recv().ok()
    }

    /// The next `count` lines.
    #[track_caller]
    pub fn take(&self, count: usize) -> Vec<String> {
        (0..count).map(|_| self.next_line().expect("it goes on")).collect()
    }

    /// The log so far.
    pub fn log(&self) -> String {
        self.log.lock().expect("no reader panics").clone()
    }

    /// The log, once the program and its children have closed it.
    pub fn whole_log(&self) -> String {
        eventually("the end of the log", || Arc::strong_count(&self.log) == 1);
        self.log()
    }

    pub fn wait_for_log(&mut self, text: &str) {
        eventually(text, || {
            assert_eq!(self.ended(), None, "ended before {text:?}");
            self.log().contains(text)
        });
    }

    /// The exit status, if it has ended.
    pub fn ended(&mut self) -> Option<ExitStatus> {
        self.child.try_wait().expect("our own child")
    }

    pub fn wait(&mut self) -> ExitStatus {
        until("the end of a process", || self.ended().ok_or("it runs"))
    }

    pub fn signal(&self, signal: Signal) {
        let pid = Pid::from_raw(self.pid().try_into().expect("pids are small"));
        kill(pid, signal).expect("our own child");
    }

    /// Sends a signal and waits for the end.
    pub fn end(&mut self, signal: Signal) -> ExitStatus {
        self.signal(signal);
        self.wait()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        if std::thread::panicking() {
            eprintln!("log of {}:\n{}", self.command, self.log());
        }
    }
}
