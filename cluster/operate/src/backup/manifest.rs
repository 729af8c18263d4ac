//! The description at the head of a backup.

use std::io::Read;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use local::command_line::CommandLine;
use local::data_dir::VOLUMES;
use local::data_dir::volumes::Deed;
use serde::{Deserialize, Serialize};
use settings::Record;

use super::inputs::Inputs;
use super::registry::RegistryContent;
use crate::repository::{MAY_BE_BEHIND, Writer};
use crate::volumes::HostPath;

pub const FORMAT: u32 = 1;
pub const MANIFEST: &str = "backup.json";
pub const SNAPSHOT: &str = "store.db";
pub const DATA: &str = "data";
pub const NODES: &str = "nodes";

/// The name of the volume whose directory has this path in a backup.
pub fn volume_at(path: &Path) -> Option<&str> {
    let parent = path.parent()?;
    let is_volume = parent == Path::new(DATA).join(VOLUMES) || parent.parent()? == Path::new(NODES);
    path.file_name()?.to_str().filter(|_| is_volume)
}

#[derive(Debug, Default, Deserialize, Serialize)]
pub struct Manifest {
    pub format: u32,
    pub release: String,
    /// Seconds since 1970.
    pub created: i64,
    pub node: String,
    pub data_dir: PathBuf,
    /// The settings as earlier releases write and read them. Only the command if they were not known.
    pub arguments: CommandLine,
    pub settings: Option<Record>,
    #[serde(default)]
    pub inputs: Inputs,
    /// True if a start in the background has chosen the API's port, and the user has not.
    #[serde(default)]
    pub has_automatic_port: bool,
    /// The directories from which `data_dir` was copied or restored, nearest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub copied_from: Vec<PathBuf>,
    /// Names of the cluster's flags that `settings` leaves out.
    #[serde(default)]
    pub omitted_flags: Vec<String>,
    /// Empty in the backups of earlier releases.
    #[serde(default)]
    pub writer: Writer,
    /// True if no quorum has confirmed the state.
    #[serde(default)]
    pub may_be_behind: bool,
    pub revision: i64,
    pub keys: i64,
    pub volumes: bool,
    #[serde(default)]
    pub volumes_of_other_nodes: usize,
    /// The places of the volumes in `data/volumes` that were read from disks which their classes name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub named_disks: Vec<Deed>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub host_paths: Vec<HostPath>,
    /// The directories of the volumes that the backup lacks. A restore leaves those where they are.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub left_out: Vec<String>,
    pub images: bool,
    /// `None` in the backups of earlier releases, which never hold the registry.
    pub registry: Option<RegistryContent>,
}

impl Manifest {
    pub fn read(stream: &mut dyn Read) -> anyhow::Result<Self> {
        Self::first_of(&mut tar::Archive::new(stream).entries()?)
    }

    pub fn first_of(entries: &mut tar::Entries<'_, impl Read>) -> anyhow::Result<Self> {
        let first = entries.next().context("it is empty")??;
        ensure!(first.path()? == Path::new(MANIFEST), "it is not a backup of Coracle");
        let manifest: Self = serde_json::from_str(&base::textfile::read_from(first, MANIFEST)?)?;
        let Self { format, release, .. } = &manifest;
        ensure!(
            *format == FORMAT,
            "it has format {format}; use coracle {release}, which created it"
        );
        Ok(manifest)
    }
}

impl std::fmt::Display for Manifest {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let volumes = match (self.volumes, self.volumes_of_other_nodes) {
            (false, _) => String::new(),
            (true, 0) => ", volumes".to_owned(),
            (true, others) => format!(", volumes ({others} of other nodes)"),
        };
        let images = if self.images { ", images" } else { "" };
        let registry = match self.registry {
            Some(RegistryContent::Saved) => ", registry",
            Some(RegistryContent::Omitted) => ", without the registry",
            Some(RegistryContent::Empty) | None => "",
        };
        let behind = if self.may_be_behind { MAY_BE_BEHIND } else { "" };
        let mark = if self.inputs.gaps.is_empty() { "" } else { crate::repository::INCOMPLETE };
        write!(
            f,
            "{} keys at revision {}{volumes}{images}{registry}{behind}{mark}",
            self.keys, self.revision
        )
    }
}
