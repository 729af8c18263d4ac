//! The flags of the benchmark, and its phases in their order.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;

use super::churn::Churn;
use super::figures::{Churned, Figures, Latencies, Mark, Phase};
use super::load;
use super::objects::{self, Deployment};
use super::server::{Server, get, until};
use crate::cluster::Cluster;
use crate::report;

const PODS_PER_NODE: u32 = 110;
/// Room that churn needs beside the load.
const SPARE_PODS: u32 = 50;
/// etcd's largest recommended quota. The history of a fast load alone can fill the default one.
const QUOTA_BYTES: u64 = 8 << 30;
const LEASES: &str = "/apis/coordination.k8s.io/v1/namespaces/kube-node-lease/leases";
const LEASE_POLL_INTERVAL: Duration = Duration::from_secs(2);

#[derive(clap::Args)]
pub struct Options {
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=5000))]
    nodes: u32,
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=550_000))]
    pods: u32,
    /// Seconds of churn; 0 leaves it out
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    churn: u16,
    /// Pods that the churn replaces in a second
    #[arg(long, value_name = "PODS", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..=1000))]
    rate: u32,
    /// Then stop the cluster, and start it again with its data
    #[arg(long)]
    restart: bool,
    /// At last delete all pods, and measure the memory so many seconds later
    #[arg(long, value_name = "SECONDS")]
    linger: Option<u16>,
    /// Also write the figures to this file
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Further flags for `coracle up`
    #[arg(last = true)]
    flags: Vec<String>,
}

pub async fn run(binary: &Path, options: &Options) -> anyhow::Result<()> {
    let figures = measure(binary, options).await?;
    let Some(path) = &options.json else { return Ok(()) };
    std::fs::write(path, serde_json::to_vec_pretty(&figures)?)
        .with_context(|| format!("cannot write {}", path.display()))
}

/// Prints the rows of each phase as it ends.
async fn measure(binary: &Path, options: &Options) -> anyhow::Result<Figures> {
    let Options { nodes, pods, .. } = *options;
    ensure!(
        pods + SPARE_PODS <= nodes * PODS_PER_NODE,
        "--pods {pods} needs --nodes {} or more: a node takes {PODS_PER_NODE} pods, and churn needs room",
        (pods + SPARE_PODS).div_ceil(PODS_PER_NODE)
    );
    report::heading(&format!("{pods} hollow pods on {nodes} nodes"));
    let own = [format!("--nodes={nodes}"), format!("--quota-backend-bytes={QUOTA_BYTES}")];
    let flags: Vec<&str> = own.iter().chain(&options.flags).map(String::as_str).collect();
    let mut cluster = Cluster::start(binary, "hollow", &flags)?;
    let start = Mark::at_start(cluster.ready).end("start", cluster.pid())?;

    let deployments: Arc<[Deployment]> = objects::plan(pods as usize).into();
    let mark = Mark::of(cluster.pid())?;
    load::create(&Server::of(&cluster)?, &deployments).await?;
    let load = mark.end("load", cluster.pid())?;

    let mut figures =
        Figures { nodes, pods, start, load, churn: None, restart: None, removal: None };
    if options.churn > 0 {
        figures.churn = Some(churn(&cluster, &deployments, options).await?);
    }
    if options.restart {
        figures.restart = Some(restart(&mut cluster, &deployments[0]).await?);
    }
    if let Some(seconds) = options.linger {
        let mark = Mark::of(cluster.pid())?;
        load::remove(&Server::of(&cluster)?, &deployments).await?;
        tokio::time::sleep(Duration::from_secs(seconds.into())).await;
        figures.removal = Some(mark.end("removal", cluster.pid())?);
    }
    cluster.stop()?;
    Ok(figures)
}

async fn churn(
    cluster: &Cluster,
    deployments: &Arc<[Deployment]>,
    options: &Options,
) -> anyhow::Result<Churned> {
    let mark = Mark::of(cluster.pid())?;
    let churn = Churn {
        server: Server::of(cluster)?,
        deployments: deployments.clone(),
        begun: tokio::time::Instant::now(),
        duration: Duration::from_secs(options.churn.into()),
        pods_per_second: options.rate,
    };
    let (writes, lists) = churn.run().await?;
    let phase = mark.end("churn", cluster.pid())?;
    Ok(Churned {
        phase,
        writes: Latencies::of("writes", writes),
        lists: Latencies::of("lists", lists),
    })
}

/// `ready` comes before controllers and kubelets have read all pods, so this waits for their work too.
async fn restart(cluster: &mut Cluster, beside: &Deployment) -> anyhow::Result<Phase> {
    #[derive(Deserialize)]
    struct Versioned {
        metadata: Metadata,
        #[serde(default)]
        items: Vec<Versioned>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Metadata {
        resource_version: String,
    }
    let version = |object: &Versioned| object.metadata.resource_version.parse::<u64>().ok();

    cluster.restart()?;
    let mark = Mark::at_start(cluster.ready);
    let mut client = Server::of(cluster)?.connect().await?;
    let before = version(&get::<Versioned>(&mut client, &format!("{LEASES}?limit=1")).await?);
    let new = Deployment { name: "restarted".to_owned(), replicas: 1, ..beside.clone() };
    load::start(&mut client, &new).await?;
    let are_renewed = |list: Versioned| list.items.iter().all(|lease| version(lease) > before);
    until(&mut client, LEASES, LEASE_POLL_INTERVAL, are_renewed).await?;
    mark.end("restart", cluster.pid())
}
