//! `server.json`: facts that a server needs before its store is open.

use std::path::Path;
use std::sync::{Mutex, PoisonError};

use anyhow::Context;
use serde::{Deserialize, Serialize};

const FILE: &str = local::data_dir::Entry::Server.name();

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default, rename_all = "camelCase")]
pub struct State {
    /// Empty until the server has a store and, if it joins, asks for its vote.
    pub name: String,
    pub peer_url: String,
    /// URLs of the other servers. With them, a server that has lost its store joins again and does not
    /// found an empty cluster that its agents would believe.
    pub others: Vec<String>,
    /// URLs of the servers that the last recovery has given up. If they return, they are a second cluster.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub abandoned: Vec<String>,
    /// Peer URLs of the server against which this one has won at the witness, until there is a pair again.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub outvoted: Vec<String>,
    pub has_joined: bool,
    /// The [place](Self::place) of the cluster that it joined, if that was a copy beside its original. The two stores
    /// have the same identity, so nothing else keeps this server's backups apart from the original's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joined_copy: Option<String>,
    /// True from a join until it asks for its vote. The store then has nothing that the others lack.
    pub has_no_vote: bool,
    /// The member of the last join. A disk that is mounted later may bring the store of another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub joining_member: Option<u64>,
    pub is_removed: bool,
}

impl State {
    /// `HOST:DIRECTORY`, by which a backup names its writer.
    pub fn place(data_dir: &Path) -> std::io::Result<String> {
        Ok(format!("{}:{}", local::node_name::host_name(), data_dir.canonicalize()?.display()))
    }

    pub fn read(data_dir: &Path) -> anyhow::Result<Self> {
        let path = data_dir.join(FILE);
        if !path.exists() {
            return Ok(Self::default());
        }
        let state = serde_json::from_str(&base::textfile::read(&path)?);
        state.with_context(|| {
            format!(
                "{} is damaged; remove it, and start with the server's --node-name",
                path.display()
            )
        })
    }

    pub fn update(data_dir: &Path, change: impl FnOnce(&mut Self)) -> anyhow::Result<()> {
        // Several tasks update the file, and a lost `has_no_vote` would set a voter's store aside.
        static UPDATING: Mutex<()> = Mutex::new(());
        let _one = UPDATING.lock().unwrap_or_else(PoisonError::into_inner);
        let old = Self::read(data_dir)?;
        let mut new = old.clone();
        change(&mut new);
        if new != old {
            let (path, text) = (data_dir.join(FILE), serde_json::to_vec_pretty(&new)?);
            local::reserve::spend_on(data_dir, || Ok(certs::write_public(&path, &text)?))?;
        }
        Ok(())
    }
}
