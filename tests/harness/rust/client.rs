//! Runs stock clients: kubectl, etcdctl, openssl.

use std::ffi::OsStr;
use std::io::Write;
use std::process::{Command, Output, Stdio};
use std::sync::mpsc;
use std::time::Duration;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::needs::require_tool;
use crate::process::spawn;
use crate::wait::TIMEOUT;

/// Output and exit status of a program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Answer {
    pub code: Option<i32>,
    pub stdout: String,
    pub stderr: String,
}

impl Answer {
    pub fn of(output: Output) -> Self {
        Self {
            code: output.status.code(),
            stdout: String::from_utf8_lossy(&output.stdout).into_owned(),
            stderr: String::from_utf8_lossy(&output.stderr).into_owned(),
        }
    }

    pub fn succeeded(&self) -> bool {
        self.code == Some(0)
    }

    /// Standard output of a run that succeeded.
    #[track_caller]
    pub fn ok(self) -> String {
        assert!(self.succeeded(), "failed: {self:?}");
        self.stdout
    }

    /// Standard error of a run that failed.
    #[track_caller]
    pub fn err(self) -> String {
        assert!(!self.succeeded(), "succeeded: {self:?}");
        self.stderr
    }

    /// Standard output of a run that succeeded, as JSON.
    #[track_caller]
    pub fn json(self) -> serde_json::Value {
        let text = self.ok();
        serde_json::from_str(&text).unwrap_or_else(|error| panic!("{error} in {text}"))
    }
}

/// Runs a command with `input` on its standard input.
///
/// # Panics
/// If it has not ended within [`TIMEOUT`].
#[track_caller]
pub fn run(command: &mut Command, input: &str) -> Answer {
    run_within(TIMEOUT, command, input)
}

/// Like [`run`], for a script of many steps, or one that has to wait for the product's timers.
#[track_caller]
pub fn run_within(limit: Duration, command: &mut Command, input: &str) -> Answer {
    let shown = format!("{command:?}");
    let mut child = spawn(command, Stdio::piped());
    let pid = Pid::from_raw(child.id().try_into().expect("pids are small"));
    let (ended, watched) = mpsc::channel::<()>();
    let watchdog = std::thread::spawn(move || {
        let hangs = watched.recv_timeout(limit) == Err(mpsc::RecvTimeoutError::Timeout);
        if hangs {
            let _ = kill(pid, Signal::SIGKILL);
        }
        hangs
    });
    let stdin = child.stdin.take();
    let output = std::thread::scope(|scope| {
        // Beside the reading, since either pipe may fill. A program that does not read is no error.
        scope.spawn(move || stdin.map(|mut stdin| stdin.write_all(input.as_bytes())));
        child.wait_with_output().expect("a child that was spawned can be waited for")
    });
    drop(ended);
    let answer = Answer::of(output);
    let hung = watchdog.join().expect("the watchdog does not panic");
    assert!(!hung, "{shown} did not end within {limit:?}: {answer:?}");
    answer
}

/// A command for a program that must be installed.
fn stock(program: &str) -> Command {
    Command::new(require_tool(program))
}

/// Stock kubectl, with a cache of its own so that tests do not share discovery.
pub fn kubectl(
    kubeconfig: &std::path::Path,
    cache: &std::path::Path,
    args: &[impl AsRef<OsStr>],
) -> Command {
    let mut command = stock("kubectl");
    command.arg("--cache-dir").arg(cache).args(args).env("KUBECONFIG", kubeconfig);
    command
}

/// Stock etcdctl, v3 API.
pub fn etcdctl(endpoint: &str, pki: &std::path::Path, args: &[impl AsRef<OsStr>]) -> Command {
    let mut command = stock("etcdctl");
    command
        .env("ETCDCTL_API", "3")
        .arg(format!("--endpoints={endpoint}"))
        .arg(format!("--cacert={}", pki.join("ca.crt").display()))
        .arg(format!("--cert={}", pki.join("healthcheck-client.crt").display()))
        .arg(format!("--key={}", pki.join("healthcheck-client.key").display()))
        .args(args);
    command
}

/// Stock openssl.
pub fn openssl(args: &[impl AsRef<OsStr>]) -> Command {
    let mut command = stock("openssl");
    command.args(args);
    command
}
