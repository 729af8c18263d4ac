//! The loop of a node: from the registry of leases to the kernel.

use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use client::backoff::{Backoff, Bounds};
use ipnet::Ipv4Net;
use network::ipv6;
use network::overlay::{RouteChanges, Underlay};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use crate::Error;
use crate::bgp::Speaker;
use crate::datapath::Datapath;
use crate::lease::Host;
use crate::plan::{View, plan};

const RETRY: Bounds = Bounds { base: Duration::from_millis(100), max: Duration::from_secs(5) };
/// Pause after a round, in which a burst of changes gathers.
const MIN_INTERVAL: Duration = Duration::from_millis(50);
/// Problems that are told at a time.
const MAX_PROBLEMS: usize = 5;

#[derive(Clone, Debug)]
pub struct Config {
    pub role: Role,
    /// Names or addresses of the interface to other hosts; the first that exists is used.
    pub interfaces: Vec<String>,
    /// Address at which others reach this host, if it is not that interface's.
    pub public_ip: Option<Ipv4Addr>,
    pub subnet_file: PathBuf,
    pub bgp_password_file: Option<PathBuf>,
}

#[derive(Clone, Debug)]
pub enum Role {
    /// Part of a kubelet, which has the bridge and masquerades. Touches the host only while a node on
    /// another host exists.
    Kubelet {
        bridge: String,
        subnet: Ipv4Net,
        network: Ipv4Net,
        ipv6: Option<ipv6::Ranges>,
        /// The runtime's, with its addresses and [`network::PodSettings`].
        directory: PathBuf,
    },
    /// A program of its own, for pods that CNI plug-ins attach.
    Daemon { masquerades: bool },
}

/// The place of the configuration and of all leases.
pub trait Registry {
    /// Reads them, and publishes this node's lease.
    async fn exchange(&mut self, host: Host, problems: &mut Vec<String>) -> Result<View, Error>;

    /// Tells operators the outcome of a round.
    async fn report(&self, _is_up: bool, _problems: &[String]) -> Result<(), Error> {
        Ok(())
    }
}

/// Runs until `cancel`. Routes and a VXLAN interface stay, so that pods keep talking during a restart.
pub async fn run(
    config: &Config,
    registry: impl Registry,
    changed: Arc<Notify>,
    cancel: &CancellationToken,
) {
    let routes = async {
        if let Err(error) = async { RouteChanges::open()?.follow(&changed).await }.await {
            tracing::warn!(%error, "routes that others delete are not restored");
        }
        std::future::pending().await
    };
    tokio::select! {
        biased;
        () = routes => {}
        () = rounds(config, registry, changed.clone(), cancel) => {}
    }
}

async fn rounds(
    config: &Config,
    mut registry: impl Registry,
    changed: Arc<Notify>,
    cancel: &CancellationToken,
) {
    let (mut datapath, mut backoff, mut told) =
        (Datapath::new(config), Backoff::new(RETRY), Vec::new());
    let mut speaker = Speaker::new(config.bgp_password_file.clone(), changed.clone());
    loop {
        let mut problems = Vec::new();
        let Some(read) =
            cancel.run_until_cancelled(read(config, &mut registry, &mut problems)).await
        else {
            break;
        };
        // Not cancelled halfway: a new tunnel has to get the alias by which it is removed.
        let round = async {
            let (view, underlay) = read?;
            let mut routes = speaker.apply(&view, &underlay, &mut problems).await?;
            routes.hops.extend(plan(&view, &underlay, &mut problems));
            datapath.apply(&view, &underlay, routes).await
        };
        let result = round.await;
        problems.truncate(MAX_PROBLEMS);
        problems.extend(result.as_ref().err().map(Error::to_string));
        for problem in problems.iter().filter(|problem| !told.contains(*problem)) {
            tracing::warn!("pod network: {problem}");
        }
        told = problems;
        let wait = async {
            let reported = registry.report(result.is_ok(), &told).await;
            let reported = reported.inspect_err(|error| tracing::debug!("pod network: {error}"));
            if reported.is_err() || result.is_err() {
                // Deaf to changes: a failing round may cause some itself.
                return tokio::time::sleep(backoff.next(rand::random())).await;
            }
            backoff.reset();
            tokio::time::sleep(MIN_INTERVAL).await;
            changed.notified().await;
        };
        cancel.run_until_cancelled(wait).await;
    }
    datapath.stop().await;
}

async fn read(
    config: &Config,
    registry: &mut impl Registry,
    problems: &mut Vec<String>,
) -> Result<(View, Underlay), Error> {
    let mut underlay = Underlay::find(&config.interfaces).await?;
    let public_ip = config.public_ip.unwrap_or(underlay.address);
    underlay.local.push(public_ip);
    Ok((
        registry.exchange(Host { ipv4: public_ip, ipv6: underlay.ipv6 }, problems).await?,
        underlay,
    ))
}
