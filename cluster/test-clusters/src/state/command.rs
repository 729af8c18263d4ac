//! The commands `coracle test save` and `coracle test reset`.

use std::path::PathBuf;

use anyhow::Context;
use base::file::{PRIVATE, Survives};
use http::Method;

use super::State;
use crate::ControlClient;

#[derive(Debug, clap::Args)]
pub struct SaveArguments {
    /// The file for --from or `reset FILE`; it has the cluster's keys and Secrets [default: the cluster's memory]
    file: Option<PathBuf>,
}

#[derive(Debug, clap::Args)]
pub struct ResetArguments {
    /// A file of `save` [default: the last `save` without a file, or else the cluster as it started]
    file: Option<PathBuf>,
}

impl SaveArguments {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        let Some(file) = &self.file else {
            return client.send(Method::POST, "/state", Vec::new()).map(drop);
        };
        // The file is replaced by a rename, which would remove a device such as /dev/null.
        let is_special = std::fs::metadata(file).is_ok_and(|known| !known.is_file());
        anyhow::ensure!(!is_special, "{} is not a regular file; name another", file.display());
        let state = client.send(Method::GET, "/state", Vec::new())?;
        base::file::replace(file, state.as_bytes(), PRIVATE, Survives::ProcessCrash)
            .with_context(|| format!("cannot write {}", file.display()))
    }
}

impl ResetArguments {
    pub fn run(&self, client: &ControlClient) -> anyhow::Result<()> {
        let state = match &self.file {
            Some(file) => State::read(file)?.encode()?,
            None => String::new(),
        };
        client.send(Method::POST, "/reset", state.into_bytes()).map(drop)
    }
}
