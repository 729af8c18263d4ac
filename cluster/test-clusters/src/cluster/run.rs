//! The command `coracle run`: a cluster around another command.

use std::ffi::OsString;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use local::exit::Usage;
use run::host::runtime;
use settings::Record;
use tokio::process::Command;

use super::child::Guarded;
use super::controller::Controller;
use super::janitor::Scratch;
use super::log::ClusterLog;
use super::plan::Plan;
use super::seeds::{Search, SeedOptions, TRIAL_VARIABLE, Trial};
use super::start::TestCluster;
use super::{Setup, TestClusterOptions};
use crate::faults::{Fault, Faults};
use crate::report::{ReportFile, print_summary};

#[derive(Debug, clap::Args)]
pub struct RunArguments {
    #[command(flatten)]
    cluster: TestClusterOptions,
    /// Start the controller by this shell command, with its own kubeconfig; it is restarted when it ends or a fault crashes it
    #[arg(long, value_name = "CMD", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    controller: Option<String>,
    #[command(flatten)]
    seeds: SeedOptions,
    /// Write a report of the run to a file that ends in .html, .json, .txt, or .yaml for the smallest role
    #[arg(long, value_name = "FILE", value_parser = ReportFile::parse)]
    report: Option<ReportFile>,
    /// Write the cluster's log to this file [default: it is shown only if the cluster fails]
    #[arg(long, value_name = "FILE")]
    cluster_log: Option<PathBuf>,
    /// The command and its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// Starts the logging itself, because standard error is the command's.
pub fn run(arguments: &RunArguments) -> anyhow::Result<ExitCode> {
    let record = arguments.cluster.given.clone().resolve()?.record;
    let log = ClusterLog::start(arguments.cluster_log.as_deref(), &record.values.part()?)?;
    arguments.run(&record).map(ExitCode::from).inspect_err(|error| {
        if !error.is::<Usage>() {
            log.show();
        }
    })
}

impl RunArguments {
    fn run(&self, record: &Record) -> anyhow::Result<u8> {
        if let Some(trial) = Trial::of_process()? {
            let mut plan =
                Plan::read(&TestClusterOptions { rules: None, ..self.cluster.clone() }, record)?;
            plan.rules = Some(trial.order.rules.clone());
            return self.once(&plan, Some(&trial));
        }
        let plan = Plan::read(&self.cluster, record)?;
        if !self.seeds.is_search() {
            return self.once(&plan, None);
        }
        let excluded = self.controller.is_none().then_some(Fault::Crash);
        Search::new(&self.seeds, &plan, self.report.as_ref())?.run(excluded.as_slice())
    }

    /// One cluster with the controller and the command. A trial leaves all verdicts to its search.
    fn once(&self, plan: &Plan, trial: Option<&Trial>) -> anyhow::Result<u8> {
        let scratch = Scratch::create()?;
        let output = trial.map(Trial::controller_output).transpose()?;
        let controller = self.controller.as_deref().map(|line| Controller::new(line, output));
        let (controller, crashes) = controller.transpose()?.unzip();
        let faults = Faults::new(plan.controller().user, crashes);
        let setup = Setup { faults: faults.clone(), ..plan.setup(scratch.path()) };
        runtime::serve_small(async {
            let cluster = TestCluster::start(plan, setup).await?;
            let limit = trial.and_then(|trial| trial.order.time_limit);
            let code = self.run_beside(&cluster, controller, limit).await?;
            let recorder = &cluster.running.recorder;
            if let Some(trial) = trial {
                return trial.finish(code, &faults, recorder.report()).map(|()| 0);
            }
            faults.idle().iter().for_each(|warning| eprintln!("warning: {warning}"));
            if code != Some(0) {
                print_summary(&recorder.report());
            }
            if let Some(file) = &self.report {
                file.write(&recorder.report())?;
            }
            code.context("the command has not ended")
        })
    }

    /// The command's exit code; `None` if it has not ended within `limit`.
    async fn run_beside(
        &self,
        cluster: &TestCluster,
        controller: Option<Controller>,
        limit: Option<Duration>,
    ) -> anyhow::Result<Option<u8>> {
        let command = async {
            let limit = limit.unwrap_or(base::time::FOREVER);
            tokio::time::timeout(limit, cluster.run(&self.command)).await.ok().transpose()
        };
        let Some(mut controller) = controller else { return command.await };
        let code = tokio::select! {
            biased;
            failed = controller.keep_running(cluster) => failed.map(|never| match never {}),
            code = command => code,
        };
        controller.stop().await?;
        code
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
            .env_remove(TRIAL_VARIABLE)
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
                eprintln!("error: {}", local::output::error_text(&error));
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
