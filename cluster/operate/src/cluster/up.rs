//! The flags of `coracle up` that choose a cluster and send it to the background, and `coracle start`.

use std::path::PathBuf;

use anyhow::{Context, ensure};
use local::choice::{
    CLUSTER_VARIABLE, ClusterChoice, DATA_DIR_VARIABLE, Intent, Places, confinement, parse_name,
};
use local::exit::Usage;
use local::progress::Progress;
use local::systemd::Unit;
use settings::cluster_file::Resolved;
use settings::declaration::Topic;
use settings::{Record, Role, Values, key};

use super::flags::{are_bare, saved_form};
use super::kubeconfig::{self, Current};
use super::named::Cluster;
use super::saved::{Merge, Saved};
use super::start::{OnFailure, Request, Started};

#[derive(Debug, Default, clap::Args)]
pub struct Launch {
    /// Run in the background, and make the cluster kubectl's current context
    ///
    /// The other flags are saved: `coracle up -d` without any brings the same cluster back, and with
    /// different ones it restarts the cluster. They replace the saved ones, except for protections such as --hardened.
    #[arg(short, long, conflicts_with_all = ["ephemeral", "memory"])]
    pub detach: bool,
    /// Name of the cluster, to have several on this host [default: $CORACLE_CLUSTER, else coracle]
    #[arg(long, value_name = "NAME", value_parser = parse_name, conflicts_with_all = ["ephemeral", "memory"])]
    pub cluster: Option<String>,
    /// With -d, add the context to this file [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", requires = "detach")]
    #[arg(help_heading = Topic::Kubeconfig.heading())]
    kubeconfig: Option<PathBuf>,
    /// With -d, leave $KUBECONFIG and ~/.kube/config alone
    #[arg(long, requires = "detach", conflicts_with = "kubeconfig")]
    #[arg(help_heading = Topic::Kubeconfig.heading())]
    no_merge_kubeconfig: bool,
    /// With -d, go back to the default after one of the two flags above
    #[arg(long, requires = "detach", conflicts_with_all = ["kubeconfig", "no_merge_kubeconfig"], hide_short_help = true)]
    #[arg(help_heading = Topic::Kubeconfig.heading())]
    merge_kubeconfig: bool,
}

impl Launch {
    /// Starts the cluster in the background.
    pub fn detach(mut self, mut resolved: Resolved) -> anyhow::Result<()> {
        if resolved.record.is_temporary() {
            anyhow::bail!(Usage(
                "-d keeps the cluster's data; leave out -d, or memory and ephemeral in the file"
                    .to_owned()
            ));
        }
        let cluster = self.prepare(&mut resolved)?;
        resolved.record.values.take(key!("data-dir"));
        self.start(cluster, resolved.record.values, Current::Switch)
    }

    /// Chooses the cluster, and fits the settings to it. A file's name counts unless it is chosen otherwise.
    fn prepare(&mut self, resolved: &mut Resolved) -> anyhow::Result<Cluster> {
        let data_dir = resolved.record.values.get(key!("data-dir")).map(PathBuf::from);
        self.cluster = self.cluster.take().or(resolved.name.clone().filter(|_| data_dir.is_none()));
        let cluster = self.choose(data_dir)?;
        resolved.prepare(Some(&cluster.local)).map(|()| cluster)
    }

    fn start(&self, cluster: Cluster, flags: Values, current: Current) -> anyhow::Result<()> {
        let started = match cluster.exists() {
            true => self.resume(&cluster, flags, current)?,
            false => {
                let request = Request {
                    flags,
                    context: None,
                    merge: self.merge(),
                    on_failure: OnFailure::Delete,
                };
                Progress::during(format!("creating cluster {}", cluster.title()), || {
                    cluster.create(request)
                })?
            }
        };
        match current {
            Current::Switch => announce(&cluster, &started),
            Current::Keep => {
                println!("cluster {} runs at {}", cluster.title(), started.url);
                started.notes.iter().for_each(|note| println!("{note}"));
            }
        }
        Ok(())
    }

    fn resume(
        &self,
        cluster: &Cluster,
        given: Values,
        current: Current,
    ) -> anyhow::Result<Started> {
        let _lock = cluster.lock()?;
        cluster.require_own_process()?;
        let was_running = cluster.local.is_running();
        let has_changed = cluster.change(&cluster.completed(given)?)?;
        let work = format!("starting cluster {}", cluster.title());
        let _progress = (!cluster.local.is_running()).then(|| Progress::start(work));
        match has_changed && was_running {
            true => cluster.restart(&self.merge(), current),
            false => cluster.start(&self.merge(), current),
        }
    }

    /// The settings of a start in the foreground, with those that a name or saved settings add.
    pub fn in_foreground(mut self, mut resolved: Resolved) -> anyhow::Result<Record> {
        if resolved.record.is_temporary() && self.cluster.is_none() {
            match resolved.record.values.has(key!("data-dir")) {
                true => drop(self.prepare(&mut resolved)?),
                false => resolved.prepare(None)?,
            }
            return Ok(resolved.record);
        }
        let cluster = self.prepare(&mut resolved)?;
        let mut plain = resolved.record;
        let mut given = plain.values.clone();
        let data_dir = given.take(key!("data-dir"));
        let is_named = self.cluster.is_some() || data_dir.is_none() && is_set(CLUSTER_VARIABLE);
        let adds_settings = are_bare(&given);
        // The record would bring back the flags that were removed from a unit, or that a node is not given.
        let is_managed =
            || run_process::inside::is_inside() || Unit::of_process(std::process::id()).is_some();
        if !is_named && !adds_settings {
            if cluster.exists() && !is_managed() {
                plain.values = cluster.protected(plain.values)?;
            }
            return Ok(plain);
        }
        let saved = cluster.settings()?;
        let values = if !is_managed() {
            cluster.completed(given.clone())?
        } else if adds_settings {
            let mut values = cluster.requested(&saved)?.flags;
            values.overlay(given.clone());
            values
        } else {
            given.clone()
        };
        if !is_named && values == given && !cluster.settings_file().exists() {
            return Ok(plain);
        }
        let settings = Saved { flags: saved_form(&values)?, ..saved };
        let record = cluster.record_with(values, &settings)?;
        if !cluster.exists() && cluster.has_own_directory() {
            record.check()?;
            cluster.prepare()?;
            cluster.save(&settings)?;
        } else if adds_settings && !settings.flags.0.is_empty() {
            eprintln!(
                "using the saved settings of cluster {}: {}",
                cluster.title(),
                settings.flags
            );
        }
        Ok(record)
    }

    /// Never the cluster of kubectl's context: the same command always starts the same cluster.
    fn choose(&self, data_dir: Option<PathBuf>) -> anyhow::Result<Cluster> {
        ensure!(
            self.cluster.is_none() || data_dir.is_none(),
            "--cluster and --data-dir are mutually exclusive; use one"
        );
        // Unlike other commands, this one takes a name that is not known yet.
        let variable = std::env::var(CLUSTER_VARIABLE).ok().filter(|name| !name.is_empty());
        let variable = variable.filter(|_| data_dir.is_none() && !is_set(DATA_DIR_VARIABLE));
        if let Some(name) = self.cluster.clone().or(variable) {
            let name = parse_name(&name).map_err(anyhow::Error::msg).context(CLUSTER_VARIABLE)?;
            return Ok(Cluster::new(Places::of_user()?.named(&name)));
        }
        let choice = ClusterChoice { cluster: None, data_dir };
        Ok(Cluster::new(match choice.explicit()? {
            Some((local, _)) => local,
            None => {
                confinement::refuse_default("--cluster or --data-dir")?;
                Places::of_user()?.of_up()
            }
        }))
    }

    fn merge(&self) -> Merge {
        match &self.kubeconfig {
            Some(file) => Merge::Into(file.clone()),
            None if self.no_merge_kubeconfig => Merge::Never,
            None if self.merge_kubeconfig => Merge::Default,
            None => Merge::Usual,
        }
    }
}

#[derive(Debug, clap::Args)]
pub struct Start {
    /// Name of the cluster, as with --cluster
    #[arg(value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Start all clusters that `coracle ls` lists by name
    #[arg(short, long, conflicts_with_all = ["name", "cluster", "data_dir"])]
    all: bool,
}

impl Start {
    pub fn run(&self) -> anyhow::Result<()> {
        if self.all {
            let (running, stopped): (Vec<_>, Vec<_>) =
                Cluster::all("start")?.into_iter().partition(|one| one.local.is_running());
            running.iter().for_each(|one| println!("cluster {} runs already", one.title()));
            return Cluster::each(&stopped, "start", |one| {
                Self::start(Cluster::new(one.local.clone()), Current::Keep)
            });
        }
        let chosen = self.choice.with_name(self.name.as_deref())?.decide(Intent::Use)?;
        if chosen.reason.is_explicit() && !Cluster::new(chosen.cluster.clone()).exists() {
            chosen.require()?;
        }
        Self::start(Cluster::new(chosen.announce()), Current::Switch)
    }

    fn start(cluster: Cluster, current: Current) -> anyhow::Result<()> {
        let path = &cluster.local.data_dir;
        if let Some(unit) = crate::install::unit_of(path) {
            anyhow::bail!(
                "cluster {} is a systemd service; `{}` starts it",
                cluster.title(),
                unit.command("start")
            );
        }
        let last = Record::of_directory(path)?;
        let has_saved = cluster.settings_file().exists();
        // Earlier releases let a run with --memory replace the record of a persistent cluster.
        let is_refused =
            |last: &&Record| last.role != Role::Up || last.is_temporary() && !has_saved;
        if let Some(last) = last.as_ref().filter(is_refused) {
            crate::secret_settings::note_unrecorded(path);
            anyhow::bail!(
                "{} is not a persistent `coracle up` cluster, so it cannot run in the background; start it with: coracle {}",
                path.display(),
                last.command_line(path)
            );
        }
        ensure!(
            has_saved || last.is_some() || !cluster.exists(),
            "the settings of cluster {} are not recorded; start it once with the command that created it",
            cluster.title()
        );
        Launch::default().start(cluster, Values::default(), current)
    }
}

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.is_empty())
}

fn announce(cluster: &Cluster, started: &Started) {
    let (name, url) = (cluster.title(), &started.url);
    let first = started.ready.clone().unwrap_or_else(|| format!("cluster {name} runs already"));
    println!("{}", [vec![first], started.access(), started.notes.clone()].concat().join("\n"));
    if let Some(listed) = kubeconfig::listed()
        && !started.merged.is_empty()
        && !started.merged.contains(&listed)
        && listed != cluster.local.kubeconfig()
    {
        println!(
            "note: kubectl in this shell reads {}; run `unset KUBECONFIG` to reach this cluster",
            listed.display()
        );
    }
    let [status, down, rm] = ["status", "down", "rm"].map(|words| cluster.command(words));
    println!("\nCluster {name} runs in the background, at {url}.");
    let kubectl = match local::kubectl::command() {
        "kubectl" => String::new(),
        _ => format!("{} runs kubectl on it.\n", cluster.command("kubectl")),
    };
    println!("{kubectl}{status} shows its state, {down} stops it, and {rm} deletes it.");
}
