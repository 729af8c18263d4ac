//! `run.json`: pid and addresses of the running cluster, for other programs on this host.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, Deserialize, Serialize)]
pub struct RunFile {
    pub pid: u32,
    pub apiserver: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peer: Option<String>,
    /// `localhost:PORT`, as in the names of its images.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub registry: Option<String>,
    pub kubeconfig: PathBuf,
}

impl RunFile {
    /// Writes the file atomically.
    pub fn write(&self, path: &Path) -> anyhow::Result<()> {
        let text = serde_json::to_vec(self)?;
        local::reserve::spend_on(base::file::parent(path), || Ok(certs::write_public(path, &text)?))
    }
}
