//! One run of a search in a process of its own, and the files by which the two processes talk.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::Context;
use base::order::{CollectOrdered, Order as _};
use local::command_line::CommandLine;
use local::exit::Usage;
use local::janitor::Scratch;
use local::progress::Progress;
use run_process::host::runtime;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::process::Command;

use super::Inventory;
use super::finding::Symptom;
use crate::child::Guarded;
use crate::faults::{FaultRule, Hold, Patience, Site};
use crate::report::{Downtime, Loop, Report, Run};

/// Names the directory of a trial.
pub const TRIAL_VARIABLE: &str = "CORACLE_INTERNAL_TRIAL";
const ORDER: &str = "order.json";
const OUTCOME: &str = "outcome.json";
const OUTPUT: &str = "output";

#[derive(Default, Serialize, Deserialize)]
pub struct Order {
    /// In the place of `--rules`.
    pub rules: Value,
    pub time_limit: Option<Duration>,
    /// Set if the run waits for the controller to recover.
    pub patience: Option<Patience>,
    /// The objects of the runs without faults.
    pub usual: Vec<Inventory>,
    /// Manifests with the controller's only rights.
    pub role: Option<Vec<Value>>,
    /// True if a run beside this one writes `--cluster-log`.
    pub skips_log: bool,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Outcome {
    /// The command's exit code; `None` if the time ran out.
    pub code: Option<u8>,
    /// The rules that fired.
    pub fired: Vec<FaultRule>,
    /// A warning for each of the others.
    pub idle: Vec<String>,
    pub sites: Vec<(Site, u64)>,
    pub report: Report,
    /// The objects once the controller has settled; `None` if it has ended with the command.
    pub inventory: Option<Inventory>,
    /// The command's end on the scale of the timeline, if the controller has outlived it.
    pub ended_at: Option<f64>,
    /// The loops that kept the controller from settling.
    pub endless: Vec<Loop>,
    pub holds: Vec<Hold>,
    /// True if the controller has settled only in the time that patience added after the suite.
    pub has_settled_late: bool,
    /// True if a request that a fault has failed has not come again.
    pub has_given_up: bool,
}

impl Outcome {
    /// Merges the outcomes of several API servers. The timeline is that of the busiest one in which a rule has fired.
    pub fn merge(mut all: Vec<Self>) -> Self {
        all.order_by_key(|one| (!one.fired.is_empty(), one.report.timeline.len()));
        let mut merged = all.pop().unwrap_or_default();
        let mut sites = std::mem::take(&mut merged.sites).into_iter().collect_map();
        for other in all {
            for (site, count) in other.sites {
                let most = sites.entry(site).or_default();
                *most = count.max(*most);
            }
            merged.fired.extend(other.fired);
            merged.holds.extend(other.holds);
            merged.report.denials.extend(other.report.denials);
            merged.report.refusals.extend(other.report.refusals);
            merged.report.loops.extend(other.report.loops);
        }
        merged
            .idle
            .retain(|warning| merged.fired.iter().all(|rule| !warning.contains(&rule.to_string())));
        Self { sites: sites.into_iter().collect(), ..merged }
    }

    pub fn ending(&self) -> String {
        self.code
            .map_or("stopped; see --run-timeout".to_owned(), |code| format!("exit code {code}"))
    }

    /// Completes the report with what the cluster does not see.
    pub fn describe_run(&mut self, downtimes: Vec<Downtime>, controller_log: String) {
        let words = std::env::args_os().map(|word| word.to_string_lossy().into_owned());
        let (command, has_passed) =
            (CommandLine(words.collect()).to_string(), self.code == Some(0));
        let verdict =
            if has_passed { "Passed".to_owned() } else { format!("Failed ({})", self.ending()) };
        self.report.run =
            Some(Run { has_passed, verdict, command, downtimes, controller_log, ..Run::default() });
    }
}

/// A trial, as the process that performs it sees it.
pub struct Trial {
    directory: PathBuf,
    pub order: Order,
}

/// A trial that has ended, as the search sees it.
pub struct Finished {
    pub outcome: Outcome,
    pub took: Duration,
    /// All rules that fired, in that order.
    pub sequence: Vec<FaultRule>,
    scratch: Scratch,
}

/// A trial that has ended without an outcome.
#[derive(Debug, thiserror::Error)]
#[error("the run could not be started; its output is above")]
struct NotStarted {
    code: u8,
    output: String,
}

/// Performs the orders side by side. `progress` ends before anything is printed.
pub fn perform_all(mut orders: Vec<Order>, progress: Progress) -> anyhow::Result<Vec<Finished>> {
    orders.iter_mut().rev().skip(1).for_each(|order| order.skips_log = true);
    let runs: anyhow::Result<Vec<Finished>> = std::thread::scope(|scope| {
        let threads: Vec<_> = orders.iter().map(|order| scope.spawn(|| order.perform())).collect();
        let runs = threads.into_iter().map(|thread| thread.join());
        runs.map(|run| run.unwrap_or_else(|panic| std::panic::resume_unwind(panic))).collect()
    });
    drop(progress);
    runs.map_err(|error| {
        let Some(failed) = error.downcast_ref::<NotStarted>() else { return error };
        eprint!("{}", failed.output);
        if failed.code == 2 { Usage(failed.to_string()).into() } else { error }
    })
}

impl Trial {
    /// `None` unless a search has started this process.
    pub fn of_process() -> anyhow::Result<Option<Self>> {
        let Some(directory) = std::env::var_os(TRIAL_VARIABLE).map(PathBuf::from) else {
            return Ok(None);
        };
        Ok(Some(Self { order: read(&directory.join(ORDER))?, directory }))
    }

    pub fn finish(&self, outcome: &Outcome) -> anyhow::Result<()> {
        write(&self.directory.join(OUTCOME), outcome)
    }
}

impl Order {
    /// Fails only if the trial could not judge the suite, as when the cluster does not start.
    fn perform(&self) -> anyhow::Result<Finished> {
        let (scratch, started) = (Scratch::create()?, Instant::now());
        let directory = scratch.path();
        write(&directory.join(ORDER), self)?;
        let output = create(&directory.join(OUTPUT))?;
        let program = std::env::current_exe().context("cannot find this program's file")?;
        let code = runtime::block_on(async {
            let mut command = Command::new(program);
            command.args(std::env::args_os().skip(1)).env(TRIAL_VARIABLE, directory);
            command.stdin(Stdio::null()).stdout(output.try_clone()?).stderr(output);
            let mut process = Guarded::in_own_group(&mut command)?;
            let code = process.wait().await?;
            process.kill().await?;
            Ok(code)
        })?;
        if !directory.join(OUTCOME).exists() {
            return Err(NotStarted { code, output: output_in(directory)? }.into());
        }
        let outcome: Outcome = read(&directory.join(OUTCOME))?;
        Ok(Finished { sequence: outcome.fired.clone(), outcome, took: started.elapsed(), scratch })
    }
}

impl Finished {
    pub fn has_passed(&self) -> bool {
        self.outcome.code == Some(0)
    }

    /// The command's exit code, or that of `timeout`.
    pub fn exit_code(&self) -> u8 {
        self.outcome.code.unwrap_or(124)
    }

    pub fn symptom(&self) -> anyhow::Result<Symptom> {
        Ok(Symptom::of(&self.output()?))
    }

    /// The command's.
    pub fn output(&self) -> anyhow::Result<String> {
        output_in(self.scratch.path())
    }

    /// The end of the controller's output, and all of the command's.
    pub fn outputs(&self) -> anyhow::Result<String> {
        let log = self.outcome.report.run.as_ref().map_or("", |run| run.controller_log.trim_end());
        let title = if log.is_empty() {
            String::new()
        } else {
            format!("--- the end of the controller's output\n{log}\n")
        };
        Ok(format!("{title}--- the output of the run\n{}---\n", self.output()?))
    }
}

fn output_in(directory: &Path) -> anyhow::Result<String> {
    Ok(String::from_utf8_lossy(&std::fs::read(directory.join(OUTPUT))?).into_owned())
}

fn create(path: &Path) -> anyhow::Result<File> {
    File::create(path).with_context(|| format!("cannot create {}", path.display()))
}

pub fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let context = || format!("cannot read {}", path.display());
    serde_json::from_slice(&std::fs::read(path).with_context(context)?).with_context(context)
}

pub fn write(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    std::fs::write(path, serde_json::to_vec(value)?)
        .with_context(|| format!("cannot write {}", path.display()))
}
