//! Runs `coracle kubelet` as a node that joins a test cluster.

use std::path::PathBuf;

use nix::sys::signal::Signal;
use tempfile::TempDir;

use crate::client::{self, Answer};
use crate::cluster::{Cluster, coracle};
use crate::process::Process;

/// A node with simulated pods, in its own directory. Killed when dropped.
pub struct Node {
    name: String,
    process: Option<Process>,
    earlier_log: String,
    directory: TempDir,
}

impl Node {
    /// Not started yet. It will join with `token`.
    pub fn of(cluster: &Cluster, name: &str, token: &str) -> Self {
        let directory = tempfile::Builder::new().prefix("coracle-node-").tempdir();
        let directory = directory.expect("a temporary directory can be made");
        let addresses = cluster.addresses();
        let server = addresses["apiserver"].as_str().expect("an API");
        let authority = cluster.data_dir.join("pki/ca.crt");
        let text = format!(
            "apiVersion: v1\nkind: Config\ncurrent-context: c\n\
             contexts: [{{name: c, context: {{cluster: c, user: u}}}}]\n\
             clusters:\n- name: c\n  cluster: {{server: '{server}', certificate-authority: '{}'}}\n\
             users: [{{name: u, user: {{token: {token}}}}}]\n",
            authority.display(),
        );
        std::fs::write(directory.path().join("bootstrap.conf"), text).expect("writable");
        Self { name: name.to_owned(), directory, process: None, earlier_log: String::new() }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.directory.path().join(name)
    }

    fn command(&self) -> std::process::Command {
        let mut command = coracle();
        command
            .args(["kubelet", "--runtime", "hollow", "--address", "127.0.0.1", "--port", "0"])
            .args(["--hostname-override", &self.name])
            .arg("--kubeconfig")
            .arg(self.path("kubelet.conf"))
            .arg("--bootstrap-kubeconfig")
            .arg(self.path("bootstrap.conf"))
            .arg("--root-dir")
            .arg(self.directory.path());
        command
    }

    pub fn start(&mut self) {
        assert!(self.process.is_none(), "kill it first");
        self.process = Some(Process::start(self.command()));
    }

    /// Runs it until it ends by itself.
    pub fn run(&self) -> Answer {
        client::run(&mut self.command(), "")
    }

    /// kill -9.
    pub fn kill(&mut self) {
        let mut process = self.process.take().expect("running");
        process.end(Signal::SIGKILL);
        self.earlier_log.push_str(&process.whole_log());
    }

    /// Path of the `client` or the `server` certificate.
    pub fn certificate(&self, kind: &str) -> PathBuf {
        self.path("pki").join(format!("kubelet-{kind}-current.pem"))
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.path("kubelet.conf")
    }

    /// The log of all its starts.
    pub fn log(&self) -> String {
        let current = self.process.as_ref().map(Process::log).unwrap_or_default();
        format!("{}{current}", self.earlier_log)
    }
}
