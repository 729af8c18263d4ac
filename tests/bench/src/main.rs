//! Benchmarks of the whole binary as a separate process, and of its store in comparison with a real
//! etcd.
//!
//! `cargo run --release -p bench -- all` and `… -- compare` measure what `docs/benchmarks.md`
//! lists. Every figure is a distribution over runs; machines are noisy, so quote medians.

mod api;
mod cluster;
mod dns;
mod envelope;
mod flood;
mod kubernetes;
mod kv;
mod objects;
mod pods;
mod process;
mod report;
mod startup;
mod wire;

use std::path::{Path, PathBuf};

use clap::{Parser, Subcommand};

/// The allocator of the measured binary, so that `serve` performs like it.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[derive(Parser)]
#[command(
    name = "bench",
    about = "Benchmarks of the coracle binary",
    arg_required_else_help = true
)]
struct Arguments {
    /// The binary to measure [default: target/dist/coracle for a bench of that profile, else
    /// target/release/coracle]
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Time from start to `ready in`, with and without fsync; idle memory and CPU; size of the
    /// binary
    Startup(startup::Options),
    /// Time from `kubectl apply` of one pod until it is Running, with the image present
    Pods(pods::Options),
    /// Creates of 1 KiB ConfigMaps by many https clients, then LIST of all of them
    Objects(objects::Options),
    /// All of the above with their defaults
    All,
    /// Comparison of the API with a stock kube-apiserver on etcd
    Api(kubernetes::Options),
    /// Flow control: one user's latency, alone and while another floods the API
    Flood(flood::Options),
    /// Hollow nodes with many pods: time, memory, and the latency of writes and lists under churn
    Envelope(envelope::Options),
    /// Rows of the store's benchmark against any running etcd v3 endpoint
    Store(kv::Options),
    /// Comparison of the store with a real etcd, one after the other on the same disk: figures and
    /// ratios
    Compare(kv::CompareOptions),
    /// Three members: time from the leader's SIGKILL to the next write that another member
    /// acknowledges
    Failover(kv::FailoverOptions),
    /// In process: the store's puts compared with its write-ahead log alone
    Wal(kv::WalOptions),
    /// Queries per CPU second and memory of any running DNS server
    Dns(dns::Options),
    /// A single member of the store, for profiling
    #[command(hide = true)]
    Serve(kv::ServeOptions),
}

fn main() -> anyhow::Result<()> {
    let Arguments { binary, command } = Arguments::parse();
    let sibling = std::env::current_exe()?.with_file_name("coracle");
    let default =
        if sibling.ends_with("dist/coracle") { sibling } else { "target/release/coracle".into() };
    let binary = binary.unwrap_or(default);
    // The store's client is single-threaded by intent: it shares the machine with the server.
    let mut builder = match command {
        Command::Store(_) | Command::Compare(_) | Command::Failover(_) => {
            tokio::runtime::Builder::new_current_thread()
        }
        _ => tokio::runtime::Builder::new_multi_thread(),
    };
    let runtime = builder.enable_all().build()?;
    tokio::task::LocalSet::new().block_on(&runtime, run(&binary, command))
}

async fn run(binary: &Path, command: Command) -> anyhow::Result<()> {
    match command {
        Command::Startup(options) => startup::run(&existing(binary)?, &options).await,
        Command::Pods(options) => pods::run(&existing(binary)?, &options).await,
        Command::Objects(options) => objects::run(&existing(binary)?, &options).await,
        Command::All => {
            let binary = existing(binary)?;
            startup::run(&binary, &startup::Options::default()).await?;
            pods::run(&binary, &pods::Options::default()).await?;
            objects::run(&binary, &objects::Options::default()).await
        }
        Command::Api(options) => kubernetes::run(&existing(binary)?, &options).await,
        Command::Envelope(options) => envelope::run(&existing(binary)?, &options).await,
        Command::Flood(options) => flood::run(&existing(binary)?, &options).await,
        Command::Store(options) => kv::run(&options).await,
        Command::Compare(options) => kv::compare(binary, &options).await,
        Command::Failover(options) => kv::failover(&existing(binary)?, &options).await,
        Command::Wal(options) => kv::wal(&options).await,
        Command::Dns(options) => dns::run(&options),
        Command::Serve(options) => kv::serve(options).await,
    }
}

/// The path of the binary, or an error if it does not exist.
fn existing(binary: &Path) -> anyhow::Result<PathBuf> {
    let binary = std::path::absolute(binary)?;
    anyhow::ensure!(
        binary.is_file(),
        "{} is missing: cargo build --release -p coracle",
        binary.display()
    );
    Ok(binary)
}
