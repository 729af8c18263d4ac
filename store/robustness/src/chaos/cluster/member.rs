//! A member of the cluster under test: a process with its own disk and network namespace.
//!
//! The process is killed when the thread that started it ends, so that a killed run leaves nothing
//! behind. So only the main thread starts members.

use std::fs::{File, OpenOptions};
use std::io;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;

use nix::sys::prctl::set_pdeathsig;
use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rand::rngs::StdRng;
use tokio::time::Instant;

use super::{Binary, CLIENT_PORT, ClusterError, ELECTION_TIMEOUT, PEER_PORT, Pki};
use crate::chaos::disk::{
    Controls, DiskError, FaultLibrary, LossMode, LossStatistics, Volume, io_error, power_loss,
};
use crate::chaos::network::{Network, Node};

/// Interval of polls for the end of a process.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// End of a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ended {
    Code(i32),
    Signal(i32),
}

impl From<ExitStatus> for Ended {
    fn from(status: ExitStatus) -> Self {
        match status.code() {
            Some(code) => Self::Code(code),
            None => Self::Signal(status.signal().unwrap_or_default()),
        }
    }
}

/// A member, running or not.
#[derive(Debug)]
pub struct Member {
    pub slot: usize,
    /// The name in `member list`. A replacement gets a new one.
    pub name: String,
    pub volume: Volume,
    pub controls: Controls,
    /// True if it is started as `existing`.
    pub joins: bool,
    process: Option<Child>,
    paused: bool,
    journal: PathBuf,
    log: PathBuf,
}

/// Start options that all members share.
#[derive(Debug)]
pub struct Start<'a> {
    pub binary: &'a Binary,
    pub library: &'a FaultLibrary,
    pub pki: &'a Pki,
    pub network: &'a Network,
    /// `--initial-cluster`: the initial members, or the current ones when this one joins.
    pub initial_cluster: &'a str,
    /// False turns syncs off.
    pub fsync: bool,
}

impl std::fmt::Debug for Pki {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Pki")
    }
}

impl Member {
    /// Creates its disk and fault controls in `directory`. It logs to `logs`.
    pub fn create(
        directory: &Path,
        logs: &Path,
        slot: usize,
        name: &str,
    ) -> Result<Self, ClusterError> {
        let own = directory.join(format!("member{slot}"));
        let journal = own.join("journal");
        make(&journal.join("pages"))?;
        Ok(Self {
            slot,
            name: name.to_owned(),
            volume: Volume::mount(&own.join("volume"))?,
            controls: Controls::create(&own.join("controls"))?,
            joins: false,
            process: None,
            paused: false,
            journal,
            log: logs.join(format!("m{slot}.log")),
        })
    }

    pub fn log(&self) -> &Path {
        &self.log
    }

    pub fn peer_url(&self) -> String {
        url(self.slot, PEER_PORT)
    }

    pub fn client_url(&self) -> String {
        url(self.slot, CLIENT_PORT)
    }

    /// Starts the process without waiting until it serves.
    pub fn start(&mut self, start: &Start<'_>) -> Result<(), ClusterError> {
        let log = self.open_log()?;
        let mut command = self.command(start);
        command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log);
        // Keeps the terminal's signals away from members.
        command.process_group(0);
        let failed = |source| self.failed("start", source);
        if !start.fsync {
            // By this file the member would notice a lost log and refuse to start. The checkers are to notice it.
            let notes = self.volume.data().join("member/coracle/directories.json");
            base::file::remove(&notes, base::file::Survives::ProcessCrash).map_err(failed)?;
        }
        start.network.namespace(self.slot).enter(&mut command).map_err(failed)?;
        // SAFETY: prctl is a plain system call.
        unsafe { command.pre_exec(|| Ok(set_pdeathsig(Signal::SIGKILL)?)) };
        self.process = Some(command.spawn().map_err(failed)?);
        self.paused = false;
        Ok(())
    }

    fn command(&self, start: &Start<'_>) -> Command {
        let Start { pki, .. } = start;
        let mut command = Command::new(start.binary.path());
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("ETCD_") {
                command.env_remove(name);
            }
        }
        command
            .env("LD_PRELOAD", start.library.path())
            .env("CHAOS_VOLUME", self.volume.root())
            .env("CHAOS_JOURNAL", &self.journal)
            .env("CHAOS_CONTROL", self.controls.path())
            .args(["store", "--name", &self.name, "--data-dir"])
            .arg(self.volume.data())
            .args(["--listen-client-urls", &self.client_url()])
            .args(["--advertise-client-urls", &self.client_url()])
            .args(["--listen-peer-urls", &self.peer_url()])
            .args(["--initial-advertise-peer-urls", &self.peer_url()])
            .args(["--initial-cluster", start.initial_cluster])
            .args(["--initial-cluster-state", if self.joins { "existing" } else { "new" }])
            .args(["--initial-cluster-token", "chaos"])
            .args(["--election-timeout", &ELECTION_TIMEOUT.as_millis().to_string()])
            // Low, so that snapshots and purges happen within a short run.
            .args(["--snapshot-count", "500"])
            // The least, so that entries and values leave memory.
            .args(["--memory-budget", "8MiB"])
            .args(["--client-cert-auth", "--peer-client-cert-auth"]);
        for (flag, path) in [
            ("--cert-file", pki.certificate(self.slot)),
            ("--key-file", pki.key(self.slot)),
            ("--trusted-ca-file", pki.trust()),
            ("--peer-cert-file", pki.certificate(self.slot)),
            ("--peer-key-file", pki.key(self.slot)),
            ("--peer-trusted-ca-file", pki.trust()),
        ] {
            command.arg(flag).arg(path);
        }
        if !start.fsync {
            command.arg("--unsafe-no-fsync");
        }
        command
    }

    /// True if the process runs.
    pub fn is_running(&mut self) -> Result<bool, ClusterError> {
        Ok(self.process.is_some() && self.ended()?.is_none())
    }

    /// The exit status, if the process has ended.
    pub fn ended(&mut self) -> Result<Option<Ended>, ClusterError> {
        let Some(process) = &mut self.process else { return Ok(None) };
        match process.try_wait() {
            Ok(None) => Ok(None),
            Ok(Some(status)) => {
                self.process = None;
                Ok(Some(status.into()))
            }
            Err(source) => Err(self.failed("ask for", source)),
        }
    }

    /// Waits for the process to end, at most for `timeout`.
    pub async fn wait_ended(&mut self, timeout: Duration) -> Result<Option<Ended>, ClusterError> {
        let deadline = Instant::now() + timeout;
        loop {
            if let Some(ended) = self.ended()? {
                return Ok(Some(ended));
            }
            if self.process.is_none() || Instant::now() >= deadline {
                return Ok(None);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// `kill -9`, and waits until it is gone.
    pub fn kill(&mut self) -> Result<(), ClusterError> {
        if let Some(mut process) = self.process.take() {
            let killed = process.kill().and_then(|()| process.wait());
            killed.map_err(|source| self.failed("kill", source))?;
        }
        self.paused = false;
        Ok(())
    }

    /// SIGSTOP.
    pub fn pause(&mut self) -> Result<(), ClusterError> {
        self.paused = true;
        self.signal(Signal::SIGSTOP)
    }

    /// SIGCONT.
    pub fn resume(&mut self) -> Result<(), ClusterError> {
        if std::mem::take(&mut self.paused) { self.signal(Signal::SIGCONT) } else { Ok(()) }
    }

    /// SIGTERM.
    pub fn terminate(&self) -> Result<(), ClusterError> {
        self.signal(Signal::SIGTERM)
    }

    fn signal(&self, signal: Signal) -> Result<(), ClusterError> {
        let Some(process) = &self.process else { return Ok(()) };
        let pid = Pid::from_raw(process.id().try_into().expect("process ids are small"));
        kill(pid, signal).map_err(|error| self.failed("signal", error.into()))
    }

    /// Kills it and drops unsynced data from its disk.
    pub fn lose_power(
        &mut self,
        loss_mode: LossMode,
        rng: &mut StdRng,
    ) -> Result<LossStatistics, ClusterError> {
        self.kill()?;
        Ok(power_loss(self.volume.root(), &self.journal, loss_mode, rng)?)
    }

    /// Kills it and gives it an empty disk.
    pub fn wipe(&mut self) -> Result<(), ClusterError> {
        self.kill()?;
        self.volume.wipe()?;
        let pages = self.journal.join("pages");
        let emptied =
            std::fs::remove_dir_all(&self.journal).and_then(|()| std::fs::create_dir_all(&pages));
        Ok(emptied.map_err(io_error("empty", &pages))?)
    }

    /// Kills it, and moves its data directory off its disk.
    pub fn keep_former_directory(&mut self) -> Result<(), ClusterError> {
        self.kill()?;
        self.copy(&self.volume.data(), &self.former_directory())?;
        self.wipe()
    }

    /// Kills it, and replaces its data directory by the one that was kept.
    pub fn put_back_former_directory(&mut self) -> Result<(), ClusterError> {
        self.wipe()?;
        self.copy(&self.former_directory(), &self.volume.data())
    }

    fn former_directory(&self) -> PathBuf {
        self.journal.with_file_name("former")
    }

    pub fn copy(&self, from: &Path, to: &Path) -> Result<(), ClusterError> {
        let copied = Command::new("cp").arg("-a").args([from, to]).status();
        let checked = copied.and_then(|status| {
            status.success().then_some(()).ok_or_else(|| io::Error::other(format!("cp: {status}")))
        });
        checked.map_err(|source| self.failed("copy the directory of", source))
    }

    /// An error about this member's behaviour.
    pub fn misbehaved(&self, what: impl Into<String>) -> ClusterError {
        let (member, log) = (self.name.clone(), self.log.clone());
        ClusterError::Misbehaved { member, what: what.into(), log }
    }

    fn open_log(&self) -> Result<File, ClusterError> {
        make(self.log.parent().expect("it lies in a directory"))?;
        let opened = OpenOptions::new().append(true).create(true).open(&self.log);
        Ok(opened.map_err(io_error("open", &self.log))?)
    }

    fn failed(&self, action: &'static str, source: io::Error) -> ClusterError {
        let (member, log) = (self.name.clone(), self.log.clone());
        ClusterError::Process { action, member, log, source }
    }
}

impl Drop for Member {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.kill();
    }
}

fn url(slot: usize, port: u16) -> String {
    format!("https://{}:{port}", Network::address(Node::Member(slot)))
}

fn make(directory: &Path) -> Result<(), DiskError> {
    std::fs::create_dir_all(directory).map_err(io_error("create directory", directory))
}
