//! Flow control: the latency of one user, alone and while another user of the same priority level sends
//! requests as fast as they are answered.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use bytes::Bytes;
use nix::libc;
use rustls::ClientConfig;
use serde_json::json;
use tokio::runtime::{Builder, Runtime};
use tokio::task::JoinSet;

use crate::api::{self, Client};
use crate::cluster::Cluster;

const MAPS: &str = "/api/v1/namespaces/default/configmaps";
const OBJECTS: usize = 100;
/// Pause between the requests of the quiet user.
const PAUSE: Duration = Duration::from_millis(5);

#[derive(clap::Args)]
pub struct Options {
    /// Connections of the flooding user
    #[arg(long, default_value_t = 200)]
    clients: usize,
    /// Duration of each measurement
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u64).range(1..3600))]
    seconds: u64,
    /// Let the flooding client compete with the server for the processors. By default it only gets
    /// those that are idle, as if it ran on another host
    #[arg(long)]
    competing: bool,
    /// Flags for `coracle up`, such as --enable-priority-and-fairness=false
    #[arg(last = true)]
    flags: Vec<String>,
}

pub async fn run(binary: &Path, options: &Options) -> anyhow::Result<()> {
    let flags: Vec<&str> = options.flags.iter().map(String::as_str).collect();
    let cluster = Cluster::start(binary, "none", &flags)?;
    let (host, time) = (cluster.apiserver()?, Duration::from_secs(options.seconds));
    fill(Client::connect(&host, api::tls(&cluster)?).await?).await?;
    let (quiet, loud) = (user(&cluster, "quiet")?, user(&cluster, "loud")?);
    let flooder = flooder(options.competing)?;
    println!(
        "| both users | p99 alone | p99 in the flood | ratio | flood served/s | flood refused/s |"
    );
    println!("|---|---|---|---|---|---|");
    for (name, method) in [("list 100 KiB", "GET"), ("create 1 KiB", "POST")] {
        let alone = p99(host.clone(), quiet.clone(), method, time).await?;
        let mut clients = Vec::new();
        for _ in 0..options.clients {
            let (host, loud) = (host.clone(), loud.clone());
            clients.push(flooder.spawn(async move { Client::connect(&host, loud).await }).await??);
        }
        let mut floods = JoinSet::new();
        for client in clients {
            floods.spawn_on(flood(client, method, time), flooder.handle());
        }
        let flooded = p99(host.clone(), quiet.clone(), method, time).await?;
        let counts = floods.join_all().await.into_iter().collect::<anyhow::Result<Vec<_>>>()?;
        let [served, refused] =
            [0, 1].map(|at| counts.iter().map(|count| count[at]).sum::<u64>() / options.seconds);
        let ratio = flooded.div_duration_f64(alone);
        println!("| {name} | {alone:.2?} | {flooded:.2?} | {ratio:.1} | {served} | {refused} |");
    }
    cluster.stop()
}

/// The runtime of the flooding client. It is never dropped, which async code may not do.
fn flooder(competing: bool) -> std::io::Result<&'static Runtime> {
    let mut builder = Builder::new_multi_thread();
    if !competing {
        builder.on_thread_start(|| {
            // musl's wrapper always fails. The kernel's `sched_param` is this one number.
            let priority: libc::c_int = 0;
            // SAFETY: the pointer is to a live value, which the call only reads.
            let result = unsafe {
                libc::syscall(libc::SYS_sched_setscheduler, 0, libc::SCHED_IDLE, &priority)
            };
            assert_eq!(result, 0, "the kernel refuses SCHED_IDLE; use --competing");
        });
    }
    Ok(Box::leak(Box::new(builder.enable_all().build()?)))
}

async fn fill(mut admin: Client) -> anyhow::Result<()> {
    let binding = json!({"metadata": {"name": "users"}, "subjects": [{"kind": "Group", "name": "users"}],
        "roleRef": {"kind": "ClusterRole", "name": "cluster-admin"}});
    let bindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings";
    admin.request("POST", bindings, binding.to_string().into()).await?;
    for _ in 0..OBJECTS {
        admin.request("POST", MAPS, body("POST")).await?;
    }
    Ok(())
}

fn body(method: &str) -> Bytes {
    let map = || json!({"metadata": {"generateName": "m-"}, "data": {"a": "x".repeat(1024)}});
    if method == "POST" { map().to_string().into() } else { Bytes::new() }
}

/// An ordinary user: administrators are exempt from flow control.
fn user(cluster: &Cluster, name: &str) -> anyhow::Result<Arc<ClientConfig>> {
    let ca =
        certs::ClusterPki::ensure(&cluster.data_dir().join("pki"), &certs::HostNames::default())?
            .ca;
    Ok(certs::client_config(ca.roots_pem(), Some(&ca.issue_client(name, &["users"])?))?)
}

/// The numbers of served and of refused requests.
async fn flood(mut client: Client, method: &str, time: Duration) -> anyhow::Result<[u64; 2]> {
    let (started, body, mut counts) = (Instant::now(), body(method), [0; 2]);
    while started.elapsed() < time {
        match client.request(method, MAPS, body.clone()).await {
            Ok(_) => counts[0] += 1,
            Err(error) if error.to_string().contains("429") => counts[1] += 1,
            Err(error) => return Err(error),
        }
    }
    Ok(counts)
}

/// Measures on a thread of its own, so that the flood's tasks in this process do not count.
async fn p99(
    host: String,
    tls: Arc<ClientConfig>,
    method: &'static str,
    time: Duration,
) -> anyhow::Result<Duration> {
    let measure = async move {
        let mut client = Client::connect(&host, tls).await?;
        let (started, body, mut latencies) = (Instant::now(), body(method), Vec::new());
        while started.elapsed() < time {
            let sent = Instant::now();
            client.request(method, MAPS, body.clone()).await?;
            latencies.push(sent.elapsed());
            tokio::time::sleep(PAUSE).await;
        }
        ensure!(!latencies.is_empty(), "no request was sent");
        latencies.sort_unstable();
        Ok(latencies[latencies.len() * 99 / 100])
    };
    let run = || Builder::new_current_thread().enable_all().build()?.block_on(measure);
    tokio::task::spawn_blocking(run).await?
}
