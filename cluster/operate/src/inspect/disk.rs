//! The space that a cluster takes on its disks, by use.
//!
//! A volume may have millions of files, or be on a disk that hangs. Therefore each use has a thread, and what that
//! has counted by the deadline is reported as a lower bound.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, mpsc};
use std::time::{Duration, Instant};

use base::order::Order;
use kubelet_lite::runtime::host::disk;
use local::choice::LocalCluster;
use local::data_dir::{self, Entry};
use local::files;
use local::output::size;
use serde::Serialize;

/// Time for measuring the data directory. After it the size is shown as "at least".
pub const TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Disk {
    /// The size of the data directory's file system.
    pub total_bytes: Option<u64>,
    pub free_bytes: Option<u64>,
    /// The largest first.
    pub uses: Vec<Use>,
}

#[derive(Debug, Serialize)]
pub struct Use {
    pub name: &'static str,
    pub bytes: u64,
    /// False if time ran out, or this user may not read all of it.
    pub complete: bool,
}

type Paths = fn(&LocalCluster) -> Vec<PathBuf>;

const USES: [(&str, Paths); 7] = [
    ("store", |one| entries(one, &[Entry::Store, Entry::UnjoinedStore, Entry::OutvotedStore])),
    ("images", images),
    ("volumes", |one| entries(one, &[Entry::Volumes])),
    ("pods", pods),
    ("logs", logs),
    ("registry", |one| entries(one, &[Entry::Registry])),
    ("backups", backups),
];

/// With the store that it shares with other clusters, and the cache of its builder.
fn images(cluster: &LocalCluster) -> Vec<PathBuf> {
    let own = data_dir::images_path(&cluster.data_dir);
    let shared = own.with_file_name(container_runtime::image::shared::LINK).canonicalize();
    let builder = own.with_file_name(crate::image::BUILDER);
    let Ok(shared) = shared else { return vec![builder, own] };
    // The shared store has the same files.
    let links = own.join(container_runtime::image::links::DIRECTORY);
    children(own).filter(|path| *path != links).chain([builder, shared]).collect()
}

fn entries(cluster: &LocalCluster, wanted: &[Entry]) -> Vec<PathBuf> {
    let mut names = files::names(&cluster.data_dir).unwrap_or_default();
    names.retain(|name| Entry::named(name).is_some_and(|entry| wanted.contains(&entry)));
    names.iter().map(|name| cluster.data_dir.join(name)).collect()
}

fn children(directory: PathBuf) -> impl Iterator<Item = PathBuf> {
    files::names(&directory).unwrap_or_default().into_iter().map(move |name| directory.join(name))
}

fn kubelets(path: &Path) -> impl Iterator<Item = PathBuf> {
    let first = if data_dir::is_agent(path) { path.to_owned() } else { Entry::Kubelet.at(path) };
    let roster = local::nodes::Roster::read(path).unwrap_or_default();
    let others = match roster.isolated {
        Some(all) => Vec::from_iter(all.nodes.keys().map(|number| all.kubelet(path, *number))),
        None => children(Entry::Nodes.at(path)).collect(),
    };
    std::iter::once(first).chain(others)
}

/// The files that containers have written, and the volumes that end with their pods.
fn pods(cluster: &LocalCluster) -> Vec<PathBuf> {
    let own = |root: &Path| [Entry::Pods.at(root), Entry::Runtime.at(root).join("sandboxes")];
    let mut paths = Vec::from_iter(kubelets(&cluster.data_dir).flat_map(|root| own(&root)));
    paths.extend(own(&cluster.data_dir));
    paths.order();
    paths.dedup();
    paths
}

fn logs(cluster: &LocalCluster) -> Vec<PathBuf> {
    // Each may be a link into `/var/log/pods`.
    let of_pods = kubelets(&cluster.data_dir)
        .flat_map(|root| children(Entry::PodLogs.at(&root).join("pods")));
    let own = [cluster.log.clone(), format!("{}.1", cluster.log.display()).into()];
    of_pods.chain(own).chain(entries(cluster, &[Entry::Audit])).collect()
}

/// Snapshots, the way back of an upgrade, and the data that a restore has replaced.
fn backups(cluster: &LocalCluster) -> Vec<PathBuf> {
    use Entry::{EtcdSnapshot, NextUpgrade, Replaced, Snapshots, Staging, Upgrade};
    let mut all =
        entries(cluster, &[Snapshots, EtcdSnapshot, Upgrade, NextUpgrade, Replaced, Staging]);
    // A named cluster has them beside its data, as it has its log.
    let beside = Snapshots.at(files::parent(&cluster.log));
    all.extend((!all.contains(&beside)).then_some(beside));
    all
}

#[derive(Default)]
struct Tally {
    bytes: AtomicU64,
    is_complete: AtomicBool,
}

impl Tally {
    fn count(&self, paths: &[PathBuf], deadline: Instant) {
        let add = |bytes| {
            self.bytes.fetch_add(bytes, Ordering::SeqCst);
            if Instant::now() < deadline { Ok(()) } else { Err(ErrorKind::TimedOut.into()) }
        };
        let mut is_complete = true;
        for path in paths {
            is_complete &= match path.canonicalize() {
                Ok(path) => disk::count(&path, add),
                Err(error) => error.kind() == ErrorKind::NotFound,
            };
        }
        self.is_complete.store(is_complete, Ordering::SeqCst);
    }
}

/// Returns after `timeout` at the latest.
pub fn measure(cluster: &LocalCluster, timeout: Duration) -> Disk {
    let (deadline, (running, ended)) = (Instant::now() + timeout, mpsc::sync_channel::<()>(0));
    let tallies = USES.map(|(name, paths)| {
        let tally = Arc::new(Tally::default());
        let (own, cluster, running) = (tally.clone(), cluster.clone(), running.clone());
        // Without a thread, the use stays incomplete.
        let _ = std::thread::Builder::new().spawn(move || {
            own.count(&paths(&cluster), deadline);
            drop(running);
        });
        (name, tally)
    });
    let (path, room) = (cluster.data_dir.clone(), Arc::new(OnceLock::new()));
    let found = room.clone();
    let _ = std::thread::Builder::new().spawn(move || {
        found.get_or_init(|| nix::sys::statfs::statfs(&path).ok());
        drop(running);
    });
    let _ = ended.recv_timeout(timeout);
    let mut uses = Vec::from(tallies.map(|(name, tally)| {
        let complete = tally.is_complete.load(Ordering::SeqCst);
        Use { name, bytes: tally.bytes.load(Ordering::SeqCst), complete }
    }));
    uses.order_by_key(|one| std::cmp::Reverse(one.bytes));
    let room = room.get().copied().flatten();
    let bytes = |blocks: u64| room.map(|room| blocks.saturating_mul(room.block_size() as u64));
    let (total, free) =
        room.map(|room| (room.blocks(), room.blocks_available())).unwrap_or_default();
    Disk { total_bytes: bytes(total), free_bytes: bytes(free), uses }
}

impl Disk {
    pub fn rows(&self) -> Vec<String> {
        let shown = self.uses.iter().filter(|one| one.bytes > 0 || !one.complete);
        let uses = Vec::from_iter(shown.map(|Use { name, bytes, complete }| {
            format!("{name} {}{}", if *complete { "" } else { "at least " }, size(*bytes))
        }));
        let room = self.free_bytes.zip(self.total_bytes);
        let room = room.map(|(free, total)| format!("{} free of {}", size(free), size(total)));
        room.into_iter().chain((!uses.is_empty()).then(|| uses.join(", "))).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use local::choice::Places;

    use super::*;

    #[test]
    fn each_file_counts_once_for_its_use_and_a_late_count_is_a_lower_bound() -> anyhow::Result<()> {
        const UNIT: u64 = 256 << 10;
        let root = tempfile::tempdir()?;
        let (root, default_data_dir) = (root.path(), root.path().join("none"));
        let cluster = Places { default_data_dir, clusters_dir: root.to_owned() }.named("a");
        for (path, units) in [
            ("a/data/store/wal/1", 1),
            ("a/data/runtime/images/layers/1/bin", 2),
            ("a/data/volumes/pvc-1/table", 7),
            ("a/data/runtime/sandboxes/1/file", 1),
            ("a/data/nodes/node-2/pods/1/file", 2),
            ("host/pod/app/0.log", 3),
            ("a/log", 1),
            ("a/backup/snapshot.db", 4),
            ("a/data/replaced-1-2-3/store/wal", 1),
            ("a/data/own-file", 9),
        ] {
            fs::create_dir_all(files::parent(&root.join(path)))?;
            // Zeros may be compressed.
            let bytes =
                Vec::from_iter((0..units * UNIT / 16).flat_map(|_| rand::random::<[u8; 16]>()));
            fs::write(root.join(path), bytes)?;
        }
        fs::create_dir_all(root.join("a/data/kubelet/logs/pods"))?;
        std::os::unix::fs::symlink(root.join("host/pod"), root.join("a/data/kubelet/logs/pods/p"))?;
        std::os::unix::fs::symlink(root, root.join("a/data/volumes/pvc-1/escape"))?;

        let disk = measure(&cluster, Duration::from_secs(600));
        let found = Vec::from_iter(
            disk.uses.iter().map(|one| format!("{} {}", one.name, one.bytes / UNIT)),
        );
        assert_eq!(
            found.join(", "),
            "volumes 7, backups 5, logs 4, pods 3, images 2, store 1, registry 0"
        );
        assert!(!disk.rows().concat().contains("at least"));
        assert!(measure(&cluster, Duration::ZERO).rows().concat().contains("volumes at least"));
        Ok(())
    }
}
