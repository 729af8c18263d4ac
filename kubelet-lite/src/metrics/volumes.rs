//! The number of the node's volumes, and the space in its claims.
//!
//! A claim is measured by a task of its own, at most one at a time: a walk can be long, and a network file
//! system can hang. A scrape waits briefly for it, and otherwise shows the last result.

use std::collections::{BTreeMap, HashMap};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base::metrics::{MetricType, Page};
use kube::Client;
use objects::quantity::Quantity;
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::Instant;

use crate::checkpoint::blocking;
use crate::kubelet::NodeHandle;
use crate::layout::Layout;
use crate::pod::types::Pod;
use crate::rest;
use crate::runtime::host::disk;
use crate::volume::directory::is_mounted;
use crate::volume::spec::Volume;

/// Least time between two measurements of a claim: half of upstream's.
const LIFETIME: Duration = Duration::from_secs(30);
/// Wait of a scrape for new measurements, after which the last ones stand in.
const SCRAPE_TIMEOUT: Duration = Duration::from_secs(2);
const PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";

/// Namespace and name.
type ClaimName = (String, String);
/// The time at which the last measurement began, and its result. The channel closes when it ends.
type Measurement = (Instant, watch::Receiver<Option<Space>>);
type Series = (&'static str, &'static str, fn(&Space) -> u64);

const SERIES: [Series; 6] = [
    ("kubelet_volume_stats_capacity_bytes", "Size of the claim.", |space| space.capacity),
    ("kubelet_volume_stats_available_bytes", "Bytes left in it.", |space| space.available),
    ("kubelet_volume_stats_used_bytes", "Bytes in use.", |space| space.used),
    ("kubelet_volume_stats_inodes", "Inodes of its file system.", |space| space.inodes),
    ("kubelet_volume_stats_inodes_free", "Free inodes.", |space| space.free_inodes),
    ("kubelet_volume_stats_inodes_used", "Inodes in use.", |space| {
        space.inodes.saturating_sub(space.free_inodes)
    }),
];

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Space {
    capacity: u64,
    available: u64,
    used: u64,
    inodes: u64,
    free_inodes: u64,
}

impl Space {
    /// Of the file system with a directory. Blocking.
    fn of_disk(directory: &Path) -> Option<Self> {
        let disk = rustix::fs::statvfs(directory).ok()?;
        let bytes = |blocks: u64| blocks.saturating_mul(disk.f_frsize);
        Some(Self {
            capacity: bytes(disk.f_blocks),
            available: bytes(disk.f_bavail),
            used: bytes(disk.f_blocks.saturating_sub(disk.f_bfree)),
            inodes: disk.f_files,
            free_inodes: disk.f_ffree,
        })
    }

    /// The share of this disk that a claim has: it is full when it holds its size, or the disk is full.
    fn share(self, capacity: u64, used: u64) -> Self {
        let available = capacity.saturating_sub(used).min(self.available);
        Self { capacity, available, used, ..self }
    }
}

#[derive(Default)]
pub struct Claims(Mutex<BTreeMap<ClaimName, Measurement>>);

impl Claims {
    /// Forgets the claims that are not in use, and begins the measurements that are due.
    fn refresh(
        &self,
        client: &Client,
        in_use: HashMap<ClaimName, PathBuf>,
    ) -> BTreeMap<ClaimName, Measurement> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.retain(|name, _| in_use.contains_key(name));
        let is_current = |(begun, result): &Measurement| {
            result.has_changed().is_ok() || result.borrow().is_some() && begun.elapsed() < LIFETIME
        };
        for (name, path) in in_use {
            if all.get(&name).is_some_and(is_current) {
                continue;
            }
            let last = all.get(&name).and_then(|(_, result)| *result.borrow());
            let (sender, result) = watch::channel(last);
            all.insert(name.clone(), (Instant::now(), result));
            let client = client.clone();
            base::task::spawn(async move {
                match measure(&client, &name, path).await {
                    Ok(space) => _ = sender.send_replace(space),
                    Err(error) => tracing::warn!(claim = ?name, %error, "claim not measured"),
                }
            });
        }
        all.clone()
    }
}

/// `None` for a block device, or a volume that has gone.
async fn measure(
    client: &Client,
    (namespace, name): &ClaimName,
    link: PathBuf,
) -> kube::Result<Option<Space>> {
    let look = move || {
        let path = link.canonicalize().ok().filter(|path| path.is_dir())?;
        Some((Space::of_disk(&path)?, is_mounted(&path), path))
    };
    let Some((whole, has_own_disk, path)) = blocking(look).await else { return Ok(None) };
    if has_own_disk {
        return Ok(Some(whole));
    }
    let url = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}");
    Ok(Some(match provisioned_size(&rest::get::<Value>(client, &url).await?) {
        Some(size) => whole.share(size, blocking(move || disk::usage(&path)).await),
        None => whole,
    }))
}

/// `None` for a volume that was made by hand: its size is only there for the binding.
fn provisioned_size(claim: &Value) -> Option<u64> {
    claim["metadata"]["annotations"].get(PROVISIONER)?;
    let size = Quantity::parse(claim["status"]["capacity"]["storage"].as_str()?).ok()?;
    u64::try_from(size.value()).ok().filter(|size| *size > 0)
}

/// Upstream's name of a volume's plug-in. That of a claim is known once it is set up. Blocking.
pub fn plugin(layout: &Layout, uid: &str, volume: &Volume) -> String {
    let target = std::fs::read_link(layout.volume(uid, volume)).unwrap_or_default();
    let lies_in = |directory: &str| target.iter().any(|part| part == directory);
    let name = if volume.host_path.is_some() {
        "kubernetes.io~host-path"
    } else if volume.csi.is_some() || lies_in("kubernetes.io~csi") || lies_in("volumeDevices") {
        "kubernetes.io~csi"
    } else if volume.nfs.is_some() || lies_in("kubernetes.io~nfs") {
        "kubernetes.io~nfs"
    } else {
        volume.plugin()
    };
    name.replace('~', "/")
}

#[derive(Default)]
struct Survey {
    /// The volumes that pods ask for and those that are set up, by plug-in.
    counts: BTreeMap<String, (u64, u64)>,
    claims: HashMap<ClaimName, PathBuf>,
}

/// Follows no link to a volume. Blocking.
fn survey(layout: &Layout, pods: &[Arc<Pod>]) -> Survey {
    let mut found = Survey::default();
    for pod in pods.iter().filter(|pod| !pod.status.is_terminal()) {
        for volume in pod.spec.used_volumes() {
            let path = layout.volume(pod.uid(), volume);
            let is_there = match volume.host_path {
                Some(_) => pod.status.pod_ip.is_some(),
                None => path.symlink_metadata().is_ok(),
            };
            let (desired, actual) =
                found.counts.entry(plugin(layout, pod.uid(), volume)).or_default();
            *desired += 1;
            *actual += u64::from(is_there);
            let is_claim = volume.persistent_volume_claim.is_some() || volume.ephemeral.is_some();
            if is_claim && is_there {
                let name = crate::volume::claim::name(pod, volume);
                found.claims.insert((pod.namespace().to_owned(), name), path);
            }
        }
    }
    found
}

pub async fn add_to(page: &mut Page, node: &NodeHandle) {
    let pods: Vec<_> = node.pods.all().iter().map(|handle| handle.pod()).collect();
    let layout = node.layout.clone();
    let Survey { counts, claims } = blocking(move || survey(&layout, &pods)).await;
    let (deadline, mut spaces) = (Instant::now() + SCRAPE_TIMEOUT, Vec::new());
    for (name, (_, mut result)) in node.metrics.claims.refresh(&node.client, claims) {
        let ended = async { while result.changed().await.is_ok() {} };
        let _ = tokio::time::timeout_at(deadline, ended).await; // The last result stands in.
        let space = *result.borrow();
        spaces.extend(space.map(|space| (name, space)));
    }
    let help = "Volumes that pods ask for, and those that are set up.";
    let family = page.family("volume_manager_total_volumes", MetricType::Gauge, help);
    for (name, (desired, actual)) in counts {
        family.number(&[("plugin_name", &*name), ("state", "actual_state_of_world")], actual);
        family.number(&[("plugin_name", &*name), ("state", "desired_state_of_world")], desired);
    }
    for (series, help, read) in SERIES {
        let family = page.family(series, MetricType::Gauge, help);
        for ((namespace, name), space) in &spaces {
            let labels = [("namespace", &**namespace), ("persistentvolumeclaim", &**name)];
            family.number(&labels, read(space));
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_provisioned_directory_is_full_at_its_size_or_with_its_disk() {
        let mut claim = json!({"status": {"capacity": {"storage": "1Ki"}}});
        assert_eq!(provisioned_size(&claim), None);
        claim["metadata"] = json!({"annotations": {PROVISIONER: "any"}});
        assert_eq!(provisioned_size(&claim), Some(1024));
        for (free, used, available) in [(9000, 24, 1000), (9000, 2000, 0), (7, 24, 7)] {
            let whole = Space { capacity: 10_000, available: free, ..Space::default() };
            let expected = Space { capacity: 1024, available, used, ..whole };
            assert_eq!(whole.share(1024, used), expected);
        }
    }
}
