//! A server under measurement, and concurrent requests to it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;
use rustls::ClientConfig;
use tokio::task::JoinSet;

use crate::api::Client;
use crate::process;

const SERVED_TIMEOUT: Duration = Duration::from_secs(60);

pub struct Server {
    pub host: String,
    pub tls: Arc<ClientConfig>,
    pub pids: Vec<u32>,
    /// Time from the start to readiness.
    pub ready: Duration,
}

impl Server {
    pub async fn client(&self) -> anyhow::Result<Client> {
        Client::connect(&self.host, self.tls.clone()).await
    }

    /// The sum of a figure over its processes.
    pub fn sum(&self, figure: fn(u32) -> anyhow::Result<f64>) -> anyhow::Result<f64> {
        self.pids.iter().copied().map(figure).sum()
    }

    pub fn cpu_seconds(&self) -> anyhow::Result<f64> {
        self.sum(|pid| Ok(process::cpu(pid)?.as_secs_f64()))
    }

    /// Repeats a GET until it succeeds.
    pub async fn until_served(&self, path: &str, interval: Duration) -> anyhow::Result<()> {
        let started = Instant::now();
        loop {
            match async { self.client().await?.request("GET", path, Bytes::new()).await }.await {
                Err(_) if started.elapsed() < SERVED_TIMEOUT => tokio::time::sleep(interval).await,
                outcome => return outcome.map(drop),
            }
        }
    }

    /// Sends `count` requests, each a path and a body, over `clients` connections; returns requests per
    /// second.
    pub async fn rate(
        &self,
        clients: usize,
        count: usize,
        method: &'static str,
        request: impl Fn(usize) -> (String, Bytes),
    ) -> anyhow::Result<f64> {
        let mut shares = Vec::new();
        for first in 0..clients {
            let requests: Vec<_> = (first..count).step_by(clients).map(&request).collect();
            shares.push((self.client().await?, requests));
        }
        let started = Instant::now();
        let mut tasks = JoinSet::new();
        for (mut client, requests) in shares {
            tasks.spawn(async move {
                for (path, body) in requests {
                    client.request(method, &path, body).await?;
                }
                anyhow::Ok(())
            });
        }
        tasks.join_all().await.into_iter().collect::<anyhow::Result<()>>()?;
        Ok(count as f64 / started.elapsed().as_secs_f64())
    }
}
