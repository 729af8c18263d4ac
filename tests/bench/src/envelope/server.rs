//! Connections to the measured API, and its answers as JSON.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use bytes::Bytes;
use http_body_util::BodyExt;
use rustls::ClientConfig;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::api::{self, Client, JSON};
use crate::cluster::Cluster;

/// Time for one step, such as the start of a Deployment, after which the run has failed.
const TIMEOUT: Duration = Duration::from_secs(900);

#[derive(Clone)]
pub struct Server {
    host: String,
    tls: Arc<ClientConfig>,
}

impl Server {
    pub fn of(cluster: &Cluster) -> anyhow::Result<Self> {
        Ok(Self { host: cluster.apiserver()?, tls: api::tls(cluster)? })
    }

    pub async fn connect(&self) -> anyhow::Result<Client> {
        Client::connect(&self.host, self.tls.clone()).await
    }
}

pub async fn write(
    client: &mut Client,
    method: &str,
    path: &str,
    body: &Value,
) -> anyhow::Result<()> {
    client.request(method, path, body.to_string().into()).await.map(drop)
}

pub async fn get<T: DeserializeOwned>(client: &mut Client, path: &str) -> anyhow::Result<T> {
    let body = client.send("GET", path, JSON, Bytes::new()).await?;
    Ok(serde_json::from_slice(&body.collect().await?.to_bytes())?)
}

/// Reads `path` at an interval until the answer is as wanted.
pub async fn until<T: DeserializeOwned>(
    client: &mut Client,
    path: &str,
    interval: Duration,
    holds: impl Fn(T) -> bool,
) -> anyhow::Result<()> {
    let begun = Instant::now();
    loop {
        tokio::time::sleep(interval).await;
        if holds(get(client, path).await?) {
            return Ok(());
        }
        ensure!(begun.elapsed() < TIMEOUT, "{path} is not as expected after {TIMEOUT:?}");
    }
}
