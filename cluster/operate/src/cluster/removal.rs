//! `coracle rm`, and the deletion of a cluster with all that it has on this host.

use std::io::IsTerminal;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use base::order::Order;
use local::choice::{ClusterChoice, Intent, Reason, parse_name};
use local::data_dir::Entry;
use local::progress::Progress;
use local::service::unit::Service;
use local::{data_dir, files, output, process};
use run::clean::eraser::{self, Eraser};
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::stop::Grace;
use serde::Deserialize;
use serde::de::IgnoredAny;
use settings::{Record, key};

use super::named::Cluster;
use super::saved::Merge;

/// Hidden command that deletes a data directory. It is a process of its own because it enters the user
/// namespace of the cluster, which cannot be left again.
pub const ERASER: &str = "eraser";
/// Files that are the cluster's even if a setting names them.
const OWN_INPUTS: [&str; 3] =
    ["restored-inputs/*", "kubelet.yaml", "pki/{ca,front-proxy-ca,sa}.{crt,key,pub}"];

#[derive(Debug, clap::Args)]
pub struct Removal {
    /// Name of the cluster, as with --cluster
    #[arg(value_parser = parse_name)]
    name: Option<String>,
    #[command(flatten)]
    choice: ClusterChoice,
    /// Delete all clusters that `coracle ls` lists by name
    #[arg(short, long, conflicts_with_all = ["name", "cluster", "data_dir"])]
    all: bool,
    /// Skip the confirmation that a terminal gets if no cluster is named
    #[arg(short, long, visible_short_alias = 'y', alias = "yes")]
    force: bool,
}

impl Removal {
    pub fn run(&self) -> anyhow::Result<()> {
        let (clusters, reason) =
            if self.all { (Cluster::all("delete")?, Reason::Default) } else { self.one()? };
        clusters.iter().try_for_each(Cluster::require_no_owner)?;
        clusters.iter().try_for_each(Cluster::require_no_disk)?;
        if reason != Reason::CommandLine && !self.force && std::io::stdin().is_terminal() {
            confirm(&clusters)?;
        }
        Cluster::each(&clusters, "delete", |cluster| {
            let name = cluster.title();
            Progress::during(format!("deleting cluster {name}"), || cluster.delete(&Merge::Saved))?;
            println!("deleted cluster {name}");
            Ok(())
        })
    }

    fn one(&self) -> anyhow::Result<(Vec<Cluster>, Reason)> {
        let chosen = self.choice.with_name(self.name.as_deref())?.decide(Intent::Destroy)?;
        // A named cluster that has never started has no data yet.
        if !Cluster::new(chosen.cluster.clone()).exists() {
            chosen.require()?;
        }
        let reason = chosen.reason;
        Ok((vec![Cluster::new(chosen.announce())], reason))
    }
}

fn confirm(clusters: &[Cluster]) -> anyhow::Result<()> {
    if clusters.is_empty() {
        return Ok(());
    }
    let names: Vec<String> = clusters.iter().map(Cluster::title).collect();
    output::confirm_deletion(&format!("{}, with all objects, images and volumes", names.join(", ")))
}

impl Cluster {
    /// Stops it, and removes its pods, its data, its snapshots and its context. That goes from all
    /// files into which it was merged, and from `kubeconfig`.
    pub fn delete(&self, kubeconfig: &Merge) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        self.require_no_owner()?;
        self.erase(kubeconfig)
    }

    /// Refuses a directory that a service would make anew, or on which other hosts count.
    fn require_no_owner(&self) -> anyhow::Result<()> {
        let path = &self.local.data_dir;
        let reset = format!("`coracle reset --data-dir {}`", path.display());
        ensure!(
            data_dir::is_copy(path) || !is_member(path)?,
            "{} belongs to a cluster of several hosts; {reset} takes this host out of it",
            path.display()
        );
        if let Some(service) = Service::of_directory(path) {
            bail!(
                "{} belongs to a systemd service; run `{}` first",
                path.display(),
                service.command("uninstall")
            );
        }
        process::find(path)?.map_or(Ok(()), |pid| self.refuse_service(pid))
    }

    /// True if the cluster outlasts this directory, and with it the objects of this host's volumes. In doubt it does.
    pub fn goes_on_elsewhere(&self) -> bool {
        let path = &self.local.data_dir;
        let has_external_store = || {
            let record = Record::of_directory(path).ok().flatten();
            record.is_some_and(|record| record.values.has(key!("etcd-servers")))
        };
        let is_removed = || ServerState::read(path).is_ok_and(|state| state.is_removed);
        let is_shared_server =
            || data_dir::is_server(path) && (is_removed() || has_external_store());
        !data_dir::is_copy(path) && (is_member(path).unwrap_or(true) || is_shared_server())
    }

    /// Refuses a cluster with a file system that is mounted inside its directories.
    pub fn require_no_disk(&self) -> anyhow::Result<()> {
        eraser::require_no_disk(self.directory(), &self.local.data_dir)
    }

    /// As [`Self::delete`], but its directory stays, as do the settings and snapshots of a named cluster.
    pub fn reset(&self) -> anyhow::Result<()> {
        let _lock = self.lock()?;
        self.empty(&Merge::Saved).map(report)
    }

    /// The caller has the lock.
    pub(super) fn erase(&self, further: &Merge) -> anyhow::Result<()> {
        let (mut left, data_dir) = (self.empty(further)?, &self.local.data_dir);
        eraser::prune(data_dir)?;
        if self.has_own_directory() {
            let mut rest = Eraser::default();
            rest.empty(self.directory(), Entry::beside_data)?;
            rest.left.retain(|path| !left.iter().any(|inner| inner.starts_with(path)));
            left.append(&mut rest.left);
            eraser::prune(self.directory())?;
        }
        report(left);
        Ok(())
    }

    /// The one removal: checks, stops, and deletes. Returns the paths that stay.
    fn empty(&self, further: &Merge) -> anyhow::Result<Vec<PathBuf>> {
        self.require_no_disk()?;
        let inputs = self.inputs();
        // What the pods would save is deleted next.
        self.stop_within(Some(Grace::NONE), &|_| ())?;
        // Before the files that prove whose the entries are. Damaged ones must not prevent the deletion.
        if let Err(error) = self.forget_kubeconfigs(further) {
            let error = local::output::error_text(&error);
            eprintln!("note: the context of cluster {} stays: {error}", self.title());
        }
        if !self.local.exists() {
            return Ok(Vec::new());
        }
        if self.goes_on_elsewhere() {
            data_dir::volumes::keep(&self.local.data_dir)?;
        }
        let mut eraser = process::coracle(&process::own_binary(), &[ERASER]);
        let left = process::output(eraser.arg(&self.local.data_dir).args(inputs))?;
        Ok(left.lines().map(PathBuf::from).collect())
    }

    /// Goes on after a failure and returns the first.
    fn forget_kubeconfigs(&self, further: &Merge) -> anyhow::Result<()> {
        let mut settings = self.settings()?;
        for user in settings.sudo_users() {
            KubeconfigCopy::all_of(&user, &self.local.data_dir)
                .iter()
                .for_each(KubeconfigCopy::remove);
        }
        let mut result = settings.choose_kubeconfig(further);
        for file in settings.kubeconfigs().chain(&settings.former_kubeconfigs) {
            result = result.and(self.forget_context(&settings, file));
        }
        result
    }

    /// The user's files that its last or next settings name within its entries, relative to the data directory.
    fn inputs(&self) -> Vec<PathBuf> {
        let Ok(directory) = self.local.data_dir.canonicalize() else { return Vec::new() };
        let last = Record::of_directory(&directory).ok().flatten();
        let next = self.settings().and_then(|saved| self.record(&saved));
        let named = last.into_iter().chain(next).flat_map(|record| record.inputs());
        let inside = named.filter_map(|input| {
            Some(input.path.canonicalize().ok()?.strip_prefix(&directory).ok()?.to_owned())
        });
        let is_own = |path: &Path| {
            OWN_INPUTS.iter().any(|own| data_dir::matches(own, &path.to_string_lossy()))
        };
        inside.filter(|path| *path != Path::new("") && !is_own(path)).collect()
    }
}

fn report(mut left: Vec<PathBuf>) {
    let is_kept = |path: &mut PathBuf| {
        path.ends_with(data_dir::VOLUMES) && data_dir::volumes::are_kept(files::parent(path))
    };
    for volumes in left.extract_if(.., is_kept) {
        eprintln!(
            "note: {} stays, because a cluster that goes on has volumes there. Its pods get them back if this host joins \
             under the same name. Remove that directory to erase them",
            volumes.display()
        );
    }
    if !left.is_empty() {
        left.order();
        eprintln!("note: these stay, because the cluster did not create them:");
        left.iter().for_each(|path| eprintln!("  {}", path.display()));
    }
}

/// True for the directory of an agent, or of a server that knows others.
fn is_member(path: &Path) -> anyhow::Result<bool> {
    if !data_dir::is_server(path) {
        return Ok(data_dir::is_agent(path));
    }
    let state = ServerState::read(path).context("cannot tell whether other servers count on it")?;
    let has_others = !state.others.unwrap_or_default().is_empty() || state.has_joined;
    Ok(has_others && !state.is_removed)
}

/// The part of a server's file that tells of the other servers.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct ServerState {
    others: Option<Vec<IgnoredAny>>,
    has_joined: bool,
    /// True once it has left them.
    is_removed: bool,
}

impl ServerState {
    fn read(data_dir: &Path) -> anyhow::Result<Self> {
        files::read_json(&data_dir.join(data_dir::SERVER))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_directory_that_others_count_on_is_a_member() -> anyhow::Result<()> {
        for (file, text, expected) in [
            (data_dir::KUBECONFIG, "", Some(false)),
            (data_dir::AGENT_KUBECONFIG, "", Some(true)),
            (data_dir::SERVER, r#"{"name": "a", "others": []}"#, Some(false)),
            (data_dir::SERVER, r#"{"others": ["https://b"]}"#, Some(true)),
            (data_dir::SERVER, r#"{"hasJoined": true}"#, Some(true)),
            (data_dir::SERVER, r#"{"hasJoined": true, "isRemoved": true}"#, Some(false)),
            (data_dir::SERVER, "{", None),
        ] {
            let directory = tempfile::tempdir()?;
            std::fs::write(directory.path().join(file), text)?;
            assert_eq!(is_member(directory.path()).ok(), expected, "{file} {text}");
        }
        Ok(())
    }
}
