//! The default settings of a k3s server.

use std::num::NonZeroU16;
use std::path::{Path, PathBuf};

use super::keys::Keys;
use super::{CONFIG, DATA_DIR};
use crate::cluster_file::Flags;
use crate::k3s_host::PACKAGED_TRAEFIK;
use crate::node::network::LOOPBACK_API_PORT;
use crate::{Key, Record, Role, Values, key};

const FIELD: &str = "k3s's default";
const RANGES: [(Key, &str); 2] =
    [(key!("cluster-cidr"), "10.42.0.0/16"), (key!("service-cluster-ip-range"), "10.43.0.0/16")];

pub(super) fn add(keys: &Keys, flags: &mut Flags) {
    add_ranges(flags);
    add_kubeconfig(keys, flags);
    judge_disabled(keys, flags);
    if keys.disables("local-storage") {
        flags.add_own(keys.field("disable"), key!("no-local-volumes"), "true");
    }
    let is_real = is_real_host(flags);
    let can_balance = is_real || keys.is_on("rootless") && runs_pods(flags);
    for (name, is_wanted) in [
        (
            key!("ingress"),
            is_real && !keys.disables("traefik") && !super::places::replaces_ingress(keys, flags),
        ),
        (
            key!("load-balancer-on-nodes"),
            can_balance && !keys.disables("servicelb") && !flags.has(key!("load-balancer-pool")),
        ),
        (key!("local-path-class"), !flags.has(key!("no-local-volumes"))),
        (
            key!("no-helm-charts"),
            keys.is_on("disable-helm-controller") && !flags.has(key!("helm-charts")),
        ),
        (
            key!("helm-charts"),
            !keys.is_on("disable-helm-controller") && !flags.has(key!("no-helm-charts")),
        ),
    ] {
        if is_wanted {
            flags.add_own(FIELD, name, "true");
        }
    }
    if flags.has(key!("load-balancer-on-nodes")) && !keys.disables("servicelb") {
        flags.add_own(FIELD, key!("load-balancer-on-all-addresses"), "true");
    }
    if let Some(directory) = directory(keys, flags) {
        flags.add_own(
            FIELD,
            key!("manifests"),
            &directory.join(super::places::MANIFESTS).to_string_lossy(),
        );
    }
}

/// Agents have this default too. On a server of k3s, it is the port after the API's.
pub(super) fn add_loopback_api(keys: &Keys, flags: &mut Flags) {
    if flags.has(key!("loopback-api-port")) || !(is_real_host(flags) || is_of_host(flags)) {
        return;
    }
    let api = keys.get("https-listen-port").filter(|_| flags.role == Role::Server);
    let next = api.and_then(|port| port.parse::<NonZeroU16>().ok()?.checked_add(1));
    let port = next.map_or(LOOPBACK_API_PORT, NonZeroU16::get);
    flags.add_own(FIELD, key!("loopback-api-port"), &port.to_string());
}

/// k3s's directory. A second cluster of a host has one only if a setting names it.
pub(super) fn directory(keys: &Keys, flags: &Flags) -> Option<PathBuf> {
    let named = flags.value(key!("k3s-dir")).or(keys.get("data-dir"));
    named.or(is_of_host(flags).then_some(DATA_DIR)).map(|path| flags.path(path))
}

pub(super) fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// True for the host's own cluster, and not for a second one.
fn is_of_host(flags: &Flags) -> bool {
    is_root() && data_dir(flags) == Path::new(local::data_dir::OF_ROOT)
}

/// True if pods run, and the server may use the host's ports.
pub(super) fn is_real_host(flags: &Flags) -> bool {
    is_root() && runs_pods(flags)
}

fn runs_pods(flags: &Flags) -> bool {
    !matches!(flags.value(key!("runtime")), Some("hollow" | "none"))
}

pub(super) fn data_dir(flags: &Flags) -> PathBuf {
    let mut values = Values::default();
    flags
        .value(key!("data-dir"))
        .iter()
        .for_each(|path| values.set(key!("data-dir"), crate::kinds::Kind::Directory, path));
    Record { role: Role::Server, values }.data_dir().unwrap_or_default()
}

/// A cluster that has run keeps its ranges, and a server that joins learns that of the pods.
fn add_ranges(flags: &mut Flags) {
    let path = data_dir(flags);
    let former =
        Record::last_written(&path).filter(|_| local::data_dir::node_name(&path).is_some());
    for (name, usual) in RANGES {
        let is_open =
            !flags.has(name) && (name != key!("cluster-cidr") || !flags.has(key!("server")));
        let range = former.as_ref().map_or(Some(usual), |former| former.values.get(name));
        range.iter().filter(|_| is_open).for_each(|range| flags.add_own(FIELD, name, range));
    }
}

/// Only the host's own cluster takes k3s's place.
fn add_kubeconfig(keys: &Keys, flags: &mut Flags) {
    if flags.has(key!("write-kubeconfig")) {
        return;
    }
    let is_moved = keys.file.as_deref() == Some(Path::new(CONFIG))
        && keys.get("data-dir").is_some_and(|directory| data_dir(flags).starts_with(directory));
    if is_of_host(flags) || is_root() && is_moved {
        flags.add_own(
            FIELD,
            key!("write-kubeconfig"),
            &Path::new(CONFIG).with_file_name("k3s.yaml").to_string_lossy(),
        );
    }
}

fn judge_disabled(keys: &Keys, flags: &mut Flags) {
    for name in keys.disabled() {
        let field = format!("{} {name}", keys.field("disable"));
        match name {
            "traefik" => flags.add_own(&field, key!("skip-manifest"), PACKAGED_TRAEFIK),
            "servicelb" | "local-storage" | "metrics-server" | "runtimes" => {}
            "coredns" => flags.remarks.push(format!(
                "{field}: the built-in DNS serves until your own server's Service kube-dns has a selector"
            )),
            "ccm" | "rolebindings" | "gateway-api-crd" => flags.findings.ignore(field),
            _ => {
                flags.add_own(&field, key!("skip-manifest"), name);
                flags.remarks.push(format!("{field}: k3s has no such add-on, so only manifests of this name are skipped"));
            }
        }
    }
}
