//! An agent's tunnel to each server, through which logs, exec and metrics reach a node behind NAT.

use std::collections::HashMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use anyhow::ensure;
use axum::body::Body;
use axum::http::header::{CONNECTION, HOST, UPGRADE};
use axum::http::{Request, StatusCode, Uri};
use certs::LiveClient;
use client::backoff::{Backoff, Bounds};
use client::https::Kubeconfig;
use http_client::reverse::{self, PROTOCOL};
use http_client::{Connector, Proxy, Versions};
use hyper_util::rt::TokioIo;
use run_process::control::PREFIX;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::AbortOnDropHandle;

/// Interval at which the list of servers is read again.
const LIST_INTERVAL: Duration = Duration::from_secs(5);
const RETRY: Bounds = Bounds { base: Duration::from_millis(250), max: Duration::from_secs(10) };
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// Time in which a server on the node's own network answers.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Clone)]
pub struct Tunnels {
    pub kubeconfig: Kubeconfig,
    /// The address of the kubelet's listener.
    pub kubelet: SocketAddr,
}

impl Tunnels {
    /// Runs until `stop`. Opens none under a control plane that lists no servers, as a stock one.
    pub async fn run(mut self, stop: CancellationToken) -> anyhow::Result<()> {
        if self.kubelet.ip().is_unspecified() {
            self.kubelet.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        let (tls, mut open) = (self.kubeconfig.tls()?, HashMap::new());
        loop {
            let mut servers = self.kubeconfig.listed_servers();
            if !servers.is_empty() {
                // Behind a load balancer or a NAT, it may be the only one that is reached.
                servers.push(self.kubeconfig.server.trim_start_matches("https://").to_owned());
            }
            open.retain(|server, _| servers.contains(server));
            for server in servers {
                open.entry(server).or_insert_with_key(|server| {
                    AbortOnDropHandle::new(base::task::spawn(keep(
                        server.clone(),
                        tls.clone(),
                        self.kubelet,
                    )))
                });
            }
            if stop.run_until_cancelled(sleep(LIST_INTERVAL)).await.is_none() {
                return Ok(());
            }
        }
    }
}

fn connector(tls: &LiveClient, limit: Duration) -> Connector {
    Connector::new(Proxy::Never).timeout(limit).tls(&tls.current(), Versions::Http1)
}

async fn keep(server: String, tls: LiveClient, kubelet: SocketAddr) {
    let mut backoff = Backoff::new(RETRY);
    loop {
        let begun = Instant::now();
        // The server then dials the kubelet, which serves on most networks.
        if let Err(error) = offer(&server, &tls, kubelet).await {
            tracing::debug!("no tunnel to {server}: {error:#}");
        }
        if begun.elapsed() > RETRY.max {
            backoff.reset();
        }
        sleep(backoff.next(rand::random())).await;
    }
}

async fn offer(server: &str, tls: &LiveClient, kubelet: SocketAddr) -> anyhow::Result<()> {
    let (url, connector) = (format!("https://{server}").parse()?, connector(tls, CONNECT_TIMEOUT));
    let request = Request::get(format!("{PREFIX}/tunnel")).header(HOST, server);
    let request =
        request.header(CONNECTION, "Upgrade").header(UPGRADE, PROTOCOL).body(Body::empty())?;
    let response = timeout(CONNECT_TIMEOUT, connector.send_once(&url, request)).await??;
    ensure!(
        response.status() == StatusCode::SWITCHING_PROTOCOLS,
        "it answers {}",
        response.status()
    );
    Ok(reverse::offer(TokioIo::new(hyper::upgrade::on(response).await?), kubelet).await?)
}

/// The address for the Service `kubernetes` on a node that reaches the API, but not at the Service's endpoints.
///
/// While the API is away, the answer of the last start counts, which lies in `directory`.
pub async fn api_beyond_nat(
    kubeconfig: &Kubeconfig,
    client: &kube::Client,
    directory: &Path,
) -> Option<SocketAddr> {
    let file = directory.join("api-beyond-nat");
    let slice =
        timeout(PROBE_TIMEOUT, kubelet_lite::rest::get(client, run_admin::API_ENDPOINTS)).await;
    let Ok(Ok(slice)) = slice else { return base::textfile::read(&file).ok()?.parse().ok() };
    let address = probe(kubeconfig, &slice).await;
    let noted = match address {
        Some(address) => {
            local::files::write(&file, local::files::PRIVATE, address.to_string().as_bytes())
        }
        None => local::files::remove(&file),
    };
    if let Err(error) = noted {
        tracing::warn!("a start without the API may not know its address for pods: {error:#}");
    }
    address
}

async fn probe(kubeconfig: &Kubeconfig, slice: &serde_json::Value) -> Option<SocketAddr> {
    let (port, connector) =
        (&slice["ports"][0]["port"], connector(&kubeconfig.tls().ok()?, PROBE_TIMEOUT));
    let endpoints = objects::fields::items(slice, "endpoints").iter();
    let urls = endpoints.filter_map(|one| {
        format!("https://{}:{port}", one["addresses"][0].as_str()?).parse::<Uri>().ok()
    });
    let urls = Vec::from_iter(urls);
    let probes = Vec::from_iter(urls.iter().map(|url| Box::pin(connector.connect(url))));
    if probes.is_empty() || futures::future::select_ok(probes).await.is_ok() {
        return None;
    }
    let url: Uri = kubeconfig.server.parse().ok()?;
    let mut found =
        tokio::net::lookup_host((url.host()?, url.port_u16().unwrap_or(443))).await.ok()?;
    let address = found.find(|address| address.is_ipv4() && !address.ip().is_loopback())?;
    tracing::info!(
        "the servers' own addresses are not reached from here, so pods use the API at {address}"
    );
    Some(address)
}
