//! Runs of the rows against both servers, and their table.

use std::path::{Path, PathBuf};

use super::load::Server;
use super::rows::{self, Better, Figures};
use super::stock::Stock;
use crate::api::tls;
use crate::cluster::Cluster;
use crate::existing;

#[derive(clap::Args)]
pub struct Options {
    /// Directory with etcd and kube-apiserver, as tests/trials/peers/build fills it
    #[arg(long, default_value = "target/peers", value_name = "DIR")]
    peers: PathBuf,
    /// Another build of Coracle, which takes the place of the stock programs
    #[arg(long, value_name = "BINARY", conflicts_with = "peers")]
    against: Option<PathBuf>,
    /// Number of pods that are listed; the other counts follow it
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(100..))]
    pods: u32,
}

pub async fn run(binary: &Path, options: &Options) -> anyhow::Result<()> {
    let pods = options.pods as usize;
    let cluster = Cluster::start(binary, "none", &[])?;
    // Meanwhile ours is idle.
    let (peer, theirs) = match &options.against {
        Some(other) => {
            let other = Cluster::start(&existing(other)?, "none", &[])?;
            let figures = measure(&other, pods).await?;
            other.stop()?;
            ("the other build", figures)
        }
        None => {
            let pki = cluster.data_dir().join("pki");
            let (_stock, server) = Stock::start(&options.peers, &pki, tls(&cluster)?).await?;
            ("kube-apiserver + etcd", rows::measure(&server, pods).await?)
        }
    };
    let ours = measure(&cluster, pods).await?;

    println!("| figure | coracle up | {peer} | ratio |\n|---|---|---|---|");
    for ((name, better, ours), (_, _, theirs)) in ours.into_iter().zip(theirs) {
        let (ratio, digits) = match better {
            Better::More => (ours / theirs, 0),
            Better::Less => (theirs / ours, 1),
        };
        println!("| {name} | {ours:.digits$} | {theirs:.digits$} | {ratio:.1} |");
    }
    cluster.stop()
}

async fn measure(cluster: &Cluster, pods: usize) -> anyhow::Result<Figures> {
    let (host, tls) = (cluster.apiserver()?, tls(cluster)?);
    rows::measure(&Server { host, tls, pids: vec![cluster.pid()], ready: cluster.ready }, pods)
        .await
}
