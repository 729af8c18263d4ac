//! `coracle rm`, and the deletion of a cluster with all that it has on this host.

use std::io::IsTerminal;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use local::choice::{ClusterChoice, Intent, Places, Reason, parse_name};
use local::kubernetes::elements;
use local::progress::Progress;
use local::{data_dir, files, process, sudo};
use runtime_contract::host::mounts::mounts_below;
use serde_json::Value;

use super::kubeconfig::{self, Admin};
use super::named::Cluster;
use super::saved::Merge;
use crate::install;

/// Hidden command that deletes a data directory. It is a process of its own because it enters the user
/// namespace of the cluster, which cannot be left again.
pub const ERASER: &str = "eraser";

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
    /// Do not ask, as it does on a terminal if the command line names no cluster
    #[arg(short, long, visible_short_alias = 'y', alias = "yes")]
    force: bool,
}

impl Removal {
    pub fn run(&self) -> anyhow::Result<()> {
        let (clusters, reason) = if self.all { (all()?, Reason::Default) } else { self.one()? };
        clusters.iter().try_for_each(Cluster::require_no_owner)?;
        if reason != Reason::CommandLine && !self.force && std::io::stdin().is_terminal() {
            confirm(&clusters)?;
        }
        let mut failures = Vec::new();
        for cluster in &clusters {
            let name = cluster.title();
            match Progress::during(format!("deleting cluster {name}"), || {
                cluster.delete(&Merge::Saved)
            }) {
                Ok(()) => println!("deleted cluster {name}"),
                Err(error) => failures.push(format!("cannot delete cluster {name}: {error:#}")),
            }
        }
        ensure!(failures.is_empty(), "{}", failures.join("\n"));
        Ok(())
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

fn all() -> anyhow::Result<Vec<Cluster>> {
    let clusters = Places::of_user()?.list()?;
    match (clusters.is_empty(), sudo::advice()) {
        (true, Some(advice)) => bail!("you have no cluster; {advice}"),
        (true, None) => println!("there is no cluster to delete"),
        (false, Some(advice)) => eprintln!("note: {advice}"),
        (false, None) => {}
    }
    Ok(clusters.into_iter().map(Cluster::new).collect())
}

fn confirm(clusters: &[Cluster]) -> anyhow::Result<()> {
    if clusters.is_empty() {
        return Ok(());
    }
    let names: Vec<String> = clusters.iter().map(Cluster::title).collect();
    eprint!(
        "This deletes {}, with all objects, images and volumes. Proceed? [y/N]: ",
        names.join(", ")
    );
    let answer = std::io::stdin().lines().next().transpose()?.unwrap_or_default();
    let is_yes = matches!(answer.trim().to_lowercase().as_str(), "y" | "yes");
    ensure!(is_yes, "nothing was changed; --force does not ask");
    Ok(())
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
            !is_member(path)?,
            "{} belongs to a cluster of several hosts; {reset} takes this host out of it",
            path.display()
        );
        if let Some(role) = install::role_of(path) {
            bail!(
                "{} belongs to a service of systemd; run `coracle uninstall {role}` first",
                path.display()
            );
        }
        process::find(path)?.map_or(Ok(()), |pid| self.refuse_service(pid))
    }

    /// The caller has the lock.
    pub(super) fn erase(&self, further: &Merge) -> anyhow::Result<()> {
        let (directory, data_dir) = (self.directory().canonicalize()?, &self.local.data_dir);
        let data_dir = data_dir.canonicalize().unwrap_or_else(|_| data_dir.clone());
        let points = mounts_below(&directory)?;
        if let Some(point) = points.iter().find(|point| is_disk(point, &directory, &data_dir)) {
            bail!(
                "{} is still mounted, and its files would be deleted; unmount it",
                point.display()
            );
        }
        self.stop()?;
        // Damaged files must not keep a cluster from being deleted.
        let (settings, admin) = (self.settings(), Admin::read(&self.local.kubeconfig()));
        if self.local.exists() {
            let mut eraser = process::coracle(&process::own_binary(), &[ERASER]);
            process::output(eraser.arg(&self.local.data_dir))?;
        }
        let forgotten = settings.and_then(|mut settings| {
            settings.choose_kubeconfig(further)?;
            let context = self.context_in(&settings);
            let forget = |file: &Path| kubeconfig::remove(file, &context, admin.as_ref().ok());
            let mut files = settings.kubeconfigs().chain(&settings.former_kubeconfigs);
            files.try_for_each(|file| settings.with_rights_for(file, || forget(file)))
        });
        if let Err(error) = forgotten {
            eprintln!("note: the context of cluster {} stays: {error:#}", self.title());
        }
        if self.has_own_directory() {
            // The settings go last, so that the command can be repeated.
            files::remove(&self.local.data_dir)?;
            files::remove(self.directory())?;
        }
        Ok(())
    }
}

/// True for the directory of an agent, or of a server that knows others.
fn is_member(path: &Path) -> anyhow::Result<bool> {
    let file = path.join(data_dir::SERVER);
    if !file.exists() {
        return Ok(data_dir::is_agent(path));
    }
    let state: Value =
        files::read_json(&file).context("cannot tell whether other servers count on it")?;
    let has_others = !elements(&state["others"]).is_empty() || state["hasJoined"] == true;
    Ok(has_others && state["isRemoved"] != true)
}

/// True for a mount that the eraser, which looks at the data directory alone, would miss.
fn is_disk(point: &Path, directory: &Path, data_dir: &Path) -> bool {
    point != directory && !point.starts_with(data_dir)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_mount_beside_the_data_is_a_disk() {
        let check = |point| is_disk(Path::new(point), Path::new("/c"), Path::new("/c/data"));
        assert!(check("/c/backup") && !check("/c") && !check("/c/data/kubelet/pods/a"));
    }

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
