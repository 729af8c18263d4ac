//! The flags and variables that name a cluster.

use std::ffi::OsString;
use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, bail, ensure};

use super::confinement;
use super::local::{LocalCluster, Places, parse_name, unnamed};
use super::rule::{self, Chosen, Decision, Facts, Intent, Reason, State};
use crate::{data_dir, files};

pub const CLUSTER_VARIABLE: &str = "CORACLE_CLUSTER";
pub const DATA_DIR_VARIABLE: &str = "CORACLE_DATA_DIR";

// The variables are not clap's, for which one of them would conflict with the other's flag. A doc comment
// here would become the help of the commands.
#[derive(Clone, Debug, Default, clap::Args)]
pub struct ClusterChoice {
    /// Name of the cluster [default: $CORACLE_CLUSTER, else that of kubectl's current context, else that
    /// of `coracle up`]
    #[arg(long, global = true, value_name = "NAME", value_parser = parse_name)]
    pub cluster: Option<String>,
    /// Data directory of the cluster, in place of its name [default: $CORACLE_DATA_DIR]
    #[arg(long, global = true, value_name = "DIR", conflicts_with = "cluster")]
    pub data_dir: Option<PathBuf>,
}

impl ClusterChoice {
    /// Takes a name that is given as an argument, as in `coracle down NAME`.
    pub fn with_name(&self, name: Option<&str>) -> anyhow::Result<Self> {
        let Some(name) = name else { return Ok(self.clone()) };
        ensure!(!self.is_given(), "the cluster is named twice; leave out {name} or the flag");
        Ok(Self { cluster: Some(name.to_owned()), data_dir: None })
    }

    /// True if one of the flags is given.
    pub fn is_given(&self) -> bool {
        self.cluster.is_some() || self.data_dir.is_some()
    }

    /// Chooses a cluster that exists, running or not, and tells the choice on standard error.
    pub fn existing(&self, intent: Intent) -> anyhow::Result<LocalCluster> {
        let chosen = self.decide(intent)?;
        chosen.require()?;
        Ok(chosen.announce())
    }

    /// As [`Self::existing`], and refuses a cluster that is stopped.
    pub fn running(&self, intent: Intent) -> anyhow::Result<LocalCluster> {
        let cluster = self.existing(intent)?;
        cluster.require_running().map(|()| cluster)
    }

    /// Chooses without a word, unless it has to ask. The directory need not exist, but a name other than `coracle` must.
    pub fn decide(&self, intent: Intent) -> anyhow::Result<Chosen> {
        let Some((cluster, reason)) = self.explicit()? else {
            let chosen = match rule::decide(survey(&Places::of_user()?)?, intent)? {
                Decision::Settled(chosen) => chosen,
                Decision::Open { likely, other } => ask(likely, other)?,
            };
            if intent == Intent::Destroy && chosen.is_known_by_mark_alone() {
                return self.named_or_default();
            }
            return Ok(chosen.or_service(intent));
        };
        Ok(Chosen { cluster, reason, warning: None })
    }

    /// As [`Self::decide`], for a command that makes a cluster or outlives the user's shell: kubectl's
    /// context only gives a warning.
    pub fn named_or_default(&self) -> anyhow::Result<Chosen> {
        let Some((cluster, reason)) = self.explicit()? else {
            return Ok(rule::default(survey(&Places::of_user()?)?));
        };
        Ok(Chosen { cluster, reason, warning: None })
    }

    /// The cluster that the flags name, or else the variables.
    pub fn explicit(&self) -> anyhow::Result<Option<(LocalCluster, Reason)>> {
        let (name, path) = (variable(CLUSTER_VARIABLE), variable(DATA_DIR_VARIABLE));
        self.among(Places::of_user().ok().as_ref(), name, path)
    }

    /// `name` and `path` are the variables. A service without a home directory has no `places`.
    fn among(
        &self,
        places: Option<&Places>,
        name: Option<OsString>,
        path: Option<OsString>,
    ) -> anyhow::Result<Option<(LocalCluster, Reason)>> {
        let by_name = |name: &str| match places {
            Some(places) => find(places, name),
            None => Err(anyhow!("without HOME no cluster has a name; use --data-dir")),
        };
        let by_path = |path: PathBuf| -> anyhow::Result<LocalCluster> {
            let data_dir = std::path::absolute(path)?;
            let Some(places) = places else { return Ok(unnamed(data_dir)) };
            // A link is not resolved: objects and backups have the path as the cluster was given it.
            let known = places.at(&data_dir)?;
            Ok(LocalCluster { data_dir, ..known })
        };
        match (&self.cluster, &self.data_dir) {
            (Some(_), Some(_)) => bail!("--cluster and --data-dir are mutually exclusive; use one"),
            (Some(name), None) => return Ok(Some((by_name(name)?, Reason::CommandLine))),
            (None, Some(path)) => return Ok(Some((by_path(path.clone())?, Reason::CommandLine))),
            (None, None) => {}
        }
        let named = name.map(|name| by_name(&name.to_string_lossy())).transpose();
        let named = named.map_err(|error| error.context(format!("${CLUSTER_VARIABLE}")))?;
        Ok(match (named, path.map(|path| by_path(path.into())).transpose()?) {
            (Some(named), Some(placed)) if named.name != placed.name => bail!(
                "${CLUSTER_VARIABLE} names {named}, and ${DATA_DIR_VARIABLE} {placed}; unset one, or \
                 choose with --cluster or --data-dir"
            ),
            (Some(named), _) => Some((named, Reason::Variable(CLUSTER_VARIABLE))),
            (None, placed) => placed.map(|placed| (placed, Reason::Variable(DATA_DIR_VARIABLE))),
        })
    }
}

impl Chosen {
    /// True for a directory of `--data-dir` to which only kubectl's context leads. It is the user's own place, so a
    /// command that destroys has to name it.
    fn is_known_by_mark_alone(&self) -> bool {
        let is_beside =
            |file: &PathBuf| files::is_same(files::parent(file), &self.cluster.data_dir);
        self.reason == Reason::Context
            && self.cluster.name.is_none()
            && !super::kubeconfigs().iter().any(is_beside)
    }

    /// Takes the host's service in the place of a default that has no cluster. A script that cleans up after a failed
    /// `up` must not hit the service, so this is only for commands that read or add.
    fn or_service(self, intent: Intent) -> Self {
        if matches!(intent, Intent::Disrupt | Intent::Destroy)
            || self.reason != Reason::Default
            || self.cluster.exists()
        {
            return self;
        }
        match crate::service::unit::directory_of_host().filter(|path| data_dir::exists(path)) {
            Some(path) => Self { cluster: unnamed(path), reason: Reason::Service, ..self },
            None => self,
        }
    }

    /// Refuses a directory without a cluster.
    pub fn require(&self) -> anyhow::Result<()> {
        // Names the cause if the directory is another user's.
        files::names(&self.cluster.data_dir)?;
        if self.cluster.exists() {
            return Ok(());
        }
        let hint = Places::of_user().and_then(|places| hint(&places));
        let hint = hint.unwrap_or_else(|_| "name its directory with --data-dir".to_owned());
        bail!("{} has no cluster; {hint}", self.cluster.data_dir.display())
    }

    /// For a command that also works before the first start: refuses a missing directory that may be a
    /// slip of the keyboard.
    pub fn refuse_mistyped(&self) -> anyhow::Result<()> {
        let (path, places) = (&self.cluster.data_dir, Places::of_user().ok());
        ensure!(
            !may_be_mistyped(path, places.as_ref()),
            "{} does not exist; check the spelling, or create the directory if it is for a new cluster",
            path.display()
        );
        Ok(())
    }

    /// The lines that tell the choice; `None` if there is no other cluster that could be meant.
    pub fn message(&self) -> Option<String> {
        let known = Places::of_user().and_then(|places| places.list()).unwrap_or_default();
        let has_rival = known.iter().any(|other| other.data_dir != self.cluster.data_dir);
        (has_rival || self.warning.is_some()).then(|| self.to_string())
    }

    /// Prints [`Self::message`] on standard error.
    pub fn announce(self) -> LocalCluster {
        self.message().inspect(|message| eprintln!("{message}"));
        self.cluster
    }
}

/// Scripts prepare new directories with `image import`, so a missing one passes while there is no cluster
/// that could be meant: none of the user's, and none beside it.
fn may_be_mistyped(path: &Path, places: Option<&Places>) -> bool {
    let is_missing = path.try_exists().is_ok_and(|exists| !exists);
    if !is_missing || places.is_some_and(|places| places.default_data_dir == path) {
        return false;
    }
    let parent = files::parent(path);
    let is_cluster = |name: &String| data_dir::exists(&parent.join(name));
    !parent.is_dir()
        || files::names(parent).is_ok_and(|names| names.iter().any(is_cluster))
        || places.is_some_and(|places| places.list().is_ok_and(|known| !known.is_empty()))
}

/// An empty variable counts as unset.
pub fn variable(name: &str) -> Option<OsString> {
    std::env::var_os(name).filter(|value| !value.is_empty())
}

fn find(places: &Places, name: &str) -> anyhow::Result<LocalCluster> {
    let cluster = places.named(&parse_name(name).map_err(anyhow::Error::msg)?);
    if cluster == places.of_up() || places.list()?.contains(&cluster) {
        return Ok(cluster);
    }
    // kind's `delete cluster` is our `rm` with an argument.
    ensure!(
        !matches!(name, "cluster" | "clusters"),
        "there is no cluster called {name}; leave that word out, as in `coracle rm`"
    );
    bail!("there is no cluster {name}; {}", hint(places)?)
}

fn hint(places: &Places) -> anyhow::Result<String> {
    let names: Vec<String> = places.list()?.into_iter().filter_map(|known| known.name).collect();
    Ok(match (names.join(", ").as_str(), crate::sudo::advice()) {
        ("", Some(advice)) => advice.to_owned(),
        ("", None) => {
            "start one with `coracle up -d`, or name its directory with --data-dir".to_owned()
        }
        (names, Some(advice)) => format!("{advice}, or name one of yours with --cluster ({names})"),
        (names, None) => {
            format!("name one with --cluster ({names}), or its directory with --data-dir")
        }
    })
}

fn survey(places: &Places) -> anyhow::Result<Facts> {
    confinement::refuse_default("--cluster or --data-dir")?;
    let up = places.of_up();
    let state_of_up = match (up.is_running(), up.exists()) {
        (true, _) => State::Running,
        (false, true) => State::Stopped,
        (false, false) => State::Absent,
    };
    let running = places.list()?.into_iter().find(|other| *other != up && other.is_running());
    let context = places.of_current_context()?;
    let is_context_running = context.as_ref().is_some_and(LocalCluster::is_running);
    let can_ask = std::io::stdin().is_terminal() && std::io::stderr().is_terminal();
    Ok(Facts { up, state_of_up, context, is_context_running, running, can_ask })
}

/// Lets the user choose between two clusters. Any other answer ends the command, since it may be the next line of a
/// pasted block.
fn ask(likely: Chosen, other: LocalCluster) -> anyhow::Result<Chosen> {
    eprintln!(
        "Which cluster do you mean?\n  1  {} ({})\n  2  {other}",
        likely.cluster, likely.reason
    );
    eprint!("Number [1]: ");
    let answer = std::io::stdin().lines().next().transpose()?;
    let cluster = match answer.as_deref().map(str::trim) {
        Some("" | "1") => likely.cluster,
        Some("2") => other,
        _ => {
            bail!("nothing was changed; choose with {} or {}", likely.cluster.flag(), other.flag())
        }
    };
    Ok(Chosen { cluster, reason: Reason::Answer, warning: None })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_directory_is_suspect_once_another_cluster_could_be_meant() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let at = |path: &str| root.path().join(path);
        let places = Places { default_data_dir: at("home/up"), clusters_dir: at("home/named") };
        let is_suspect = |path: &str| may_be_mistyped(&at(path), Some(&places));
        let create = |path: &str| {
            std::fs::create_dir_all(at(path))?;
            std::fs::write(at(path).join(data_dir::FORMAT), "coracle data directory")
        };
        create("work/data")?;
        assert!(!is_suspect("new") && !is_suspect("work") && !is_suspect("home/up"));
        assert!(is_suspect("work/dtaa") && is_suspect("wrok/data"));
        create("home/up")?;
        assert!(is_suspect("new") && !is_suspect("work"));
        Ok(())
    }

    #[test]
    fn a_flag_beats_both_variables() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let places =
            Places { default_data_dir: "/none/up".into(), clusters_dir: root.path().to_owned() };
        std::fs::create_dir(root.path().join("dev"))?;
        std::fs::write(root.path().join("dev/cluster.json"), "{}")?;
        // --cluster, --data-dir, and their variables; a part of the outcome.
        for (given, expected) in [
            ([None, None, None, None], "nothing"),
            ([Some("dev"), None, Some("typo"), Some("/none/x")], "cluster dev in"),
            ([None, Some("/none/x"), Some("dev"), Some("/none/y")], "the cluster in /none/x"),
            ([None, Some("/none/up"), None, None], "cluster coracle in"),
            ([None, None, Some("dev"), None], "by $CORACLE_CLUSTER"),
            ([None, None, None, Some("/none/x")], "by $CORACLE_DATA_DIR"),
            ([None, None, Some("coracle"), Some("/none/up")], "cluster coracle in /none/up, named"),
            ([None, None, Some("dev"), Some("/none/x")], "unset one"),
            ([Some("dev"), Some("/none/x"), None, None], "mutually exclusive"),
            ([Some("typo"), None, None, None], "no cluster typo; name one with --cluster (dev)"),
            ([None, None, Some("../dev"), None], "$CORACLE_CLUSTER: a name has"),
        ] {
            let [cluster, data_dir, name, path] = given;
            let flags = ClusterChoice {
                cluster: cluster.map(str::to_owned),
                data_dir: data_dir.map(PathBuf::from),
            };
            let (name, path) = (name.map(OsString::from), path.map(OsString::from));
            let outcome = match flags.among(Some(&places), name, path) {
                Ok(Some((cluster, reason))) => format!("{cluster}, {reason}"),
                Ok(None) => "nothing".to_owned(),
                Err(error) => format!("{error:#}"),
            };
            assert!(outcome.contains(expected), "{given:?}: {outcome}");
        }
        Ok(())
    }
}
