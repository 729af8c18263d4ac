//! A store of three members on loopback, with plain HTTP.

use std::path::Path;
use std::process::Command;

use serde_json::Value;
use tests::{Process, coracle, free_ports, run, until};

/// The ports of three members: those for clients, and then those for peers.
pub struct Members([u16; 6]);

impl Members {
    pub fn on_free_ports() -> Self {
        Self(free_ports())
    }

    fn url(&self, index: usize) -> String {
        format!("http://127.0.0.1:{}", self.0[index])
    }

    pub fn start(&self, index: usize, directory: &Path, name: &str) -> Process {
        Process::start(self.command(index, directory, name))
    }

    /// The data directory and the token are those of the store `name`.
    pub fn command(&self, index: usize, directory: &Path, name: &str) -> Command {
        let peers: Vec<String> =
            (0..3).map(|one| format!("m{one}={}", self.url(one + 3))).collect();
        let mut command = super::store();
        command.args(["--name", &format!("m{index}"), "--initial-cluster", &peers.join(",")]);
        command.args(["--listen-client-urls", &self.url(index)]);
        command.args(["--listen-peer-urls", &self.url(index + 3)]);
        command.arg("--data-dir").arg(directory.join(format!("{name}-{index}")));
        command.args(["--initial-cluster-token", name]);
        command
    }

    /// Repeats a command of `ctl` at one member until it succeeds.
    pub fn ctl(&self, index: usize, line: &str) -> String {
        until(line, || {
            let mut ctl = coracle();
            let answer =
                run(ctl.args(["ctl", "--endpoints", &self.url(index)]).args(line.split(' ')), "");
            if answer.succeeded() { Ok(answer.stdout) } else { Err(answer.stderr) }
        })
    }

    pub fn leads(&self, index: usize) -> bool {
        let status: Value =
            serde_json::from_str(&self.ctl(index, "endpoint status -w json")).expect("JSON");
        status[0]["Status"]["leader"] == status[0]["Status"]["header"]["member_id"]
    }
}
