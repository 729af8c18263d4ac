//! The secret settings of a server, which `settings.json` lacks, on their way through a restart.
//!
//! They are read again from where the process got them, and its successor gets them in a private file for `--config`.
//! Flags would show in the process list, and variables would reach the programs that the server runs.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::ensure;
use base::order::CollectOrdered;
use local::command_line::CommandLine;
use local::data_dir::Entry;
use local::files;
use serde_json::json;
use settings::cluster_file::{API_VERSION, resolve};
use settings::kinds::Kind;
use settings::{Key, Record, Recorded, key, keys};

/// A host that has joined starts without this setting.
const JOIN_TOKEN: Key = key!("token");
const AGENT_TOKEN: Key = key!("agent-token");

/// Values by the names of their flags.
#[derive(Default)]
pub struct SecretSettings(BTreeMap<String, String>);

impl SecretSettings {
    /// Refuses a server with a secret that cannot be read again. `environment` is as in `/proc`.
    pub fn from_process(
        pid: u32,
        working_directory: &Path,
        environment: &[u8],
        data_dir: &Path,
    ) -> anyhow::Result<Self> {
        let given = Record::unresolved(&CommandLine::of_process(pid)?.0, working_directory)?;
        let recorded = Recorded::read(data_dir)?.filter(|recorded| recorded.pid == pid);
        Self::find(given, working_directory, environment, &recorded.unwrap_or_default())
    }

    fn find(
        mut given: Record,
        working_directory: &Path,
        environment: &[u8],
        recorded: &Recorded,
    ) -> anyhow::Result<Self> {
        if let Some(file) = variable(environment, "K3S_CONFIG_FILE")
            && !given.values.has(key!("config"))
        {
            given.values.set(key!("config"), Kind::Input, working_directory.join(file).display());
        }
        let resolved = resolve_again(&given, working_directory);
        let entries = resolved.as_ref().unwrap_or(&given).values.entries();
        let mut found = entries
            .filter(|(name, kind, _)| *kind == Kind::Secret && *name != JOIN_TOKEN)
            .filter_map(|(name, _, items)| Some((name.to_string(), items.last()?.clone())))
            .collect_map();
        let mut needed = lasting_names(recorded);
        if recorded.variables.is_some() {
            if let Some(token) = variable(environment, "K3S_AGENT_TOKEN") {
                found.entry(AGENT_TOKEN.to_string()).or_insert_with(|| token.to_owned());
            }
            found.retain(|name, _| needed.contains(&name.as_str()));
        } else if resolved.is_err() && variable(environment, "AWS_SECRET_ACCESS_KEY").is_none() {
            // An earlier release has recorded no names. Its agent token lives on in the store, but its keys do not.
            let repository =
                recorded.record.values.get(key!("backup-repository")).unwrap_or_default();
            needed.extend(
                repository.starts_with("s3://").then_some(key!("backup-s3-secret-key").name()),
            );
        }
        needed.retain(|name| !found.contains_key(*name));
        let cause = match resolved {
            Ok(_) => "the file of --config no longer has the value".to_owned(),
            Err(error) => format!("{error:#}"),
        };
        ensure!(
            needed.is_empty(),
            "a restart would lose --{}: {cause}; put the file back, or restart the server with one that stays",
            needed.join(", --")
        );
        Ok(Self(found))
    }

    /// The flag that gives a server the file of [`Self::save`].
    pub fn flag(&self, data_dir: &Path) -> Option<String> {
        let file = Entry::SecretSettings.at(data_dir);
        (!self.0.is_empty()).then(|| key!("config").flag(file.display()))
    }

    pub fn save(&self, data_dir: &Path) -> anyhow::Result<()> {
        if self.0.is_empty() {
            return Ok(());
        }
        // A file without a runtime would stand for containers. A flag overrides this one.
        let document = json!({
            "apiVersion": API_VERSION, "kind": "Cluster", "runtime": "auto", "flags": self.0,
        });
        let file = Entry::SecretSettings.at(data_dir);
        files::write(&file, files::PRIVATE, &serde_json::to_vec_pretty(&document)?)
    }
}

/// Names the secrets that a command line lacks if it is made from the directory's record.
pub fn note_unrecorded(data_dir: &Path) {
    let Ok(Some(recorded)) = Recorded::read(data_dir) else { return };
    let names = lasting_names(&recorded);
    if !names.is_empty() {
        eprintln!(
            "note: secrets are not recorded, so add --{} to the command below",
            names.join(", --")
        );
    }
}

/// The secrets that each start needs, unlike a join token.
pub fn lasting_names(recorded: &Recorded) -> Vec<&str> {
    recorded.secret_keys().filter(|key| *key != JOIN_TOKEN).map(Key::name).collect()
}

fn resolve_again(given: &Record, working_directory: &Path) -> anyhow::Result<Record> {
    let mut values = given.values.clone();
    if let Some(file) = values.get(key!("config")) {
        let is_descriptor =
            ["/dev/fd/", "/dev/stdin", "/proc/"].iter().any(|it| file.starts_with(it));
        let is_pipe = Path::new(file).metadata().is_ok_and(|found| !found.is_file());
        ensure!(file != "-" && !is_descriptor && !is_pipe, "--config {file} cannot be read twice");
    }
    // These files have no secrets, and may be gone.
    values.retain(|name| !keys!["kubelet-config", "kubelet-env-file"].contains(&name));
    Ok(resolve(given.role, values, working_directory)?.record)
}

fn variable<'a>(environment: &'a [u8], name: &str) -> Option<&'a str> {
    let mut entries = environment.split(|byte| *byte == 0);
    entries.find_map(|entry| std::str::from_utf8(entry).ok()?.strip_prefix(name)?.strip_prefix('='))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_found_at_its_source_or_the_restart_is_refused() -> anyhow::Result<()> {
        let directory = tempfile::tempdir()?;
        let path = directory.path();
        SecretSettings([(AGENT_TOKEN.to_string(), "filed".to_owned())].into()).save(path)?;
        let recorded = Recorded {
            variables: Some(Vec::new()),
            secrets: vec![AGENT_TOKEN.to_string(), JOIN_TOKEN.to_string()],
            ..Recorded::default()
        };
        for (line, environment, expected) in [
            ("server --agent-token=typed --token=spent", "", Some("typed")),
            ("server --agent-token=typed --config=gone", "", Some("typed")),
            ("server --config=secret-settings.json", "", Some("filed")),
            ("server", "A=b\0K3S_CONFIG_FILE=secret-settings.json\0", Some("filed")),
            ("server", "K3S_AGENT_TOKEN_FILE=a\0K3S_AGENT_TOKEN=set\0", Some("set")),
            ("server --config=gone", "", None),
            ("server --config=-", "", None),
        ] {
            let given = Record::unresolved(&CommandLine::from(line).0, path)?;
            let found = SecretSettings::find(given, path, environment.as_bytes(), &recorded);
            let values = found.ok().map(|found| found.0.into_values().collect::<String>());
            assert_eq!(values.as_deref(), expected, "{line}");
        }
        Ok(())
    }
}
