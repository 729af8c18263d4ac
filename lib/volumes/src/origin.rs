//! The part of a data directory's past that decides which volumes it may use.

use std::path::{Path, PathBuf};
use std::{fs, io};

use base::file::{self, Survives};
use serde::{Deserialize, Serialize};

/// Content of `volumes.json`. No backup holds the file, and a copy's first start replaces it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Origin {
    /// Unix time until which an earlier release or another distribution has run this node. Those mount the path that
    /// a PersistentVolume names, so volumes up to that age may be in use there.
    pub inherited_until: Option<i64>,
    /// The data directory from which this one was copied or restored.
    pub copy_of: Option<PathBuf>,
}

impl Origin {
    pub const FILE: &str = "volumes.json";

    /// `None` if this release has neither started nor restored the directory.
    pub fn read(data_dir: &Path) -> io::Result<Option<Self>> {
        let path = data_dir.join(Self::FILE);
        let Some(text) = file::optional(fs::read(&path))? else { return Ok(None) };
        serde_json::from_slice(&text).map(Some).map_err(|error| {
            let path = path.display();
            io::Error::other(format!("{path} is damaged ({error}); replace its content with {{}}"))
        })
    }

    pub fn write(&self, data_dir: &Path) -> io::Result<()> {
        let text = serde_json::to_vec(self)?;
        file::replace(&data_dir.join(Self::FILE), &text, file::PRIVATE, Survives::PowerLoss)
    }
}
