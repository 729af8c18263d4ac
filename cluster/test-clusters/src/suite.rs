//! The user's command, as `coracle run` and `coracle envtest` both run it.

use std::ffi::OsStr;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use anyhow::Context;
use tokio::process::Command;

use crate::child::Guarded;
use crate::report::print_summary;
use crate::seeds::{Outcome, SuiteOptions, TRIAL_VARIABLE, Trial};

/// A command that finds no other cluster than that of `kubeconfig`.
pub fn command(program: impl AsRef<OsStr>, kubeconfig: &Path) -> anyhow::Result<Command> {
    let (mut command, go_flags) = (Command::new(program), go_flags());
    command
        // Go would answer from its cache of results, which knows nothing of the cluster and its faults.
        .env("GOFLAGS", format!("-count=1 {go_flags}").trim_end())
        .env("KUBECONFIG", kubeconfig)
        .env(local::choice::confinement::VARIABLE, "1")
        .env("CORACLE", std::env::current_exe().context("cannot find this program's file")?)
        .env_remove(TRIAL_VARIABLE)
        // In a pod, many clients would prefer the cluster around them to KUBECONFIG.
        .env_remove("KUBERNETES_SERVICE_HOST")
        .env_remove("KUBERNETES_SERVICE_PORT");
    Ok(command)
}

/// The variable replaces the flags that `go env -w` has stored, so those are kept too.
fn go_flags() -> String {
    let stored = || {
        let variable =
            |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
        let default =
            if cfg!(target_os = "macos") { "Library/Application Support" } else { ".config" };
        let directory =
            variable("XDG_CONFIG_HOME").or_else(|| Some(variable("HOME")?.join(default)));
        let text =
            std::fs::read_to_string(variable("GOENV").or_else(|| Some(directory?.join("go/env")))?)
                .ok()?;
        text.lines().find_map(|line| line.strip_prefix("GOFLAGS=")).map(str::to_owned)
    };
    std::env::var("GOFLAGS")
        .ok()
        .filter(|flags| !flags.is_empty())
        .or_else(stored)
        .unwrap_or_default()
}

/// Returns the exit code as a shell tells it; `None` if the command has not ended within the trial's time.
pub async fn run(command: &mut Command, trial: Option<&Trial>) -> anyhow::Result<Option<u8>> {
    let mut child = match Guarded::foreground(command) {
        Ok(child) => child,
        Err(error) => {
            eprintln!("error: {}", local::output::error_text(&error));
            let kind = error.downcast_ref::<std::io::Error>().map(std::io::Error::kind);
            return Ok(Some(if kind == Some(ErrorKind::NotFound) { 127 } else { 126 }));
        }
    };
    let limit = trial.and_then(|trial| trial.order.time_limit).unwrap_or(base::time::FOREVER);
    tokio::time::timeout(limit, child.wait()).await.ok().transpose()
}

/// Tells the user of a run outside of a search, and returns its exit code.
pub fn conclude(outcome: &Outcome, options: &SuiteOptions) -> anyhow::Result<u8> {
    outcome.idle.iter().for_each(|warning| eprintln!("warning: {warning}"));
    if outcome.code != Some(0) {
        print_summary(&outcome.report);
    }
    if let Some(file) = &options.report {
        file.write(&outcome.report)?;
    }
    outcome.code.context("the command has not ended")
}
