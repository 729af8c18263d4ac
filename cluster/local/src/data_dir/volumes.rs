//! The volumes of a data directory at its first start as a new directory, as a copy, or under this release.
//!
//! Each step can be repeated, and the [`Origin`] is written last.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::order::CollectOrdered;

pub use local_volumes::{
    DEEDS, Deed, DeedLink, Location, Missing, OFFERED_AT, Origin, PATH_ON_DISK, PATTERN_PATH,
    PRIVATE, SHARED_BY, UNPLACED, Volume, access, borrowed, exchange, locate, mounts, pattern,
    users,
};
use objects::local_volume::PREFIX;

use super::{Entry, origin};
use crate::files::{self, cannot};
use crate::output;

/// The folder of a pod that has the links to its claims' data.
const POD_LINKS: &str = "volume-links";
/// The same folder of earlier releases.
const FORMER_POD_LINKS: &str = "volumes/kubernetes.io~local-volume";

/// An empty file among the volumes of a host that has left a cluster which goes on. It stays for as long as they do, so
/// that the reset after a failed join spares them too.
const KEPT: &str = ".coracle-kept";

/// Makes the volumes of the data directory `path` outlast its removals.
pub fn keep(path: &Path) -> anyhow::Result<()> {
    if !has_own_volumes(path) {
        return Ok(());
    }
    let marker = Entry::Volumes.at(path).join(KEPT);
    // Without content, since the disk may be full.
    fs::File::create(&marker).with_context(cannot("create", &marker))?;
    Ok(base::file::sync_directory(files::parent(&marker))?)
}

/// True if [`keep`] has marked the directory, and volumes are left in it.
pub fn are_kept(path: &Path) -> bool {
    Entry::Volumes.at(path).join(KEPT).exists() && has_own_volumes(path) && !origin::is_copy(path)
}

/// The bin counts too. The volumes behind the link of `--volumes-dir` do not, since no removal follows that.
fn has_own_volumes(path: &Path) -> bool {
    let directory = Entry::Volumes.at(path);
    let mut entries = children(&directory).chain(children(&directory.join(".bin")));
    let is_volume = |entry: PathBuf| {
        entry.file_name().is_some_and(|name| name.to_string_lossy().contains(PREFIX))
    };
    !directory.is_symlink() && entries.any(is_volume)
}

/// Runs under the directory's lock, while the place of its last start is still on record.
pub(super) fn settle(path: &Path) -> anyhow::Result<()> {
    let mut settled = Origin::default();
    if let Some(original) = origin::original(path) {
        remove_originals_links(path)?;
        settled.copy_of = Some(original);
    } else if Origin::read(path)?.is_some() {
        return Ok(());
    } else if has_run_pods(path) {
        if origin::is_in_place(path) {
            keep_data_in_use(path)?;
        }
        settled.inherited_until = Some(jiff::Timestamp::now().as_second());
    }
    settled.write(path).with_context(cannot("write", &path.join(Origin::FILE)))
}

fn has_run_pods(path: &Path) -> bool {
    let traces = [Entry::Kubelet, Entry::Pods, Entry::Nodes, Entry::Imported];
    // A removal leaves the user's files in the kubelet's directory.
    traces.iter().any(|entry| entry.at(path).exists() && !super::is_harmless(path, entry.name()))
}

/// The links that were copied lead to the original's data. The kubelet makes those of pods anew.
fn remove_originals_links(path: &Path) -> anyhow::Result<()> {
    let directory = Entry::Volumes.at(path);
    let mut links = pod_links(path);
    // Behind a link, the entries are the original's own.
    if !directory.is_symlink() {
        let binned = children(&directory.join(".bin"));
        let disk = |link: &PathBuf| DeedLink::read(&directory, link).map(|link| link.disk);
        links.extend(binned.filter(|it| it.is_symlink() && disk(it).as_ref() != Some(&directory)));
        // A named disk may be away, or show only within an isolated node.
        links.extend(children(&directory).filter(|it| disk(it).is_some() && !it.exists()));
        for (entry, data) in borrowed(&directory)? {
            tracing::warn!(
                "this copy does not use its original's volume {}; copy that to {}",
                data.display(),
                entry.display()
            );
            links.push(entry);
        }
    }
    links.iter().try_for_each(|link| fs::remove_file(link).with_context(cannot("remove", link)))
}

/// Under earlier releases, the pods of a copied agent went on in the original's volumes. A copied one is stale unless
/// a later pod has taken it.
fn keep_data_in_use(path: &Path) -> anyhow::Result<()> {
    let directory = Entry::Volumes.at(path);
    let replaced = directory.join(format!("{}{}", super::REPLACED, output::stamp()));
    let in_use = pod_links(path).iter().filter_map(|link| link.canonicalize().ok()).collect_set();
    for data in &in_use {
        let Some(name) = data.file_name() else { continue };
        let entry = directory.join(name);
        if !entry.is_dir() || files::is_same(&entry, data) {
            continue;
        }
        if in_use.iter().any(|used| files::is_same(used, &entry)) {
            tracing::warn!(
                "pods use two copies of one volume: each container gets {} at its next start; copy what you need \
                 from {} before you remove that directory's cluster",
                entry.display(),
                data.display()
            );
            continue;
        }
        files::rename(&entry, &replaced.join(name))?;
        tracing::warn!(
            "pods go on using {}; the unused copy of that volume is in {} now",
            data.display(),
            replaced.display()
        );
        // The kubelet tries again, and mounts nothing until it succeeds. The other volumes must not stay stale.
        if let Err(error) = local_volumes::borrow(&entry, data) {
            tracing::warn!(%error, "cannot create {}", entry.display());
        }
    }
    Ok(())
}

/// The pods' links to provisioned volumes, on all nodes that have the machine's files.
fn pod_links(path: &Path) -> Vec<PathBuf> {
    let kubelets =
        children(&Entry::Nodes.at(path)).chain([Entry::Kubelet.at(path), path.to_owned()]);
    let pods = kubelets.flat_map(|kubelet| children(&Entry::Pods.at(&kubelet)));
    let is_volume = |target: PathBuf| {
        target.file_name().is_some_and(|name| name.to_string_lossy().starts_with(PREFIX))
    };
    pods.flat_map(|pod| children(&pod.join(POD_LINKS)).chain(children(&pod.join(FORMER_POD_LINKS))))
        .filter(|link| fs::read_link(link).is_ok_and(is_volume))
        .collect()
}

fn children(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;
    use crate::data_dir::claim;

    #[test]
    fn an_upgrade_keeps_the_data_in_use_and_a_copy_gives_it_up() -> anyhow::Result<()> {
        let root = tempfile::tempdir()?;
        let data = root.path().join("first/volumes/pvc-a");
        let agent = root.path().join("agent");
        claim(&agent)?;
        assert_eq!(Origin::read(&agent)?, Some(Origin::default()));

        let links = agent.join("pods/uid").join(FORMER_POD_LINKS);
        let entry = agent.join("volumes/pvc-a");
        [&data, &links, &entry].into_iter().try_for_each(fs::create_dir_all)?;
        symlink(&data, links.join("data"))?;
        symlink(&entry, links.join("own"))?;
        fs::remove_file(agent.join(Origin::FILE))?;
        claim(&agent)?;
        assert!(entry.is_dir() && !entry.is_symlink(), "a pod uses the own copy too");

        fs::remove_file(links.join("own"))?;
        fs::remove_file(agent.join(Origin::FILE))?;
        claim(&agent)?;
        assert!(files::is_same(&entry, &data));
        assert!(Origin::read(&agent)?.is_some_and(|origin| origin.inherited_until.is_some()));

        let copy = root.path().join("copy");
        assert!(
            std::process::Command::new("cp").arg("-a").args([&agent, &copy]).status()?.success()
        );
        claim(&copy)?;
        assert!(pod_links(&copy).is_empty() && !copy.join("volumes/pvc-a").exists());
        let wanted = Origin { inherited_until: None, copy_of: Some(agent.canonicalize()?) };
        assert_eq!(Origin::read(&copy)?, Some(wanted));
        Ok(())
    }
}
