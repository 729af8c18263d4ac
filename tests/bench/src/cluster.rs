//! A cluster to measure, on free loopback ports and in its own directory.

use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use tempfile::TempDir;

pub struct Cluster {
    command: Command,
    child: Child,
    directory: TempDir,
    /// Time from the start of the process to its `ready` line.
    pub ready: Duration,
}

impl Cluster {
    pub fn start(binary: &Path, runtime: &str, extra: &[&str]) -> anyhow::Result<Self> {
        let directory = tempfile::Builder::new().prefix("coracle-bench-").tempdir_in(".")?;
        let mut command = Command::new(binary);
        command
            .args(["--log-level", "warn", "up", "--bind-address", "127.0.0.1"])
            .args(["--secure-port", "0", "--client-port", "0", "--peer-port", "0"])
            .args(["--runtime", runtime])
            .arg("--data-dir")
            .arg(directory.path().join("data"))
            .args(extra)
            .stdout(Stdio::piped());
        let (child, ready) = launch(&mut command)?;
        Ok(Self { command, child, directory, ready })
    }

    /// Stops the cluster, and starts it again with its data, on other ports.
    pub fn restart(&mut self) -> anyhow::Result<()> {
        self.interrupt()?;
        (self.child, self.ready) = launch(&mut self.command)?;
        Ok(())
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    pub fn data_dir(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.data_dir().join("admin.kubeconfig")
    }

    /// Host and port of the API.
    pub fn apiserver(&self) -> anyhow::Result<String> {
        let run: serde_json::Value =
            serde_json::from_slice(&std::fs::read(self.data_dir().join("run.json"))?)?;
        let url = run["apiserver"].as_str().unwrap_or_default();
        Ok(url.trim_start_matches("https://").to_owned())
    }

    pub fn stop(mut self) -> anyhow::Result<()> {
        self.interrupt()
    }

    fn interrupt(&mut self) -> anyhow::Result<()> {
        kill(Pid::from_raw(self.child.id().try_into()?), Signal::SIGINT)?;
        self.child.wait()?;
        Ok(())
    }
}

/// The process, and the time until its `ready` line.
fn launch(command: &mut Command) -> anyhow::Result<(Child, Duration)> {
    let started = Instant::now();
    let mut child = command.spawn()?;
    let mut line = String::new();
    let mut stdout = BufReader::new(child.stdout.take().expect("piped"));
    stdout.read_line(&mut line)?;
    let ready = started.elapsed();
    anyhow::ensure!(line.starts_with("ready in"), "the cluster did not start: {line:?}");
    Ok((child, ready))
}

impl Drop for Cluster {
    fn drop(&mut self) {
        // The process has already exited after `stop`; after a failure it must not stay.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
