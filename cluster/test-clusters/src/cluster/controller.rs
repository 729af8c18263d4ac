//! The controller of `coracle run --controller`, which is restarted when it ends, as in a pod.

use std::convert::Infallible;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::process::Stdio;
use std::time::{Duration, SystemTime};

use anyhow::{Context, ensure};
use local::exit::Usage;
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

use super::start::TestCluster;
use crate::child::Guarded;
use crate::faults::Crash;

/// Pauses before the restart of a controller that has ended by itself: a kubelet's, at the pace of a test.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// Time from SIGTERM to SIGKILL at the end of a run.
const GRACE: Duration = Duration::from_secs(2);
/// Ends that are remembered.
const MAX_ENDS: usize = 1000;

pub struct Controller {
    /// For `sh -c`.
    line: String,
    /// Takes its output, and the notes on its restarts.
    output: File,
    crashes: mpsc::Receiver<Crash>,
    process: Option<Guarded>,
    pub ends: Vec<End>,
}

/// An end of the controller before that of the run.
pub struct End {
    pub at: SystemTime,
    /// Until its restart.
    pub pause: Duration,
    /// `None` if a fault has killed it.
    pub exit_code: Option<u8>,
}

impl Controller {
    /// Without `output` it writes to standard error. The sender is for `Faults`.
    pub fn new(line: &str, output: Option<File>) -> anyhow::Result<(Self, mpsc::Sender<Crash>)> {
        let output = match output {
            Some(file) => file,
            None => std::io::stderr().as_fd().try_clone_to_owned()?.into(),
        };
        let (sender, crashes) = mpsc::channel(1);
        Ok((
            Self { line: line.to_owned(), output, crashes, process: None, ends: Vec::new() },
            sender,
        ))
    }

    /// Starts it again and again, and calls `on_death` when it has ended by itself. Fails if the shell cannot run it.
    pub async fn keep_running(
        &mut self,
        cluster: &TestCluster,
        on_death: impl Fn(),
    ) -> anyhow::Result<Infallible> {
        let mut pause = FIRST_PAUSE;
        loop {
            let (started, process) = (Instant::now(), self.start(cluster)?);
            let process = self.process.insert(process);
            let code = tokio::select! {
                code = process.wait() => code?,
                Some(crash) = self.crashes.recv() => {
                    self.kill().await?;
                    self.note(cluster, None, Duration::ZERO)?;
                    cluster.running.faults.polls.note_crash();
                    // The request is gone as a rule, with its connection.
                    crash.send(()).unwrap_or_default();
                    continue;
                }
            };
            self.kill().await?;
            let line = &self.line;
            ensure!(
                !matches!(code, 126 | 127),
                Usage(format!("--controller: the shell cannot run `{line}` (exit code {code})"))
            );
            if started.elapsed() > LONGEST_PAUSE {
                pause = FIRST_PAUSE;
            }
            self.note(cluster, Some(code), pause)?;
            on_death();
            sleep(pause).await;
            pause = LONGEST_PAUSE.min(2 * pause);
        }
    }

    pub async fn stop(&mut self) -> anyhow::Result<()> {
        if let Some(process) = &mut self.process {
            process.terminate()?;
            if let Ok(ended) = timeout(GRACE, process.wait()).await {
                ended?;
            }
        }
        self.kill().await
    }

    fn start(&self, cluster: &TestCluster) -> anyhow::Result<Guarded> {
        let mut command = cluster.command("/bin/sh")?;
        command.arg("-c").arg(&self.line).env("KUBECONFIG", &cluster.controller_kubeconfig);
        command.envs(cluster.webhooks.iter().flat_map(|webhooks| webhooks.environment()));
        command.stdin(Stdio::null());
        command.stdout(self.output.try_clone()?).stderr(self.output.try_clone()?);
        Guarded::in_own_group(&mut command)
    }

    /// Its whole process group, since `go run` and shells leave the work to a child.
    async fn kill(&mut self) -> anyhow::Result<()> {
        match self.process.take() {
            Some(process) => process.kill().await,
            None => Ok(()),
        }
    }

    fn note(
        &mut self,
        cluster: &TestCluster,
        exit_code: Option<u8>,
        pause: Duration,
    ) -> anyhow::Result<()> {
        if self.ends.len() < MAX_ENDS {
            self.ends.push(End { at: SystemTime::now(), pause, exit_code });
            cluster.running.recorder.controller_ended(pause, exit_code);
        }
        let line = match exit_code {
            Some(code) => {
                format!("coracle: the controller has ended with code {code}; it starts again\n")
            }
            None => "coracle: a fault has killed the controller after a write; it starts again\n"
                .to_owned(),
        };
        self.output.write_all(line.as_bytes()).context("cannot write the controller's output")
    }
}
