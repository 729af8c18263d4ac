//! One run of a search in a process of its own, and the files by which the two processes talk.

use std::fs::File;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use anyhow::Context;
use local::exit::Usage;
use local::progress::Progress;
use run::host::runtime;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use tokio::process::Command;

use super::finding::Symptom;
use crate::cluster::child::Guarded;
use crate::cluster::janitor::Scratch;
use crate::cluster::log;
use crate::faults::{FaultRule, Faults, Site};
use crate::report::Report;

/// Names the directory of a trial.
pub const TRIAL_VARIABLE: &str = "CORACLE_INTERNAL_TRIAL";
const ORDER: &str = "order.json";
const OUTCOME: &str = "outcome.json";
const OUTPUT: &str = "output";
const CONTROLLER_OUTPUT: &str = "controller";

#[derive(Serialize, Deserialize)]
pub struct Order {
    /// In the place of `--rules`.
    pub rules: Value,
    pub time_limit: Option<Duration>,
}

#[derive(Serialize, Deserialize)]
pub struct Outcome {
    /// The command's exit code; `None` if the time ran out.
    pub code: Option<u8>,
    /// The rules that fired.
    pub fired: Vec<FaultRule>,
    pub sites: Vec<(Site, u64)>,
    pub report: Report,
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
    scratch: Scratch,
}

impl Trial {
    /// `None` unless a search has started this process.
    pub fn of_process() -> anyhow::Result<Option<Self>> {
        let Some(directory) = std::env::var_os(TRIAL_VARIABLE).map(PathBuf::from) else {
            return Ok(None);
        };
        Ok(Some(Self { order: read(&directory.join(ORDER))?, directory }))
    }

    pub fn controller_output(&self) -> anyhow::Result<File> {
        create(&self.directory.join(CONTROLLER_OUTPUT))
    }

    pub fn finish(&self, code: Option<u8>, faults: &Faults, report: Report) -> anyhow::Result<()> {
        let outcome = Outcome { code, fired: faults.fired(), sites: faults.sites(), report };
        write(&self.directory.join(OUTCOME), &outcome)
    }
}

impl Order {
    /// Fails only if the trial could not judge the suite, as when the cluster does not start. `progress` ends
    /// before anything is printed.
    pub fn perform(&self, progress: Progress) -> anyhow::Result<Finished> {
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
        drop(progress);
        if !directory.join(OUTCOME).exists() {
            show(directory)?;
            let text = "the run could not be started; its output is above".to_owned();
            return Err(if code == 2 { Usage(text).into() } else { anyhow::Error::msg(text) });
        }
        Ok(Finished { outcome: read(&directory.join(OUTCOME))?, took: started.elapsed(), scratch })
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

    pub fn ending(&self) -> String {
        match self.outcome.code {
            Some(code) => format!("exit code {code}"),
            None => format!("stopped after {:.1} s; see --run-timeout", self.took.as_secs_f64()),
        }
    }

    pub fn symptom(&self) -> anyhow::Result<Symptom> {
        let output = std::fs::read(self.scratch.path().join(OUTPUT))?;
        Ok(Symptom::of(&String::from_utf8_lossy(&output)))
    }

    /// Prints the end of the controller's output and all of the command's, on standard error.
    pub fn show(&self) -> anyhow::Result<()> {
        show(self.scratch.path())
    }
}

fn show(directory: &Path) -> anyhow::Result<()> {
    if let Some(file) = base::file::optional(File::open(directory.join(CONTROLLER_OUTPUT)))? {
        let text = log::tail(&file)?;
        if !text.is_empty() {
            eprintln!("--- the end of the controller's output\n{}", text.trim_end());
        }
    }
    eprintln!("--- the output of the run");
    std::io::copy(&mut File::open(directory.join(OUTPUT))?, &mut std::io::stderr())?;
    eprintln!("---");
    Ok(())
}

fn create(path: &Path) -> anyhow::Result<File> {
    File::create(path).with_context(|| format!("cannot create {}", path.display()))
}

fn read<T: DeserializeOwned>(path: &Path) -> anyhow::Result<T> {
    let context = || format!("cannot read {}", path.display());
    serde_json::from_slice(&std::fs::read(path).with_context(context)?).with_context(context)
}

fn write(path: &Path, value: &impl Serialize) -> anyhow::Result<()> {
    std::fs::write(path, serde_json::to_vec(value)?)
        .with_context(|| format!("cannot write {}", path.display()))
}
