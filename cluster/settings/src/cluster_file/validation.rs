//! `config validate`: a start's own way from a file to checked settings, without the start.

use std::path::Path;

use anyhow::Context;
use local::exit::Usage;

use super::k3s;
use super::sources::{Resolved, read_sources};
use super::translation::{first, is_kubeadms, label};
use crate::agent::AgentSettings;
use crate::cluster::{Settings, service_ranges};
use crate::flags::find;
use crate::kinds::Kind;
use crate::server::ServerSettings;
use crate::test_cluster::TestSettings;
use crate::{Record, Role, Values, key, keys, kinds, manifests, tls};

/// The checks of a start that belong to a crate above this one.
type FurtherChecks = fn(&Record) -> anyhow::Result<()>;

/// The role that a file with the text `source` is meant for. Returns `None` for kubeadm's files.
pub fn intended_role(source: &str, path: &Path) -> Option<Role> {
    if k3s::is_its_file(source, path) {
        // `validate` reports a file that cannot be read.
        return Some(k3s::intended_role(&k3s::Keys::of_file(path, source).unwrap_or_default()));
    }
    if crate::documents::decode_all(source).is_ok_and(|documents| documents.is_empty()) {
        return Some(Role::Up);
    }
    let document = first(source).filter(|first| !is_kubeadms(first))?;
    let unknown_flags = |role: &Role| {
        let command = role.command();
        let flags = document["flags"].as_object().into_iter().flatten();
        flags.filter(|(name, _)| find(&command, name.trim_start_matches('-')).is_none()).count()
    };
    // An agent ignores the settings of a control plane, so a wrong guess would hide their faults.
    let joins = document["flags"].get(key!("server").name()).is_some();
    [Role::Up, Role::Server, Role::Agent, Role::Test]
        .into_iter()
        .filter(|role| joins || *role != Role::Agent)
        .min_by_key(unknown_flags)
}

/// Makes the checks of a start that need no cluster, and returns the command that the file stands for, without the
/// values of secrets. `source` is the file's text, since a pipe can be read only once.
pub fn validate(
    role: Role,
    source: &str,
    path: &Path,
    further: FurtherChecks,
) -> Result<String, Usage> {
    let mut given = Values::default();
    given.set(key!("config"), Kind::Input, path.display());
    let mut resolved = read_sources(role, given, Path::new("."), &|_| Ok(source.to_owned()))?;
    check(&mut resolved, further).map_err(|error| Usage(format!("{}: {error:#}", label(path))))?;
    let cluster =
        resolved.name.filter(|_| role == Role::Up).map(|name| format!("--cluster={name}"));
    let words = cluster.into_iter().chain(resolved.record.values.redacted().words());
    let words: Vec<String> = words.map(|word| local::quote(&word)).collect();
    Ok(format!("coracle {} {}", role.name(), words.join(" ")))
}

fn check(resolved: &mut Resolved, further: FurtherChecks) -> anyhow::Result<()> {
    resolved.settle_own_version()?;
    let missing_folders =
        if resolved.record.role == Role::Up { resolved.fit(None)? } else { Vec::new() };
    resolved.warn();
    let mut record = resolved.record.clone();
    if !missing_folders.is_empty() {
        // A start creates the folders before it checks these settings.
        record.values.retain(|key| !keys!["mount", "registry-hosts-dir"].contains(&key));
    }
    check_with_inputs(&record)?;
    further(&record)
}

/// As [`Record::check`], and reads the files that a start reads before its components run.
fn check_with_inputs(record: &Record) -> anyhow::Result<()> {
    let settings = match record.role {
        Role::Up => Settings::of(record)?,
        Role::Server => ServerSettings::of(record)?.up,
        Role::Agent => {
            let kubelet = record.settings::<AgentSettings>()?.kubelet;
            kubelet.check()?;
            if let Some(pair) = kubelet.own_pair() {
                let client_ca = kinds::owned(&kubelet.client_ca_file);
                tls::server("the kubelet", pair, client_ca, certs::Protocol::default())
                    .context("--tls-cert-file")?;
            }
            return Ok(());
        }
        Role::Test => {
            let settings = TestSettings::of(record)?;
            settings.parts.scheduler()?;
            // A start builds kustomizations with another program, which may use the network.
            let mut paths = settings.manifests.paths();
            paths.retain(|path| manifests::kustomization(path).is_none());
            manifests::read(&paths).context("--apply")?;
            return settings.api.access.check_inputs();
        }
    };
    service_ranges::check_against_pods(&settings)?;
    settings.check_services()?;
    check_files(&settings)?;
    settings.read_preload()?;
    Ok(())
}

/// Reads the files of settings without which no start of a control plane succeeds.
pub fn check_files(settings: &Settings) -> anyhow::Result<()> {
    settings.api.access.check_inputs()?;
    settings.parts.scheduler()?;
    settings.etcd.tls().context("cannot use the etcd of --etcd-servers").map(drop)
}
