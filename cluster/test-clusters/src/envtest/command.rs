//! The command `coracle envtest`: the folder, or a command whose suites start their servers from it.
//!
//! Each suite keeps servers of its own, as with upstream's programs. They take their rules from a directory, and leave
//! their outcomes there.

use std::ffi::OsString;
use std::fs::File;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

use anyhow::Context;
use local::exit::Usage;
use local::janitor::Scratch;
use run_process::host::runtime;
use serde_json::{Value, json};
use settings::kubernetes_version::KubernetesVersion;

use super::folder;
use super::suite::{DIRECTORY_VARIABLE, ORDER, REFUSAL, VERSION_VARIABLE, chosen_level};
use crate::cluster::CONTROLLER;
use crate::faults::{Fault, Faults};
use crate::rules::RuleBook;
use crate::seeds::{self, Order, Outcome, Search, SuiteOptions, Trial};
use crate::suite;

/// Time for the servers of a suite that was killed to end.
const END_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(10);
/// With these, envtest would use other servers.
const OVERRIDES: [&str; 3] =
    ["USE_EXISTING_CLUSTER", "TEST_ASSET_ETCD", "TEST_ASSET_KUBE_APISERVER"];

#[derive(Debug, clap::Args)]
#[command(mut_group("SuiteOptions", |flags| flags.requires("command")))]
pub struct EnvtestArguments {
    #[command(flatten)]
    version: KubernetesVersion,
    /// Rules for pods and faults, as `coracle test rules set` takes them, for each API server of the command
    #[arg(long, value_name = "FILE", requires = "command")]
    rules: Option<PathBuf>,
    #[command(flatten)]
    suite: SuiteOptions,
    /// A command that runs the suites, such as `make test`
    #[arg(value_name = "COMMAND", trailing_var_arg = true)]
    command: Vec<OsString>,
}

pub fn run(arguments: &EnvtestArguments) -> anyhow::Result<ExitCode> {
    // envtest would hide the server's refusal of a wrong value.
    chosen_level()?;
    let version = arguments.version.for_tests()?.unwrap_or(base::version::Minor::NEWEST);
    version.emulate();
    let folder = folder::prepare(version)?;
    if arguments.command.is_empty() {
        let line = [folder.as_os_str().as_encoded_bytes(), b"\n"].concat();
        return std::io::stdout()
            .write_all(&line)
            .map(|()| ExitCode::SUCCESS)
            .context("cannot print the folder");
    }
    arguments.run(&folder).map(ExitCode::from)
}

impl EnvtestArguments {
    fn run(&self, folder: &Path) -> anyhow::Result<u8> {
        if let Some(trial) = Trial::of_process()? {
            return trial.finish(&self.once(folder, &trial.order, Some(&trial))?).map(|()| 0);
        }
        let of_file = self.rules.as_deref().map(crate::rules::read).transpose();
        let rules = self
            .suite
            .rules(of_file.map_err(|error| Usage(format!("--rules: {error:#}")))?.as_ref())?;
        let mut book = RuleBook::default();
        crate::pods::add_to(
            &mut book,
            (chosen_level()? == Some(crate::cluster::Level::Cluster)).then(Default::default),
        );
        Faults::new(CONTROLLER.to_owned(), None).add_to(&mut book);
        book.set(&json!(rules))
            .map_err(|refusals| Usage(format!("--rules or --fault: {refusals}")))?;
        if self.suite.is_search() {
            return Search::new(&self.suite, rules, CONTROLLER.to_owned(), self.command.len())
                .run(&[Fault::Crash], None);
        }
        let order = Order { rules: Value::Object(rules), ..Order::default() };
        suite::conclude(&self.once(folder, &order, None)?, &self.suite)
    }

    fn once(&self, folder: &Path, order: &Order, trial: Option<&Trial>) -> anyhow::Result<Outcome> {
        let scratch = Scratch::create()?;
        seeds::write(&scratch.path().join(ORDER), order)?;
        let mut command = suite::command(&self.command[0], Path::new("/dev/null"))?;
        command.args(&self.command[1..]).env(DIRECTORY_VARIABLE, scratch.path());
        // With the second, the `setup-envtest` of a Makefile prints the first, and downloads nothing.
        command
            .env("KUBEBUILDER_ASSETS", folder)
            .env("ENVTEST_USE_ENV", "true")
            .env("KUBE_API_TEST_DIR", folder);
        // The folder has the version. make would pass the variable on with the value of its Makefile.
        command.env_remove("ENVTEST_K8S_VERSION");
        match self.version.for_tests()? {
            Some(version) => command.env(VERSION_VARIABLE, version.to_string()),
            None => command.env("MAKEFILES", makefiles(scratch.path())?),
        };
        for name in OVERRIDES {
            command.env_remove(name);
        }
        let code = runtime::block_on(suite::run(&mut command, trial))?;
        if let Ok(refusal) = std::fs::read_to_string(scratch.path().join(REFUSAL)) {
            anyhow::bail!(Usage(refusal));
        }
        let servers = outcomes(scratch.path())?;
        if servers.is_empty() && code == Some(0) {
            eprintln!(
                "warning: no API server of Coracle has reported; the command may have used other programs"
            );
        }
        let mut outcome = Outcome { code, ..Outcome::merge(servers) };
        outcome.describe_run(Vec::new(), String::new());
        Ok(outcome)
    }
}

/// The files that make reads first, with one that passes the Makefile's version to the servers.
fn makefiles(directory: &Path) -> anyhow::Result<OsString> {
    let file = directory.join("version.mk");
    std::fs::write(&file, format!("export {VERSION_VARIABLE} = $(ENVTEST_K8S_VERSION)\n"))?;
    let all = Vec::from_iter(std::env::var_os("MAKEFILES").into_iter().chain([file.into()]));
    Ok(all.join(" ".as_ref()))
}

/// A server holds the lock of its file until it has written it. One that is killed leaves it empty.
fn outcomes(directory: &Path) -> anyhow::Result<Vec<Outcome>> {
    let (mut found, begun) = (Vec::new(), Instant::now());
    for name in base::file::list(directory)?.into_iter().filter(|name| name != ORDER) {
        let (file, path) = (File::open(directory.join(&name))?, directory.join(name));
        while file.try_lock().is_err() && begun.elapsed() < END_TIMEOUT {
            std::thread::sleep(std::time::Duration::from_millis(20));
        }
        found.extend(seeds::read(&path).ok());
    }
    Ok(found)
}
