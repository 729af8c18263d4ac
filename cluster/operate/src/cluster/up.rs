//! The flags of `coracle up` that choose a cluster and send it to the background.

use std::os::unix::process::CommandExt;
use std::path::PathBuf;

use anyhow::{Context, ensure};
use local::choice::{CLUSTER_VARIABLE, ClusterChoice, DATA_DIR_VARIABLE, Places, parse_name};
use local::command_line::CommandLine;
use local::process;
use local::progress::Progress;

use super::kubeconfig::{self, Current};
use super::named::Cluster;
use super::saved::{Merge, Settings};
use super::start::{OnFailure, Request, Started, saved_form};
use crate::Host;

/// The flags of [`Launch`].
pub(super) const OWN_FLAGS: [&str; 5] =
    ["--detach", "--cluster", "--kubeconfig", "--merge-kubeconfig", "--no-merge-kubeconfig"];

#[derive(Debug, clap::Args)]
pub struct Launch {
    /// Run in the background, and make the cluster kubectl's current context
    ///
    /// The other flags are saved: `coracle up -d` without any brings the same cluster back, and with
    /// different ones it restarts the cluster.
    #[arg(short, long, conflicts_with_all = ["ephemeral", "memory"])]
    pub detach: bool,
    /// Name of the cluster, to have several on this host [default: $CORACLE_CLUSTER, else coracle]
    #[arg(long, value_name = "NAME", value_parser = parse_name, conflicts_with_all = ["ephemeral", "memory"])]
    pub cluster: Option<String>,
    /// With -d, add the context to this file [default: $KUBECONFIG or ~/.kube/config]
    #[arg(long, value_name = "FILE", requires = "detach")]
    kubeconfig: Option<PathBuf>,
    /// With -d, leave $KUBECONFIG and ~/.kube/config alone
    #[arg(long, requires = "detach", conflicts_with = "kubeconfig")]
    no_merge_kubeconfig: bool,
    /// With -d, go back to the default after one of the two flags above
    #[arg(long, requires = "detach", conflicts_with_all = ["kubeconfig", "no_merge_kubeconfig"], hide_short_help = true)]
    merge_kubeconfig: bool,
}

impl Launch {
    /// Starts the cluster in the background. `words` are all flags of the command.
    pub fn detach(&self, words: &[String], host: &Host) -> anyhow::Result<()> {
        let (data_dir, flags) = split((host.up_flags)(words)?);
        let cluster = self.choose(data_dir)?;
        let started = match cluster.exists() {
            true => self.resume(&cluster, flags, host)?,
            false => {
                let request = Request {
                    flags,
                    context: None,
                    merge: self.merge(),
                    on_failure: OnFailure::Delete,
                };
                Progress::during(format!("creating cluster {}", cluster.title()), || {
                    cluster.create(request, host)
                })?
            }
        };
        announce(&cluster, &started);
        Ok(())
    }

    fn resume(
        &self,
        cluster: &Cluster,
        given: Vec<String>,
        host: &Host,
    ) -> anyhow::Result<Started> {
        let _lock = cluster.lock()?;
        cluster.require_own_process()?;
        let was_running = cluster.local.is_running();
        let has_changed = cluster.change(complete(cluster, given, host)?, host)?;
        let work = format!("starting cluster {}", cluster.title());
        let _progress = (!cluster.local.is_running()).then(|| Progress::start(work));
        match has_changed && was_running {
            true => cluster.restart(&self.merge(), Current::Switch),
            false => cluster.start(&self.merge(), Current::Switch),
        }
    }

    /// For a start in the foreground: if a name or saved settings add to `words`, replaces this process
    /// with one that has them all on its command line, where other commands look for them.
    pub fn apply(&self, words: &[String], host: &Host) -> anyhow::Result<()> {
        let (data_dir, given) = split((host.up_flags)(words)?);
        if given.iter().any(|flag| flag == "--ephemeral" || flag == "--memory") {
            return Ok(());
        }
        let is_named = self.cluster.is_some() || data_dir.is_none() && is_set(CLUSTER_VARIABLE);
        let cluster = self.choose(data_dir)?;
        let adds_settings = super::saved::are_bare(&given) && cluster.settings_file().exists();
        if !is_named && !adds_settings {
            return Ok(());
        }
        let flags = saved_form(&complete(&cluster, given, host)?, host)?;
        let settings = Settings { flags, ..cluster.settings()? };
        if !is_named && super::saved::are_bare(&cluster.flags_with_ports(&settings).0) {
            return Ok(());
        }
        let arguments = cluster.arguments(&settings);
        (host.check_arguments)(&arguments)?;
        if !cluster.exists() && cluster.has_own_directory() {
            cluster.prepare(host)?;
            cluster.save(&settings)?;
        } else if adds_settings && !settings.flags.0.is_empty() {
            eprintln!(
                "using the saved settings of cluster {}: {}",
                cluster.title(),
                settings.flags
            );
        }
        let error = process::coracle(&std::env::current_exe()?, &[]).args(arguments).exec();
        Err(error).context("cannot run coracle")
    }

    /// Never the cluster of kubectl's context: the same command always starts the same cluster.
    fn choose(&self, data_dir: Option<PathBuf>) -> anyhow::Result<Cluster> {
        ensure!(
            self.cluster.is_none() || data_dir.is_none(),
            "--cluster and --data-dir exclude each other; use one"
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
            None => Places::of_user()?.of_up(),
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

fn is_set(variable: &str) -> bool {
    std::env::var_os(variable).is_some_and(|value| !value.is_empty())
}

/// The data directory, and the flags that are settings of the cluster.
fn split(flags: Vec<String>) -> (Option<PathBuf>, Vec<String>) {
    let mut line = CommandLine(flags);
    let data_dir = line.take("--data-dir").map(PathBuf::from);
    line.0.retain(|word| !OWN_FLAGS.contains(&local::command_line::flag_name(word)));
    (data_dir, line.0)
}

/// The given flags, or the saved ones if none of the given is about the cluster.
fn complete(cluster: &Cluster, given: Vec<String>, host: &Host) -> anyhow::Result<Vec<String>> {
    Ok(if super::saved::are_bare(&given) {
        super::saved::overlay(&cluster.flags(host)?, &given)
    } else {
        given
    })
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
        println!("note: kubectl in this shell reads {}, which $KUBECONFIG names", listed.display());
    }
    let [status, down, rm] = ["status", "down", "rm"].map(|words| cluster.command(words));
    println!("\nCluster {name} runs in the background, at {url}.");
    println!("{status} shows its state, {down} stops it, and {rm} deletes it.");
}
