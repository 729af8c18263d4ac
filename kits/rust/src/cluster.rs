//! The process of one test cluster.

use std::ffi::OsStr;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use kube::config::{KubeConfigOptions, Kubeconfig};
use serde::Deserialize;
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::process::{Child, Command};

use crate::{Error, Options, defaults};

/// A running cluster. It ends when this value is dropped or this process ends, since either closes its stdin.
/// `KUBECONFIG` names it while it is the only one, and an empty file while there are several.
#[derive(Debug)]
#[must_use = "the cluster ends when this value is dropped"]
pub struct Cluster {
    binary: PathBuf,
    process: Child,
    log: File,
    ready: Ready,
    _default: defaults::Default,
}

#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Ready {
    server: String,
    version: String,
    pid: u32,
    kubeconfig: PathBuf,
    controller_kubeconfig: PathBuf,
}

impl Cluster {
    /// Starts a cluster and waits until it is ready. The error of a failed start has the log.
    pub async fn start(options: Options) -> Result<Self, Error> {
        let binary = options.find_binary();
        // A pipe that nobody reads would fill up and stall the cluster.
        let log = tempfile::tempfile()?;
        let mut process = Command::new(&binary)
            .arg("test-cluster")
            .args(options.into_arguments())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(log.try_clone()?)
            .spawn()
            .map_err(|source| Error::Run { binary: binary.clone(), source })?;
        let mut line = String::new();
        let stdout = process.stdout.as_mut().expect("stdout is a pipe");
        BufReader::new(stdout).read_line(&mut line).await?;
        if line.is_empty() {
            process.wait().await?;
            return Err(Error::Start { binary, log: read_log(&log)? });
        }
        let ready: Ready = serde_json::from_str(&line)?;
        Ok(Self {
            binary,
            process,
            log,
            _default: defaults::Default::enter(&ready.kubeconfig),
            ready,
        })
    }

    /// Ends the cluster and waits for that.
    pub async fn stop(mut self) -> Result<(), Error> {
        drop(self.process.stdin.take());
        self.process.wait().await?;
        Ok(())
    }

    /// The administrator's configuration, for the test itself.
    pub async fn config(&self) -> Result<kube::Config, Error> {
        load(self.kubeconfig()).await
    }

    /// The configuration for the controller under test, which faults and the report aim at.
    pub async fn controller_config(&self) -> Result<kube::Config, Error> {
        load(self.controller_kubeconfig()).await
    }

    pub fn kubeconfig(&self) -> &Path {
        &self.ready.kubeconfig
    }

    pub fn controller_kubeconfig(&self) -> &Path {
        &self.ready.controller_kubeconfig
    }

    pub fn server(&self) -> &str {
        &self.ready.server
    }

    pub fn version(&self) -> &str {
        &self.ready.version
    }

    pub fn pid(&self) -> u32 {
        self.ready.pid
    }

    /// The log of the cluster so far.
    pub fn log(&self) -> Result<String, Error> {
        Ok(read_log(&self.log)?)
    }

    /// Runs `coracle test ARGUMENTS` on this cluster, and returns its output.
    pub async fn command<S>(&self, arguments: &[S], stdin: &str) -> Result<String, Error>
    where
        S: AsRef<OsStr>,
    {
        let mut process = Command::new(&self.binary)
            .arg("test")
            .args(arguments)
            .env("KUBECONFIG", self.kubeconfig())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .kill_on_drop(true)
            .spawn()
            .map_err(|source| Error::Run { binary: self.binary.clone(), source })?;
        let mut pipe = process.stdin.take().expect("stdin is a pipe");
        let write = async move { pipe.write_all(stdin.as_bytes()).await };
        let (written, output) = tokio::join!(write, process.wait_with_output());
        let output = output?;
        if !output.status.success() {
            let words: Vec<_> =
                arguments.iter().map(|word| word.as_ref().to_string_lossy()).collect();
            let message = String::from_utf8_lossy(&output.stderr).into_owned();
            return Err(Error::Command { arguments: words.join(" "), message });
        }
        written?;
        Ok(String::from_utf8_lossy(&output.stdout).into_owned())
    }
}

/// Adds the summary of `coracle run` to the output of a test that panics.
impl Drop for Cluster {
    fn drop(&mut self) {
        if !std::thread::panicking() {
            return;
        }
        let mut command = std::process::Command::new(&self.binary);
        command.args(["test", "report", "-o", "summary"]).env("KUBECONFIG", self.kubeconfig());
        if let Ok(output) = command.output()
            && !output.stdout.is_empty()
        {
            eprint!("summary of the cluster:\n{}", String::from_utf8_lossy(&output.stdout));
        }
    }
}

/// Reads by position, because the cluster writes at the offset that it shares with this handle.
fn read_log(file: &File) -> io::Result<String> {
    let mut text = vec![0; file.metadata()?.len() as usize];
    file.read_exact_at(&mut text, 0)?;
    Ok(String::from_utf8_lossy(&text).into_owned())
}

async fn load(path: &Path) -> Result<kube::Config, Error> {
    let failed = |source| Error::Kubeconfig(Box::new(source));
    let file = Kubeconfig::read_from(path).map_err(failed)?;
    let options = KubeConfigOptions::default();
    let mut config = kube::Config::from_custom_kubeconfig(file, &options).await.map_err(failed)?;
    // kube follows HTTPS_PROXY even to loopback.
    config.proxy_url = None;
    Ok(config)
}
