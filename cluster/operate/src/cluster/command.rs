//! The command line of `coracle cluster`.

use std::path::{Path, PathBuf};

use anyhow::{bail, ensure};
use local::choice::{ClusterChoice, Intent, LocalCluster, Places, View, kubeconfigs, parse_name};
use local::exit::Usage;
use local::kubernetes::text;
use local::login::Kubeconfigs;
use local::output::{self, OutputFlag};
use local::progress::Progress;
use local::{data_dir, quote};
use serde_json::json;
use settings::cluster_file::{self, Resolved};
use settings::kinds::Kind;
use settings::{Key, Role, key};

use super::kubeconfig::Current;
use super::named::Cluster;
use super::saved::Merge;
use super::snapshots;
use super::start::{OnFailure, Request, Started};
use crate::Host;

#[derive(Debug, clap::Args)]
pub struct Arguments {
    #[command(subcommand)]
    command: Command,
    /// Directory of the named clusters [default: /var/lib/coracle-clusters for root, else
    /// $XDG_DATA_HOME/coracle-clusters]
    #[arg(long, value_name = "DIR", env = "CORACLE_CLUSTERS_DIR", global = true)]
    clusters_dir: Option<PathBuf>,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Create a cluster and start it
    Create {
        /// Name of the cluster [default: that in the file of --config, else default]
        #[arg(value_parser = parse_name)]
        name: Option<String>,
        #[command(flatten)]
        merge: MergeFlags,
        /// The cluster's settings as a coracle.yaml or in kind's format, - for standard input
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        /// Flags of `coracle up`, for every start
        #[arg(last = true)]
        flags: Vec<String>,
    },
    /// List the clusters
    #[command(alias = "ls")]
    List(OutputFlag),
    /// Change the saved flags of a cluster, and restart it if it runs; without a change, print them
    ///
    /// A flag replaces the saved ones of its name, and the others stay. A cluster that does not start with
    /// the new flags goes back to the old ones. Isolated nodes take a change of --publish without a restart.
    Set(Change),
    /// Stop a cluster and its pods; its data stays
    Stop(Name),
    /// Start a cluster unless it runs
    Start {
        #[command(flatten)]
        name: Name,
        #[command(flatten)]
        merge: MergeFlags,
    },
    /// Stop a cluster and remove its data, its snapshots and its context
    #[command(alias = "rm")]
    Delete(Name),
    /// Save a snapshot of a cluster's objects in its directory `backup`
    Backup(Name),
    /// Stop a cluster, put its objects back to a snapshot, and start it
    Restore {
        #[command(flatten)]
        name: Name,
        /// File in the cluster's directory `backup`, or an absolute path
        #[arg(long, value_name = "FILE", default_value = snapshots::LATEST)]
        snapshot: PathBuf,
    },
}

#[derive(Debug, clap::Args)]
struct Name {
    /// Name of the cluster; that of `coracle up` is called coracle [default: default]
    #[arg(value_parser = parse_name)]
    name: Option<String>,
}

impl Name {
    fn get(&self) -> anyhow::Result<&str> {
        if self.name.is_none() {
            local::choice::confinement::refuse_default("the argument NAME")?;
        }
        Ok(self.name.as_deref().unwrap_or("default"))
    }
}

#[derive(Debug, clap::Args)]
struct MergeFlags {
    /// Add the context coracle-NAME to $KUBECONFIG or ~/.kube/config, and switch to it
    #[arg(long)]
    merge_kubeconfig: bool,
    /// As --merge-kubeconfig, to this file
    #[arg(long, value_name = "FILE")]
    kubeconfig: Option<PathBuf>,
}

impl MergeFlags {
    fn get(&self) -> Merge {
        match &self.kubeconfig {
            Some(file) => Merge::Into(file.clone()),
            None if self.merge_kubeconfig => Merge::Default,
            None => Merge::Saved,
        }
    }
}

#[derive(Debug, clap::Args)]
struct Change {
    /// Name of the cluster; that of `coracle up` is called coracle [default: this host's only one]
    #[arg(value_parser = parse_name)]
    name: Option<String>,
    /// Data directory of a cluster that has no name
    #[arg(long, value_name = "DIR", conflicts_with = "name")]
    data_dir: Option<PathBuf>,
    /// Remove a flag, such as --unset ingress; may be repeated
    #[arg(long, value_name = "FLAG", value_delimiter = ',', allow_hyphen_values = true)]
    unset: Vec<String>,
    /// Settings as a coracle.yaml or in kind's format, - for standard input
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    #[command(flatten)]
    format: OutputFlag,
    /// Flags of `coracle up`
    #[arg(last = true)]
    flags: Vec<String>,
}

pub fn run(arguments: &Arguments, host: &Host) -> anyhow::Result<()> {
    let mut places = Places::of_user()?;
    if let Some(directory) = &arguments.clusters_dir {
        places.clusters_dir = std::path::absolute(directory)?;
    }
    let named = |name: &str| Cluster::new(places.named(name));
    let with = |name: &str, action: &dyn Fn(&Cluster) -> anyhow::Result<()>| {
        let cluster = named(name);
        let _lock = cluster.lock()?;
        action(&cluster)
    };
    let start = |cluster: &Cluster, merge: &Merge| {
        cluster.start(merge, Current::Switch).map(|started| announce(cluster, &started))
    };
    match &arguments.command {
        Command::Create { name, merge, config, flags } => {
            let mut resolved = resolve(config.as_deref(), flags, host)?;
            let name = name.clone().or(resolved.name.clone()).unwrap_or("default".to_owned());
            let cluster = named(&name);
            ensure!(
                !cluster.exists(),
                "cluster {name} exists; `coracle cluster start {name}` starts it"
            );
            resolved.prepare(Some(&cluster.local))?;
            let (flags, merge) = (resolved.record.values, merge.get());
            let request = Request { flags, context: None, merge, on_failure: OnFailure::Delete };
            cluster.create(request).map(|started| announce(&cluster, &started))
        }
        Command::List(format) => list(&places, *format),
        Command::Set(change) => {
            let cluster = match (&change.data_dir, &change.name) {
                (Some(path), _) => Cluster::new(places.at(path)?),
                (None, Some(name)) => named(name),
                (None, None) => Cluster::new(change.only_cluster(&places)?),
            };
            let _lock = cluster.lock()?;
            change.run(&cluster, host)
        }
        Command::Stop(name) => {
            let name = name.get()?;
            with(name, &Cluster::stop).map(|()| println!("stopped cluster {name}"))
        }
        Command::Start { name, merge } => {
            with(name.get()?, &|cluster| start(cluster, &merge.get()))
        }
        Command::Delete(name) => {
            let name = name.get()?;
            named(name).delete(&Merge::Saved).map(|()| println!("deleted cluster {name}"))
        }
        Command::Backup(name) => with(name.get()?, &snapshots::save),
        Command::Restore { name, snapshot } => with(name.get()?, &|cluster| {
            snapshots::restore(cluster, snapshot)?;
            start(cluster, &Merge::Saved)
        }),
    }
}

fn resolve(config: Option<&Path>, flags: &[String], host: &Host) -> anyhow::Result<Resolved> {
    let mut given = host.read(&Role::Up.command(), flags)?;
    if let Some(file) = config {
        ensure!(!given.has(key!("config")), "--config is given twice; a cluster has one file");
        given.set(key!("config"), Kind::Input, file.display());
    }
    Ok(cluster_file::resolve(Role::Up, given, Path::new(".")).inspect(Resolved::warn)?)
}

fn announce(cluster: &Cluster, started: &Started) {
    let lines = [started.access(), started.notes.clone()].concat();
    println!("cluster {} runs at {}\n{}", cluster.title(), started.url, lines.join("\n"));
}

impl Change {
    /// The cluster for a command that names none. Events and warnings advise such a command, and may be another
    /// cluster's, so any other that is in sight is a reason to refuse.
    fn only_cluster(&self, places: &Places) -> anyhow::Result<LocalCluster> {
        let chosen = ClusterChoice::default().decide(Intent::Use)?;
        chosen.require()?;
        let has_context = Kubeconfigs::peek(&kubeconfigs()).current_context().is_some();
        let is_alone = places.list()?.iter().all(|other| *other == chosen.cluster)
            && (!has_context || View::of_kubectl().cluster() == Some(&chosen.cluster));
        let has_change = !self.flags.is_empty() || !self.unset.is_empty() || self.config.is_some();
        if has_change && !is_alone && !chosen.reason.is_explicit() {
            let unset = self.unset.iter().map(|flag| format!("--unset={flag}"));
            let config = self.config.iter().map(|file| format!("--config={}", file.display()));
            let separator = (!self.flags.is_empty()).then(|| "--".to_owned());
            let words = unset.chain(config).chain(separator).chain(self.flags.iter().cloned());
            let flags: String = words.map(|word| " ".to_owned() + &quote(&word)).collect();
            bail!(Usage(format!(
                "several clusters could be meant; name one, as in `{}{flags}`",
                chosen.cluster.set_command()
            )));
        }
        Ok(chosen.announce())
    }

    /// Prints the flags that the cluster has afterwards.
    fn run(&self, cluster: &Cluster, host: &Host) -> anyhow::Result<()> {
        let name = cluster.title();
        let mut flags = cluster.values(&cluster.settings()?)?;
        for unset in &self.unset {
            let flag = unset.trim_start_matches('-');
            ensure!(
                flags.take(Key::unchecked(flag)).is_some(),
                "cluster {name} has no --{flag}; `{}` prints its flags",
                cluster.local.set_command()
            );
        }
        let mut resolved = resolve(self.config.as_deref(), &self.flags, host)?;
        resolved.prepare(Some(&cluster.local))?;
        flags.overlay(resolved.record.values);
        let flags = cluster.keeping_simulation(flags);
        let outcome = (cluster.local.is_running(), cluster.change(&flags)?);
        let flags = flags.words();
        match outcome {
            (true, true) if cluster.local.is_running() => {}
            (true, true) => {
                let restart = || cluster.restart(&Merge::Saved, Current::Keep);
                let started = Progress::during(format!("starting cluster {name}"), restart)?;
                eprintln!(
                    "{}",
                    Vec::from_iter(started.ready.into_iter().chain(started.notes)).join("\n")
                );
            }
            (false, true) => {
                eprintln!("note: it is stopped; {} starts it with them", cluster.command("up -d"))
            }
            (_, false) if flags.is_empty() => eprintln!("note: cluster {name} has no saved flags"),
            (_, false) if self.flags.is_empty() => {}
            (_, false) => eprintln!("note: cluster {name} has these flags already"),
        }
        if self.format.is_json() {
            return output::json(&json!({"name": name, "flags": flags}));
        }
        flags.iter().for_each(|flag| println!("{}", quote(flag)));
        Ok(())
    }
}

fn list(places: &Places, format: OutputFlag) -> anyhow::Result<()> {
    let describe = |cluster: &LocalCluster| {
        json!({
            "name": cluster.name,
            "status": if cluster.is_running() { "running" } else { "stopped" },
            "apiserver": data_dir::running(&cluster.data_dir).map(|running| running.apiserver),
            "dataDir": cluster.data_dir.to_string_lossy(),
        })
    };
    let all = places.list()?;
    let clusters: Vec<_> =
        all.iter().filter(|cluster| cluster.name.is_some()).map(describe).collect();
    if format.is_json() {
        return output::json(&clusters);
    }
    let columns = ["/name", "/status", "/apiserver", "/dataDir"];
    let row = |cluster| columns.map(|column| text(cluster, column).to_owned()).to_vec();
    output::table(&["NAME", "STATUS", "API", "DATA"], clusters.iter().map(row).collect());
    Ok(())
}
