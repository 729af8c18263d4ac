//! A cluster's identity: the UID of its namespace `kube-system`, which all servers share and a restore keeps.

use std::path::Path;

use anyhow::Context;
use local::data_dir::{self, Entry};
use local::reserve;
use serde_json::Value;

/// Copies it into the data directory, for commands that do not open the store.
pub async fn record(admin: &kube::Client, path: &Path) -> anyhow::Result<()> {
    let found =
        kubelet_lite::rest::optional::<Value>(admin, "/api/v1/namespaces/kube-system").await;
    let Some(namespace) = found.context("cannot read the cluster's identity")? else {
        return Ok(());
    };
    let uid = objects::fields::text(&namespace, "metadata.uid");
    if data_dir::identity(path).as_deref() == Some(uid) {
        return Ok(());
    }
    reserve::spend_on(path, || Ok(certs::write_public(&Entry::Identity.at(path), uid.as_bytes())?))
}
