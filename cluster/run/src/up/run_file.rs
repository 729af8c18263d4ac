//! `run.json`: pid and addresses of the running cluster, for other programs on this host.

use std::path::{Path, PathBuf};

use anyhow::Context;
use local::data_dir::{self, Entry};
use local::reserve;
use run_process::supervisor::Stage;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use settings::cluster::Settings;
use settings::key;

use super::listeners::Urls;
use super::space;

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
    pub fn new(urls: &Urls, registry: Option<String>, kubeconfig: PathBuf) -> Self {
        let Urls { apiserver, client, peer } = urls.clone();
        Self { pid: std::process::id(), apiserver, client, peer, registry, kubeconfig }
    }

    /// Writes the cluster's settings, its identity and this file. It is the last step of a start, so that wrong
    /// settings do not replace those that have worked. Without space, jobs in `stage` do it later.
    pub async fn record(
        self,
        stage: &Stage,
        options: &Settings,
        admin: kube::Client,
        data_dir: &Path,
    ) -> anyhow::Result<()> {
        let with = (options.record.clone(), admin, data_dir.to_owned());
        space::now_or_later(stage, "settings", with, |(record, admin, path)| async move {
            record.write(&path)?;
            // The directory's identity is that of the store in it.
            match record.values.has(key!("memory")) {
                true => Ok(()),
                false => record_identity(&admin, &path).await,
            }
        })
        .await?;
        let with = (serde_json::to_vec(&self)?, data_dir.to_owned());
        space::now_or_later(stage, "run-file", with, |(text, path)| async move {
            local::reserve::spend_on(&path, || {
                Ok(certs::write_public(&Entry::Run.at(&path), &text)?)
            })
        })
        .await
    }
}

/// Copies the cluster's identity into the data directory, for commands that do not open the store.
async fn record_identity(admin: &kube::Client, path: &Path) -> anyhow::Result<()> {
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
