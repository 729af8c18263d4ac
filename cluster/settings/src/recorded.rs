//! `settings.json`: the one record of a data directory's settings.
//!
//! A start writes it once it has succeeded, and a restore brings it along with the store. Paths within the directory
//! are recorded relative to it, so the record also holds in a directory that was moved or copied.

use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::data_dir::{self, Entry};
use local::{files, reserve};
use serde::{Deserialize, Serialize};

use crate::kinds::Kind;
use crate::{Key, Record, Values, key};

const FORMAT: u32 = 1;

#[derive(Deserialize, Serialize)]
struct File {
    format: u32,
    pid: u32,
    /// The settings as the process had them. Earlier releases read only these, and need absolute paths.
    #[serde(flatten)]
    record: Record,
    /// The settings with paths within the directory, relative to it. They take precedence.
    relative: Option<Values>,
    variables: Option<Vec<String>>,
    #[serde(default)]
    secrets: Vec<String>,
    /// False in a record of 0.3.0 or earlier, whose pods may be simulated although no setting says so.
    #[serde(default)]
    names_simulation: bool,
}

/// The settings of a directory's last successful start or restore, with paths for the directory's present place.
#[derive(Clone, Debug, Default)]
pub struct Recorded {
    pub record: Record,
    /// The writer. Another process that holds the directory is still starting.
    pub pid: u32,
    /// Names of the settings that environment variables gave. Earlier releases have not recorded them.
    pub variables: Option<Vec<String>>,
    /// Names of the settings that are left out because their values are secret.
    pub secrets: Vec<String>,
    /// The place at which the record was written, if the directory has been moved or copied since.
    pub former_place: Option<PathBuf>,
}

impl Recorded {
    /// `None` before the first start, and after a release that does not write the record has run.
    pub fn read(data_dir: &Path) -> anyhow::Result<Option<Self>> {
        if !Entry::Settings.at(data_dir).exists() || data_dir::has_stale_settings(data_dir) {
            return Ok(None);
        }
        Self::parse(data_dir).map(Some)
    }

    pub fn secret_keys(&self) -> impl Iterator<Item = Key<'_>> {
        self.secrets.iter().map(|name| Key::unchecked(name))
    }

    pub fn is_from_variable(&self, key: Key) -> bool {
        self.variables.iter().flatten().any(|variable| variable == key.name())
    }

    pub(crate) fn parse(data_dir: &Path) -> anyhow::Result<Self> {
        let name = Entry::Settings.at(data_dir);
        let file: File = files::read_json(&name).context(
            "the cluster's settings are not known; start it with its flags, which records them again",
        )?;
        ensure!(file.format == FORMAT, "{} is of a later release; use that one", name.display());
        let File { pid, mut record, relative, variables, secrets, names_simulation, .. } = file;
        let named_place = record.values.get(key!("data-dir")).map(PathBuf::from);
        let place = named_place.or_else(|| data_dir::default_path().ok());
        let former_place = place.filter(|place| !files::is_same(place, data_dir));
        if let Some(former) = &former_place {
            let present = std::path::absolute(data_dir)?;
            let relative = relative.unwrap_or_else(|| record.values.relative_to(former));
            record.values.overlay(relative.anchored_in(&present));
            record.values.set(key!("data-dir"), Kind::Directory, present.display());
        }
        if !names_simulation {
            record.name_former_simulation(data_dir);
        }
        Ok(Self { record, pid, variables, secrets, former_place })
    }
}

impl Record {
    /// Records the settings for this process, with those of its variables and without secrets.
    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let record = self.with_environment();
        let secrets = record.values.entries().filter(|(_, kind, _)| *kind == Kind::Secret);
        let secrets = secrets.map(|(name, ..)| name.to_string()).collect();
        let record = record.without_secrets();
        // A restore writes into a staging directory.
        let place = record.values.get(key!("data-dir")).map_or(path, Path::new);
        let file = File {
            format: FORMAT,
            pid: std::process::id(),
            relative: Some(record.values.relative_to(place)),
            variables: Some(record.names_from_environment()),
            secrets,
            names_simulation: true,
            record,
        };
        let text = serde_json::to_vec_pretty(&file)?;
        reserve::spend_on(path, || files::write(&Entry::Settings.at(path), files::PRIVATE, &text))
    }

    /// Adds the settings that this process's variables give.
    pub(crate) fn with_environment(&self) -> Self {
        let mut record = self.clone();
        record.values.overlay(self.values.left_to_environment(&self.role.command()));
        record
    }

    /// Compares values, because the restart of an upgrade passes the variables' settings as flags too.
    fn names_from_environment(&self) -> Vec<String> {
        let environment = Values::default().left_to_environment(&self.role.command());
        let is_used = |key: &Key| self.values.get(*key) == environment.get(*key);
        environment.names().filter(is_used).map(|key| key.to_string()).collect()
    }
}

#[cfg(all(test, feature = "node"))]
mod tests {
    use local::command_line::CommandLine;

    use super::*;

    #[test]
    fn paths_within_the_directory_follow_it_and_secrets_leave_only_their_names()
    -> anyhow::Result<()> {
        for is_of_earlier_release in [false, true] {
            let root = tempfile::tempdir()?;
            let settings_in = |place: &str| {
                let line = format!(
                    "server --data-dir={place} --token-auth-file={place}/tokens --mount={place}/src:/src \
                     --apply=old-manifests --apply={place}/app.yaml --agent-token=sesame"
                );
                Record::unresolved(&CommandLine::from(line.as_str()).0, root.path())
            };
            let old = root.path().join("old");
            let new = root.path().join("new");
            std::fs::create_dir(&old)?;
            settings_in("old")?.write(&old)?;
            std::fs::rename(&old, &new)?;
            let mut file: File = files::read_json(&Entry::Settings.at(&new))?;
            let relative = file.relative.take().context("no relative paths")?;
            assert_eq!(relative.get(key!("token-auth-file")), Some("./tokens"));
            if is_of_earlier_release {
                std::fs::write(Entry::Settings.at(&new), serde_json::to_vec(&file)?)?;
            }
            let recorded = Recorded::parse(&new)?;
            assert_eq!(recorded.record, settings_in("new")?.with_environment().without_secrets());
            assert_eq!(recorded.former_place, Some(old));
            assert_eq!(recorded.secrets, ["agent-token"]);
        }
        Ok(())
    }
}
