//! A host's files and variables, held against the table.

use std::path::{Path, PathBuf};

use super::parts;
use super::table::{Fate, Subject, TABLE, fate_of_variable};
use crate::cluster_file::Flags;
use crate::cluster_file::k3s::{DATA_DIR, Keys, defaults, service};
use crate::{Role, Values, key};

pub(super) const FIELD: &str = "k3s's default";

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Occasion {
    Start,
    Import,
}

/// A host with k3s's places.
pub struct Site {
    pub occasion: Occasion,
    /// The directory that stands for `/`.
    pub root: PathBuf,
    /// k3s's directory. `None` for a second cluster of a host, which leaves that host's files alone.
    pub directory: Option<PathBuf>,
    /// The names of the variables that have a value.
    pub variables: Vec<String>,
    /// The settings that the user leaves behind.
    pub without: Vec<String>,
}

impl Site {
    /// The host and the variables of this process.
    pub fn for_start(keys: &Keys, flags: &Flags) -> Self {
        let variables = std::env::vars_os().filter(|(_, value)| !value.is_empty());
        Self {
            occasion: Occasion::Start,
            root: PathBuf::from("/"),
            directory: defaults::directory(keys, flags),
            variables: variables.filter_map(|(name, _)| name.into_string().ok()).collect(),
            without: Vec::new(),
        }
    }

    pub(super) fn leaves_out(&self, name: &str) -> bool {
        self.without.iter().any(|left| left.trim_start_matches('-') == name)
    }

    fn path(&self, place: &str) -> Option<PathBuf> {
        let directory = self.directory.as_ref()?;
        Some(place.strip_prefix('/').map_or(directory.join(place), |rest| self.root.join(rest)))
    }

    /// The advice, if the subject is lost on this occasion.
    fn advice(&self, fate: Fate) -> Option<&'static str> {
        match fate {
            Fate::Taken(_) | Fate::Examined(_) | Fate::InUse | Fate::Inherited => None,
            Fate::TakenByImport(advice) => (self.occasion == Occasion::Start).then_some(advice),
            Fate::Lost(advice) => Some(advice),
        }
    }
}

/// Adds the settings that the host's files stand for, and a warning for each file or variable that is not taken.
///
/// It has to follow the translation of the keys, which win over the files.
pub fn add(site: &Site, keys: &Keys, flags: &mut Flags) {
    if let Some(directory) = &site.directory {
        flags.add_own(FIELD, key!("k3s-dir"), &directory.to_string_lossy());
    }
    for (subject, fate) in TABLE {
        let Subject::File(place) = subject else { continue };
        let Some(path) = site.path(place) else { continue };
        if let Fate::Taken(take) = fate {
            take(site, &path, flags);
        }
        if let (Fate::Examined(examine), Occasion::Import) = (fate, site.occasion) {
            examine(&path, flags);
        }
        let is_given = [key!("volumes-dir"), key!("encryption-provider-config")]
            .into_iter()
            .any(|key| flags.value(key).map(Path::new) == Some(path.as_path()))
            || service::reads(&site.root, flags.role, place);
        if let Some(advice) = site.advice(*fate).filter(|_| !is_given && has_content(&path)) {
            flags.remarks.push(format!("{}: {advice}", path.display()));
        }
    }
    for name in &site.variables {
        if let Some(advice) = fate_of_variable(name).and_then(|fate| site.advice(fate)) {
            flags.remarks.push(format!("the variable {name}: {advice}"));
        }
    }
    if flags.role == Role::Server {
        parts::add(site, keys, flags);
    }
}

/// The warning for the host's own node without k3s's settings. Files are not read unasked, since they may be left from
/// another cluster.
pub fn unread(values: &Values) -> Option<String> {
    let is_named = |path: &Path| {
        values.entries().flat_map(|(.., items)| items).any(|item| Path::new(item).starts_with(path))
    };
    let paths = TABLE.iter().filter_map(|row| match row {
        // The registries are read by every node.
        (Subject::File(place), Fate::InUse) if place.starts_with('/') => None,
        (Subject::File(place), Fate::Taken(_) | Fate::InUse) => {
            Some(Path::new(DATA_DIR).join(place))
        }
        _ => None,
    });
    let names: Vec<String> = paths
        .filter(|path| has_content(path) && !is_named(path))
        .map(|path| path.display().to_string())
        .collect();
    (!names.is_empty())
        .then(|| format!("k3s's files are not read without --k3s-defaults: {}", names.join(", ")))
}

/// k3s and its script leave empty files and folders. Only a `.skip` file means something by its name alone.
pub(super) fn has_content(path: &Path) -> bool {
    match std::fs::read_dir(path) {
        Ok(mut entries) => entries.next().is_some(),
        Err(_) => path.metadata().is_ok_and(|file| {
            file.len() > 0
                || path.extension().is_some_and(|ending| ending == crate::manifests::SKIP)
        }),
    }
}
