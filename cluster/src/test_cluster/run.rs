//! The command `coracle run`: a cluster around another command.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context;
use tokio::process::Command;

use super::TestClusterOptions;
use super::child::Guarded;
use super::janitor::Scratch;
use super::log::ClusterLog;
use super::plan::Plan;
use super::start::TestCluster;
use crate::exit::{self, Usage};
use crate::host::runtime;
use crate::logging::LogOptions;

#[derive(Debug, clap::Args)]
pub struct RunArguments {
    #[command(flatten)]
    cluster: TestClusterOptions,
    /// Write the cluster's log to this file [default: it is shown only if the cluster fails]
    #[arg(long, value_name = "FILE")]
    cluster_log: Option<PathBuf>,
    /// The command and its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// Starts the logging itself, because standard error is the command's.
pub fn run(arguments: &RunArguments, logging: &LogOptions) -> ExitCode {
    let log = match ClusterLog::start(arguments.cluster_log.as_deref(), logging) {
        Ok(log) => log,
        Err(error) => return exit::of_result(Err(error)),
    };
    match arguments.run() {
        Ok(code) => ExitCode::from(code),
        Err(error) => {
            if !error.is::<Usage>() {
                log.show();
            }
            exit::of_result(Err(error))
        }
    }
}

impl RunArguments {
    fn run(&self) -> anyhow::Result<u8> {
        let plan = Plan::read(&self.cluster)?;
        let scratch = Scratch::create()?;
        runtime::serve_small(async {
            let cluster = TestCluster::start(&plan, plan.setup(scratch.path())).await?;
            cluster.run(&self.command).await
        })
    }
}

impl TestCluster {
    /// A command whose environment names this cluster.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> anyhow::Result<Command> {
        let mut command = Command::new(program);
        command
            .env("KUBECONFIG", &self.kubeconfig)
            .env("CORACLE_CONTROLLER_KUBECONFIG", &self.controller_kubeconfig)
            .env("USE_EXISTING_CLUSTER", "true")
            .env("CORACLE", std::env::current_exe().context("cannot find this program's file")?)
            // In a pod, many clients would prefer the cluster around them to KUBECONFIG.
            .env_remove("KUBERNETES_SERVICE_HOST")
            .env_remove("KUBERNETES_SERVICE_PORT");
        Ok(command)
    }

    /// Runs the user's command, and returns its exit code as a shell tells it.
    pub async fn run(&self, words: &[OsString]) -> anyhow::Result<u8> {
        let (program, arguments) = words.split_first().context("no command is given")?;
        let mut child = match Guarded::foreground(self.command(program)?.args(arguments)) {
            Ok(child) => child,
            Err(error) => {
                eprintln!("error: {error:#}");
                let kind = error.downcast_ref::<std::io::Error>().map(std::io::Error::kind);
                return Ok(if kind == Some(ErrorKind::NotFound) { 127 } else { 126 });
            }
        };
        tokio::select! {
            code = child.wait() => code,
            failure = self.failed() => Err(failure.context("the cluster has failed")),
        }
    }
}
