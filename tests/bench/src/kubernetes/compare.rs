//! Runs of the rows against both servers, and their table.

use std::path::{Path, PathBuf};

use super::load::Server;
use super::rows::{self, Better};
use super::stock::Stock;
use crate::api::tls;
use crate::cluster::Cluster;

#[derive(clap::Args)]
pub struct Options {
    /// Directory with etcd and kube-apiserver, as tests/peers/build fills it
    #[arg(long, default_value = "target/peers", value_name = "DIR")]
    peers: PathBuf,
    /// Number of pods that are listed; the other counts follow it
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(100..))]
    pods: u32,
}

pub async fn run(binary: &Path, options: &Options) -> anyhow::Result<()> {
    let pods = options.pods as usize;
    let cluster = Cluster::start(binary, "none", &[])?;
    let tls = tls(&cluster)?;
    // Meanwhile ours is idle; the stock server uses its certificates.
    let (stock, server) =
        Stock::start(&options.peers, &cluster.data_dir().join("pki"), tls.clone()).await?;
    let theirs = rows::measure(&server, pods).await?;
    drop(stock);
    let server =
        Server { host: cluster.apiserver()?, tls, pids: vec![cluster.pid()], ready: cluster.ready };
    let ours = rows::measure(&server, pods).await?;

    println!("| figure | coracle up | kube-apiserver + etcd | ratio |\n|---|---|---|---|");
    for ((name, better, ours), (_, _, theirs)) in ours.into_iter().zip(theirs) {
        let (ratio, digits) = match better {
            Better::More => (ours / theirs, 0),
            Better::Less => (theirs / ours, 1),
        };
        println!("| {name} | {ours:.digits$} | {theirs:.digits$} | {ratio:.1} |");
    }
    cluster.stop()
}
