//! `coracle import`: everything is read and checked into a [`plan`] first, and only then is anything written.

mod adaptation;
mod baseline;
mod check;
mod distribution;
mod host_files;
mod images;
mod k3s;
mod k3s_command;
mod k3s_keys;
mod k3s_unit;
mod kubeadm;
mod local_path;
mod losses;
mod obstacles;
mod openrc;
mod plan;
mod runlevels;
mod scheduled_jobs;
mod service;
mod sqlite;
mod stores;
mod without;
mod workloads;
mod writing;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{anyhow, bail};
use settings::api::etcd::EtcdOptions;

use self::distribution::{Distribution, Root};
use self::plan::Plan;
use crate::kubeadm::host::Host;

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
enum Origin {
    Kubeadm,
    K3s,
}

#[derive(Clone, Debug, clap::Args)]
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
    /// k3s's command line, such as 'k3s server --node-ip 10.0.0.1', where a script computes it [default: that of its service]
    #[arg(long, value_name = "LINE")]
    k3s_command: Option<String>,
    /// Take over none of containerd's images
    #[arg(long)]
    no_images: bool,
    /// Write the data directory, and print the command that starts it
    #[arg(long)]
    no_start: bool,
    /// Time for the workloads that were ready to be ready again; 0 skips this check
    #[arg(long, value_name = "DURATION", default_value = "5m", value_parser = settings::flags::age_or_zero)]
    wait: Duration,
    /// Only repeat that check, after an import; on the first server it covers all hosts
    #[arg(long, conflicts_with_all = ["dry_run", "no_start"])]
    check: bool,
    /// Read the former installation below this directory
    #[arg(long, value_name = "DIR", default_value = "/")]
    root: PathBuf,
    /// The new data directory; with it, no service is installed [default: /var/lib/coracle, or coracle in k3s's data-dir]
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
    if arguments.k3s_command.is_some() && arguments.from != Origin::K3s {
        return Err(local::exit::Usage("--k3s-command needs --from k3s".to_owned()).into());
    }
    let mut host = Host::new(arguments.data_dir.as_ref())?;
    let root = Root(std::path::absolute(&arguments.root)?);
    // The check needs none of k3s's settings, which only --k3s-command may have told.
    if arguments.check
        && arguments.from == Origin::K3s
        && let Some(host) = check::imported(&host)
    {
        return check::run(&k3s::former(&root)?, &host, arguments.wait);
    }
    let source: Box<dyn Distribution> = match arguments.from {
        Origin::Kubeadm => Box::new(kubeadm::Kubeadm::find(&root, arguments)?),
        Origin::K3s => Box::new(k3s::K3s::find(&root, arguments, &host)?),
    };
    if let Some(path) = source.data_dir() {
        host.data_dir = path.to_owned();
    }
    let (units, _) = source.stopping();
    let former = check::Former::new(source.name(), &units, &root);
    let with_way_back =
        |error: anyhow::Error| anyhow!("{error:#}\n{}", check::way_back(&former, &host));
    if arguments.check {
        return check::run(&former, &host, arguments.wait);
    }
    writing::require_room(&host)?;
    let obstacles = obstacles::find(&*source, arguments, &root);
    // While the former cluster may still run, the plan is only made for its refusals.
    let planned =
        Arguments { dry_run: arguments.dry_run || !obstacles.is_empty(), ..arguments.clone() };
    let plan = match Plan::make(&*source, &planned, &root, &host) {
        Ok(plan) if arguments.dry_run || obstacles.is_empty() => plan,
        Ok(_) => bail!("nothing was imported:\n  {}", obstacles.join("\n  ")),
        Err(error) if obstacles.is_empty() => return Err(error),
        Err(error) => bail!("nothing was imported:\n  {}\n{error:#}", obstacles.join("\n  ")),
    };
    plan.print();
    if arguments.dry_run {
        obstacles.iter().for_each(|obstacle| println!("before the import: {obstacle}"));
        return Ok(());
    }
    let node = plan.node.clone();
    let is_checked = plan.baseline.is_some() && !arguments.wait.is_zero();
    let words = writing::perform(plan, &host)?;
    if arguments.from == Origin::K3s
        && crate::kubeadm::process::has_unit(&host)
        && let Err(error) = k3s_unit::share_journal(&former.unit, source.role())
    {
        eprintln!("warning: `journalctl -u {}` will lack Coracle's log: {error:#}", former.unit);
    }
    if arguments.no_start {
        println!("imported; start it with: {}", crate::kubeadm::process::shown(&host, &words));
        return Ok(());
    }
    writing::start(&host, &words, &node).map_err(with_way_back)?;
    if is_checked {
        check::run(&former, &host, arguments.wait)?;
    }
    Ok(())
}
