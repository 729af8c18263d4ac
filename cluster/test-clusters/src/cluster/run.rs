//! The command `coracle run`: a cluster around another command.

use std::ffi::OsString;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

use anyhow::Context;
use local::exit::Usage;
use local::janitor::Scratch;
use run_process::host::runtime;
use settings::Record;
use settings::declaration::Topic;
use tokio::process::Command;
use tokio::sync::Notify;

use super::controller::{Controller, End};
use super::log::{ClusterLog, Echo};
use super::plan::Plan;
use super::start::TestCluster;
use super::{OpenBackup, Setup, TestClusterOptions};
use crate::faults::{Fault, Faults};
use crate::report::{Downtime, output_file};
use crate::seeds::{Order, Outcome, Search, SuiteOptions, Trial, settle};
use crate::suite;

#[derive(Debug, clap::Args)]
pub struct RunArguments {
    #[command(flatten)]
    cluster: TestClusterOptions,
    /// Start the controller by this shell command, with its own kubeconfig; it is restarted when it ends or a fault crashes it
    #[arg(long, value_name = "CMD", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    controller: Option<String>,
    /// Longest wait for the controller to be ready before the command starts; 0s does not wait
    #[arg(long, value_name = "DURATION", default_value = "1m", requires = "controller", value_parser = base::duration::parse)]
    #[arg(help_heading = Topic::Testing.heading())]
    controller_wait: Duration,
    /// Port of 127.0.0.1 on which the controller serves the webhooks of the manifests
    #[arg(long, value_name = "PORT", default_value_t = 9443, requires = "controller")]
    #[arg(help_heading = Topic::Testing.heading())]
    webhook_port: u16,
    #[command(flatten)]
    suite: SuiteOptions,
    /// Write the smallest role of the controller to this file, once the command has passed with only that role
    #[arg(long, value_name = "FILE", conflicts_with = "from", value_parser = output_file)]
    #[arg(help_heading = Topic::Testing.heading())]
    prove_role: Option<PathBuf>,
    /// Write the cluster's log to this file [default: it is shown only if the cluster fails]
    #[arg(long, value_name = "FILE")]
    cluster_log: Option<PathBuf>,
    /// The command and its arguments
    #[arg(value_name = "COMMAND", required = true, trailing_var_arg = true)]
    command: Vec<OsString>,
}

/// Starts the logging itself, because standard error is the command's.
pub fn run(arguments: &RunArguments, open: OpenBackup) -> anyhow::Result<ExitCode> {
    let record = arguments.cluster.given.clone().resolve()?.record;
    let trial = Trial::of_process()?;
    let skips_log = trial.as_ref().is_some_and(|trial| trial.order.skips_log);
    let path = arguments.cluster_log.as_deref().filter(|_| !skips_log);
    let log = ClusterLog::start(path, &record.values.part()?)?;
    arguments.run(&record, trial, open).map(ExitCode::from).inspect_err(|error| {
        if !error.is::<Usage>() {
            log.show();
        }
    })
}

impl RunArguments {
    fn run(&self, record: &Record, trial: Option<Trial>, open: OpenBackup) -> anyhow::Result<u8> {
        let mut options = self.cluster.clone();
        options.rules.take_if(|_| trial.is_some());
        let mut plan = Plan::read(&options, record, open)?;
        plan.webhook_port = self.controller.is_some().then_some(self.webhook_port);
        if let Some(trial) = trial {
            plan.rules = Some(trial.order.rules.clone());
            trial.order.role.iter().for_each(|role| plan.grant_only(role));
            return trial.finish(&self.once(&plan, Some(&trial))?).map(|()| 0);
        }
        let rules = self.suite.rules(plan.rules.as_ref())?;
        if self.suite.is_search() || self.prove_role.is_some() {
            let excluded = self.controller.is_none().then_some(Fault::Crash);
            let search =
                Search::new(&self.suite, rules, plan.controller().user, self.command.len());
            return search.run(excluded.as_slice(), self.prove_role.as_deref());
        }
        plan.rules = Some(rules.into());
        suite::conclude(&self.once(&plan, None)?, &self.suite)
    }

    /// One cluster with the controller and the command.
    fn once(&self, plan: &Plan, trial: Option<&Trial>) -> anyhow::Result<Outcome> {
        let scratch = Scratch::create()?;
        // Else the controller keeps the terminal.
        let is_logged =
            self.controller.is_some() && (trial.is_some() || self.suite.report.is_some());
        let log = is_logged.then(|| Echo::create(trial.is_none())).transpose()?;
        let output = log.as_ref().map(Echo::file).transpose()?;
        let controller = self.controller.as_deref().map(|line| Controller::new(line, output));
        let (mut controller, crashes) = controller.transpose()?.unzip();
        let faults = Faults::new(plan.controller().user, crashes);
        if let Some(patience) = trial.and_then(|trial| trial.order.patience.clone()) {
            faults.polls.be_patient(patience);
        }
        let setup = Setup { faults, ..plan.setup(scratch.path()) };
        let mut outcome = runtime::serve_small(async {
            let cluster = TestCluster::start(plan, setup).await?;
            let Some(controller) = &mut controller else {
                return self.run_suite(&cluster, trial).await;
            };
            let died = Notify::new();
            let suite = async {
                self.await_controller(&cluster, &plan.controller().user, &died).await;
                self.run_suite(&cluster, trial).await
            };
            let outcome = tokio::select! {
                biased;
                failed = controller.keep_running(&cluster, || died.notify_one()) => failed.map(|never| match never {}),
                outcome = suite => outcome,
            };
            controller.stop().await.and(outcome)
        })?;
        let ends = controller.iter().flat_map(|controller| &controller.ends);
        let downtime = |End { at, pause, exit_code }: &End| {
            let at = outcome.report.seconds_until(*at);
            Downtime { at, seconds: pause.as_secs_f64(), exit_code: *exit_code }
        };
        let (downtimes, log) = (ends.map(downtime).collect(), log.map(Echo::finish).transpose()?);
        outcome.describe_run(downtimes, log.unwrap_or_default());
        Ok(outcome)
    }

    /// A controller that dies may need something from the suite, such as its definitions.
    async fn await_controller(&self, cluster: &TestCluster, user: &str, died: &Notify) {
        let wait = self.controller_wait;
        tokio::select! {
            () = cluster.until_ready(user) => {}
            () = died.notified() => {}
            () = tokio::time::sleep(wait) => if !wait.is_zero() {
                let (wait, port) = (base::duration::format(wait), self.webhook_port);
                let webhooks = cluster.webhooks.as_ref().map(|_| format!(", or does not listen on port {port}"));
                eprintln!("warning: the controller has made no request within {wait}{}; see --controller-wait", webhooks.unwrap_or_default());
            },
        }
    }

    async fn run_suite(
        &self,
        cluster: &TestCluster,
        trial: Option<&Trial>,
    ) -> anyhow::Result<Outcome> {
        let (program, arguments) = self.command.split_first().context("no command is given")?;
        let mut command = cluster.command(program)?;
        let code = tokio::select! {
            code = suite::run(command.args(arguments), trial) => code?,
            failure = cluster.failed() => return Err(failure.context("the cluster has failed")),
        };
        let running = &cluster.running;
        if self.controller.is_none() || (trial.is_none() && self.suite.report.is_none()) {
            return Ok(Outcome { code, ..running.outcome() });
        }
        settle(running, code, trial.map_or(&Order::default(), |trial| &trial.order)).await
    }
}

impl TestCluster {
    /// A command whose environment names this cluster.
    pub fn command(&self, program: impl AsRef<std::ffi::OsStr>) -> anyhow::Result<Command> {
        let mut command = suite::command(program, &self.kubeconfig)?;
        command.env("CORACLE_CONTROLLER_KUBECONFIG", &self.controller_kubeconfig);
        command.env("USE_EXISTING_CLUSTER", "true");
        Ok(command)
    }
}
