//! The servers of a suite: their end with it, and the level that `CORACLE_ENVTEST` chooses.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context;
use apiserver::access::{DefaultRoles, Mode};
use base::version::Minor;
use clap::ValueEnum;
use local::exit::Usage;
use settings::kubernetes_version::KubernetesVersion;
use tempfile::TempDir;

use super::folder;
use crate::cluster::{Controls, Level, Setup};
use crate::seeds::{self, Order};

const VARIABLE: &str = "CORACLE_ENVTEST";
/// Names the directory that has the order of `coracle envtest COMMAND`, and gets the outcomes.
pub(super) const DIRECTORY_VARIABLE: &str = "CORACLE_INTERNAL_SUITE";
/// Has the version that was chosen, or else a Makefile's `ENVTEST_K8S_VERSION`, which make does not export.
pub(super) const VERSION_VARIABLE: &str = "CORACLE_INTERNAL_VERSION";
pub(super) const REFUSAL: &str = "refusal.txt";
pub(super) const ORDER: &str = "order.json";
/// A few round trips between kube-apiserver and etcd on a busy machine.
const HEAD_START: Duration = Duration::from_millis(20);

/// envtest gives its servers process groups of their own, so nothing else stops them when the suite is killed.
/// Started from anywhere else, a server outlives its parent.
pub fn end_with_suite() -> anyhow::Result<()> {
    if folder::is_origin() { run_process::host::parent::end_with_parent() } else { Ok(()) }
}

/// Suites count on their controller to see a pod's `deletionTimestamp` before the pod goes. Upstream's slower
/// writes leave it the time.
pub fn head_start() -> Duration {
    if folder::is_origin() { HEAD_START } else { Duration::ZERO }
}

/// The version of this API server. For a suite, these stand in for the flag, in this order: the choice of the command
/// around it, a folder of an earlier version, and the variable.
pub fn version(flag: KubernetesVersion) -> Result<Option<Minor>, Usage> {
    if !folder::is_origin() || flag.kubernetes_version.is_some() {
        return Ok(flag.kubernetes_version);
    }
    let of_folder = folder::version().filter(|version| *version != Minor::NEWEST);
    let chosen = |of_command: Option<Minor>| {
        KubernetesVersion { kubernetes_version: of_command.or(of_folder) }.for_tests()
    };
    version_of_command().and_then(chosen).inspect_err(tell_command)
}

fn version_of_command() -> Result<Option<Minor>, Usage> {
    let given = std::env::var(VERSION_VARIABLE).ok().filter(|text| !text.is_empty());
    let refusal = |fault| {
        Usage(format!(
            "the Makefile's ENVTEST_K8S_VERSION: {fault}; choose another with --kubernetes-version"
        ))
    };
    given.map(|text| text.trim().parse().map_err(refusal)).transpose()
}

/// envtest hides why a server does not start.
fn tell_command(refusal: &Usage) {
    let file = std::env::var_os(DIRECTORY_VARIABLE).map(|suite| Path::new(&suite).join(REFUSAL));
    if let Some(Err(error)) = file.map(|file| std::fs::write(file, &refusal.0)) {
        tracing::warn!(%error, "cannot tell `coracle envtest` of the refusal");
    }
}

/// The level of this API server. `None` is a plain one, without the controls of a test cluster.
pub fn level() -> Result<Option<Level>, Usage> {
    if folder::is_origin() {
        let is_ordered = std::env::var_os(DIRECTORY_VARIABLE).is_some();
        return Ok(chosen_level()?.or(is_ordered.then_some(Level::Api)));
    }
    if std::env::var_os(VARIABLE).is_some_and(|value| !value.is_empty()) {
        tracing::warn!("{VARIABLE} has no effect outside of the folder of `coracle envtest`");
    }
    Ok(None)
}

pub(super) fn chosen_level() -> Result<Option<Level>, Usage> {
    let Some(value) = std::env::var_os(VARIABLE).filter(|value| !value.is_empty()) else {
        return Ok(None);
    };
    let value = value.to_string_lossy();
    let refusal = |_| Usage(format!("{VARIABLE} is {value:?}; use api, cleanup or cluster"));
    Level::from_str(&value, false).map(Some).map_err(refusal)
}

/// Fits a suite's configuration to the level. The directory has to outlive the controls.
pub fn prepare(
    level: Level,
    serving_certificate: &Path,
    config: &mut apiserver::Config,
) -> anyhow::Result<(Controls, TempDir)> {
    // envtest asks for RBAC alone with upstream's roles, which would refuse our components.
    let access = &mut config.access;
    if level != Level::Api {
        access.default_roles = DefaultRoles::All;
    }
    let knows_nodes = access.authorizers.iter().any(|(_, mode)| matches!(mode, Mode::Node));
    if level == Level::Cluster && !knows_nodes {
        access.authorizers.insert(0, ("node".to_owned(), Mode::Node));
    }
    let directory = tempfile::Builder::new().prefix("coracle-envtest-").tempdir();
    let directory = directory
        .context("cannot create a temporary directory; choose another place with $TMPDIR")?;
    let defaults = settings::Values::default().part()?;
    let mut setup = Setup::new(level, defaults, directory.path().to_owned());
    // No flag names the authority, and Go's clients accept the certificate in its place.
    setup.root_ca = Some(base::textfile::read(serving_certificate)?);
    if let Some(suite) = std::env::var_os(DIRECTORY_VARIABLE).map(PathBuf::from) {
        let order: Order = seeds::read(&suite.join(ORDER))?;
        order.patience.into_iter().for_each(|patience| setup.faults.polls.be_patient(patience));
        let (file, _) = tempfile::NamedTempFile::new_in(suite)?.keep()?;
        file.lock()?;
        (setup.rules, setup.outcome_file) = (Some(order.rules), Some(file));
    }
    Ok((Controls::prepare(setup, config)?, directory))
}
