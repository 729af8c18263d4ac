//! A host on which steps run: this one, or one behind ssh with a temporary copy of the binary.

use std::ffi::OsString;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, ensure};
use local::choice::{
    ANNOUNCEMENT, CLUSTER_VARIABLE, ClusterChoice, DATA_DIR_VARIABLE, Intent, variable,
};
use local::command_line::{CommandLine, quote};
use local::{files, process};
use settings::key;

use super::step::Step;

const COPY_PREFIX: &str = "/var/tmp/coracle-upgrade.";

#[derive(Debug, clap::Args)]
pub struct Hosts {
    /// Servers and agents to reach by ssh, separated by commas; --cluster or --data-dir then applies on
    /// each of them [default: this host alone]
    #[arg(long, value_name = "[USER@]HOST", value_delimiter = ',', global = true)]
    host: Vec<String>,
    /// Command that reaches a host, such as "ssh -i key"
    #[arg(long, value_name = "COMMAND", default_value = "ssh", global = true)]
    ssh: String,
    /// Become root on the hosts with sudo
    #[arg(long, global = true, requires = "host")]
    sudo: bool,
    #[command(flatten)]
    pub choice: ClusterChoice,
}

pub struct Target<'a> {
    hosts: &'a Hosts,
    remote: Option<&'a str>,
    /// Path on that host.
    binary: String,
    /// The flag that names the cluster there; without it, that of `coracle up` is meant.
    cluster: Option<String>,
}

impl Hosts {
    pub fn connect(&self, binary: &Path, intent: Intent) -> anyhow::Result<Vec<Target<'_>>> {
        if self.host.is_empty() {
            let path = self.choice.existing(intent)?.data_dir;
            return Ok(vec![Target {
                hosts: self,
                remote: None,
                binary: binary.display().to_string(),
                cluster: Some(key!("data-dir").flag(path.display())),
            }]);
        }
        let (mut targets, cluster) = (Vec::new(), self.remote_cluster());
        let shown = cluster.as_deref().unwrap_or("the cluster of `coracle up`");
        eprintln!("{ANNOUNCEMENT}{shown} on each host");
        for (at, host) in self.host.iter().enumerate() {
            ensure!(!host.is_empty() && !host.starts_with('-'), "--host {host:?} is not a host");
            ensure!(!self.host[..at].contains(host), "--host names {host} twice");
            // No spinner, which would hide the questions of ssh.
            eprintln!("copying the binary to {host} ...");
            let binary =
                self.upload(host, binary).context(format!("{host}: cannot copy the binary"))?;
            targets.push(Target {
                hosts: self,
                remote: Some(host),
                binary,
                cluster: cluster.clone(),
            });
        }
        Ok(targets)
    }

    /// Names and paths mean something on the other hosts alone, so they are passed on as they are.
    fn remote_cluster(&self) -> Option<String> {
        let ClusterChoice { cluster, data_dir } = &self.choice;
        let candidates = [
            ("--cluster", cluster.clone().map(OsString::from)),
            ("--data-dir", data_dir.clone().map(OsString::from)),
            ("--data-dir", variable(DATA_DIR_VARIABLE)),
            ("--cluster", variable(CLUSTER_VARIABLE)),
        ];
        candidates
            .into_iter()
            .find_map(|(flag, value)| Some(format!("{flag}={}", value?.display())))
    }

    fn upload(&self, host: &str, binary: &Path) -> anyhow::Result<String> {
        let script = format!(
            r#"f=$(mktemp {COPY_PREFIX}XXXXXX) && cat >"$f" && chmod 700 "$f" && echo "$f""#
        );
        let answer = process::output(self.shell(host, &script).stdin(files::open(binary)?))?;
        let path = answer.lines().rfind(|line| line.starts_with(COPY_PREFIX));
        Ok(path.context("--ssh did not run the command")?.to_owned())
    }

    fn shell(&self, host: &str, script: &str) -> Command {
        let mut words = self.ssh.split_whitespace();
        let mut command = Command::new(words.next().unwrap_or("ssh"));
        let sudo = if self.sudo { "sudo -n " } else { "" };
        command.args(words).arg(host).arg(format!("{sudo}sh -c {}", quote(script)));
        command
    }
}

impl Target<'_> {
    pub fn name(&self) -> &str {
        self.remote.unwrap_or("this host")
    }

    /// Returns the output of the step.
    pub fn perform(&self, step: &Step) -> anyhow::Result<String> {
        let words = ["upgrade", "step", &serde_json::to_string(step)?, &self.binary];
        let mut line = CommandLine(words.map(str::to_owned).into());
        line.0.extend(self.cluster.clone());
        let outcome = match self.remote {
            Some(host) => process::output(
                &mut self.hosts.shell(host, &format!("{} {line}", quote(&self.binary))),
            ),
            None => process::output(process::coracle(&process::own_binary(), &[]).args(line.0)),
        };
        outcome.with_context(|| format!("{}: cannot {step}", self.name()))
    }
}

impl Drop for Target<'_> {
    fn drop(&mut self) {
        let Some(host) = self.remote else { return };
        let mut remove = self.hosts.shell(host, &format!("rm -f {}", quote(&self.binary)));
        if let Err(error) = process::output(&mut remove) {
            tracing::warn!("{host}: {} stays: {error:#}", self.binary);
        }
    }
}
