//! `coracle import`: everything is read and checked into a [`plan`] first, and only then is anything written.

mod adaptation;
mod distribution;
mod images;
mod k3s;
mod k3s_keys;
mod kubeadm;
mod obstacles;
mod plan;
mod service;
mod sqlite;
mod stores;
mod writing;

use std::path::PathBuf;

use anyhow::ensure;
use settings::api::etcd::EtcdOptions;

use self::distribution::{Distribution, Root};
use self::plan::Plan;
use crate::kubeadm::host::Host;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Origin {
    Kubeadm,
    K3s,
}

#[derive(Debug, clap::Args)]
pub struct Arguments {
    /// The distribution that this host has
    #[arg(long, value_enum)]
    from: Origin,
    /// Print the plan, and change nothing; the former cluster may still run
    #[arg(long)]
    dry_run: bool,
    /// Take the objects from this snapshot of etcd, zipped or not, or from k3s's state.db [default: the host's store]
    #[arg(long, value_name = "FILE", conflicts_with = "etcd_servers")]
    snapshot: Option<PathBuf>,
    /// The server that has moved first: another server joins it, and a worker uses it [default: a worker's former one]
    #[arg(long, value_name = "URL", value_parser = settings::server::server_url)]
    #[arg(conflicts_with_all = ["first", "snapshot", "etcd_servers"])]
    server: Option<String>,
    /// This is the first of several servers to move
    #[arg(long)]
    first: bool,
    /// Leave out a setting that is refused, by its name, or an unreadable object, by its key; may be repeated
    #[arg(long, value_name = "NAME|KEY")]
    without: Vec<String>,
    /// Take over none of containerd's images
    #[arg(long)]
    no_images: bool,
    /// Write the data directory, and print the command that starts it
    #[arg(long)]
    no_start: bool,
    /// Read the former installation below this directory
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
    /// The new data directory; with it, no service is installed [default: /var/lib/coracle]
    #[arg(long, value_name = "DIR", env = "CORACLE_DATA_DIR")]
    data_dir: Option<PathBuf>,
    #[command(flatten, next_help_heading = "A running etcd or kine to copy from")]
    etcd: EtcdOptions,
    /// Flags of `coracle server` or `coracle agent`, which win over the former settings
    #[arg(last = true, value_name = "FLAGS", help_heading = None)]
    flags: Vec<String>,
}

/// True if `--without` names this setting.
fn is_left_out(without: &[String], name: &str) -> bool {
    without.iter().any(|left| left.trim_start_matches('-') == name)
}

pub fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let (host, root) =
        (Host::new(arguments.data_dir.as_ref())?, Root(std::path::absolute(&arguments.root)?));
    let source: Box<dyn Distribution> = match arguments.from {
        Origin::Kubeadm => Box::new(kubeadm::Kubeadm::find(&root, arguments)?),
        Origin::K3s => Box::new(k3s::K3s::find(&root, arguments)?),
    };
    writing::require_room(&host)?;
    let obstacles = obstacles::find(&*source, arguments, &root);
    if !arguments.dry_run {
        ensure!(obstacles.is_empty(), "nothing was imported:\n  {}", obstacles.join("\n  "));
    }
    let plan = Plan::make(&*source, arguments, &root, &host.data_dir)?;
    plan.print();
    if arguments.dry_run {
        obstacles.iter().for_each(|obstacle| println!("before the import: {obstacle}"));
        return Ok(());
    }
    writing::perform(plan, &host, !arguments.no_start)
}
