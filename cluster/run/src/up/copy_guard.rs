//! Keeps a copy beside its original out of that one's store, runtime and files.
//!
//! On the machine's network a copy also uses the proxy mode `nftables` whatever its flags say, opens no health check
//! node ports, and serves only the external addresses of a pool that it was given. Its pods cannot connect to those of
//! other clusters there. Hosts can join only a copy that runs no containers and has started without other Nodes.

use std::path::{Path, PathBuf};

use controller_manager::PodRanges;
use ipnet::Ipv4Net;
use kubelet_lite::RuntimeKind;
use kubelet_lite::confinement::{Confinement, overlap};
use local::data_dir::Entry;
use local::data_dir::lineage::{self, Original};
use local::exit::Usage;
use network::cidr::{DEFAULT_CLUSTER_CIDR, overlaps};
use run_process::host::rootless;
use settings::cluster::{Settings, volume_disks};
use settings::controllers::ControllerSettings;
use settings::{Key, Record, key};

use super::copy_ports::CopyPorts;
use crate::traces::PodNetwork;

/// The place of a cluster's first node.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Placement {
    Machine,
    Isolated,
}

/// Refuses a start that could not be confined.
pub fn check(
    copy: &CopyPorts,
    options: &Settings,
    path: &Path,
    placement: Placement,
) -> Result<(), Usage> {
    let damage = lineage::replaced(path).err();
    let Some(original) = copy.eldest_spared() else {
        if let Some(error) = damage {
            tracing::warn!("{error:#}; this start does not need that file");
        }
        return Ok(());
    };
    let directory = original.path.display();
    if let Some(error) = damage {
        return Err(Usage(format!(
            "{error:#}; if this cluster has replaced {directory}, move that directory away, and otherwise remove \
             the file"
        )));
    }
    let is_on_machine = placement == Placement::Machine && !options.is_simulated();
    let network = &options.network;
    // A copy that has its range already cannot be given another.
    let has_range = matches!(PodNetwork::read(&Entry::Runtime.at(path)), Ok(Some(_)));
    let needs = Needs {
        cri: is_on_machine && options.containers.kind(options.runtime) == RuntimeKind::Cri,
        cni: is_on_machine && (network.cni_conf_dir.is_some() || network.cni_watch_dir.is_some()),
        range: is_on_machine && !has_range && !rootless::is_entered(),
    };
    for other in copy.spared() {
        if let Some(conflict) = conflict(needs, &options.record, record_of(other).as_ref()) {
            return Err(Usage(format!(
                "this copy of {} {conflict}, or add --secure-port={} to take the original's place",
                other.path.display(),
                original.port
            )));
        }
    }
    Ok(())
}

/// The parts of the machine that a start would use.
#[derive(Clone, Copy, Default)]
struct Needs {
    cri: bool,
    cni: bool,
    /// A new route for pod addresses.
    range: bool,
}

/// The harm to an original with the settings `theirs`, and the way to avoid it.
fn conflict(needs: Needs, own: &Record, theirs: Option<&Record>) -> Option<&'static str> {
    if needs.cri {
        return Some(
            "would take over that cluster's pods in the CRI runtime; use --runtime containers without \
             --container-runtime-endpoint",
        );
    }
    if needs.cni {
        return Some(
            "would take that cluster's addresses and host ports through the machine's CNI plugins; leave out \
             --cni-conf-dir and --cni-watch-dir",
        );
    }
    let servers = etcd_servers(own);
    let Some(theirs) = theirs else {
        return (!servers.is_empty()).then_some(
            "may write to the etcd of that cluster, whose settings cannot be read; start that cluster once to \
             record them",
        );
    };
    let shares_file = |name: Key| {
        let file = own.values.get(name).filter(|file| *file != "-" && !file.starts_with("/dev/"));
        file.is_some() && file == theirs.values.get(name)
    };
    let ranges = fixed_range(own).zip(fixed_range(theirs));
    if etcd_servers(theirs).iter().any(|server| servers.contains(server)) {
        Some("would write to that cluster's etcd; name another with --etcd-servers")
    } else if shares_file(key!("write-kubeconfig")) {
        Some("would overwrite that cluster's kubeconfig; name another file with --write-kubeconfig")
    } else if shares_file(key!("audit-log-path")) {
        Some("would write to that cluster's audit log; name another file with --audit-log-path")
    } else if needs.range && ranges.is_some_and(|(own, theirs)| overlaps(&own, &theirs)) {
        Some("would take that cluster's pod addresses; name another range with --cluster-cidr")
    } else {
        None
    }
}

/// The ranges of pod addresses that the originals take at their next start. A `--cluster-cidr` in `own` yields only
/// to a fixed one.
pub fn reserved_ranges(copy: &CopyPorts, own: &Record) -> Vec<Ipv4Net> {
    // Without root, a cluster has a routing table of its own.
    if rootless::is_entered() {
        return Vec::new();
    }
    let is_automatic = fixed_range(own).is_none();
    let range_of = |original: &Original| {
        let fixed = record_of(original).as_ref().and_then(fixed_range);
        fixed.or_else(|| is_automatic.then(|| automatic_range(original)))
    };
    copy.spared().iter().filter_map(range_of).collect()
}

/// The range of the cluster that was copied. `None` unless the copy has to leave it to an original.
pub fn home_range(copy: &CopyPorts) -> Option<PodRanges> {
    let original = copy.spared().first().filter(|_| !rootless::is_entered())?;
    if let Ok(Some(network)) = PodNetwork::read_file(&Entry::Runtime.at(&original.path)) {
        return Some(network.home.unwrap_or(network.ranges()));
    }
    let controllers = record_of(original)?.values.part::<ControllerSettings>().ok()?;
    Some(controllers.pod_ranges().unwrap_or(DEFAULT_CLUSTER_CIDR.into()))
}

fn automatic_range(original: &Original) -> Ipv4Net {
    let last = PodNetwork::read_file(&Entry::Runtime.at(&original.path)).ok().flatten();
    last.map_or(DEFAULT_CLUSTER_CIDR, |network| network.cluster_cidr)
}

fn fixed_range(record: &Record) -> Option<Ipv4Net> {
    let ranges: PodRanges = record.values.get(key!("cluster-cidr"))?.parse().ok()?;
    Some(ranges.ipv4)
}

/// An outdated record, as after a rollback, stands in for a current one.
fn record_of(original: &Original) -> Option<Record> {
    let current = Record::of_directory(&original.path).ok().flatten();
    current.or_else(|| Record::last_written(&original.path))
}

/// The limits of the copy's pods. `None` unless it runs beside its original.
pub fn confinement(
    copy: &CopyPorts,
    options: &Settings,
    path: &Path,
    placement: Placement,
) -> Option<Confinement> {
    let original = copy.eldest_spared()?;
    let theirs: Vec<PathBuf> = copy.spared().iter().flat_map(trees).collect();
    let is_on_machine = placement == Placement::Machine;
    let mut shared_paths = Vec::new();
    let mut own_paths = Vec::new();
    if is_on_machine {
        shared_paths.push(PathBuf::from("/"));
        own_paths.push(path.to_owned());
    }
    for mount in options.per_node.mount.iter().filter(|mount| !mount.read_only) {
        let is_shared = theirs.iter().any(|tree| overlap(tree, &mount.host_path));
        if is_on_machine && !is_shared {
            own_paths.push(mount.host_path.clone());
        } else if !is_on_machine && is_shared {
            shared_paths.push(mount.node_path.clone());
        }
    }
    Some(Confinement {
        original: original.path.clone(),
        port: original.port,
        shares_namespaces: is_on_machine,
        shared_paths,
        own_paths,
    })
}

/// The original's directory and its mounts. Settings that cannot be read may name any.
fn trees(original: &Original) -> Vec<PathBuf> {
    let Some(record) = record_of(original) else {
        tracing::warn!(
            "the settings of {} cannot be read, so every --mount counts as shared with it; start that cluster once \
             to record them",
            original.path.display()
        );
        return vec![PathBuf::from("/")];
    };
    let mounts = volume_disks::all_mounts(&record).into_iter();
    mounts.map(|mount| mount.host_path).chain([original.path.clone()]).collect()
}

fn etcd_servers(record: &Record) -> Vec<String> {
    let given = record.values.entries().filter(|(name, ..)| *name == key!("etcd-servers"));
    let items = given.flat_map(|(_, _, items)| items);
    items.flat_map(|item| item.split(',')).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record(flags: &str) -> Record {
        let role = if flags.contains("--write-kubeconfig") { "server" } else { "up" };
        let line = format!("{role} {flags}");
        let words: Vec<String> = line.split_whitespace().map(str::to_owned).collect();
        Record::unresolved(&words, Path::new("/")).expect(flags)
    }

    #[test]
    fn a_copy_is_refused_only_for_what_it_would_share() {
        const ETCD: &str = "--etcd-servers=http://a:2379";
        const RANGE: &str = "--cluster-cidr=10.8.0.0/14";
        let nothing = Needs::default();
        let range = Needs { range: true, ..nothing };
        for (needs, own, theirs, remedy) in [
            (range, "", None, None),
            (Needs { cri: true, ..nothing }, "", Some(""), Some("--runtime")),
            (Needs { cni: true, ..nothing }, "", Some(""), Some("--cni-conf-dir")),
            (nothing, ETCD, Some("--etcd-servers=http://b:2379,http://a:2379"), Some("--etcd")),
            (nothing, ETCD, Some("--etcd-servers=http://b:2379"), None),
            (nothing, ETCD, None, Some("start that cluster")),
            (nothing, "--write-kubeconfig=/a", Some("--write-kubeconfig=/a"), Some("--write")),
            (nothing, "--audit-log-path=/a", Some("--audit-log-path=/a"), Some("--audit")),
            (nothing, "--audit-log-path=/a", Some("--audit-log-path=/b"), None),
            (nothing, "--audit-log-path=-", Some("--audit-log-path=-"), None),
            (range, "--cluster-cidr=10.9.0.0/16", Some(RANGE), Some("--cluster-cidr")),
            (range, "--cluster-cidr=10.12.0.0/16", Some(RANGE), None),
            (nothing, RANGE, Some(RANGE), None),
        ] {
            let found = conflict(needs, &record(own), theirs.map(record).as_ref());
            assert_eq!(found.is_some(), remedy.is_some(), "{own} {theirs:?}");
            assert!(found.unwrap_or_default().contains(remedy.unwrap_or_default()), "{found:?}");
        }
    }
}
