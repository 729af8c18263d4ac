//! The fields of kind's `Cluster`.

use std::collections::BTreeMap;
use std::path::Path;

use base::order::Order;
use findings::LetterCase;
use serde::Deserialize;
use serde_json::Value;

use super::containerd;
use super::kubeadm::{JsonPatch, Patches};
use crate::cluster::node_flags::published_port;
use crate::cluster_file::flags::Flags;
use crate::cluster_file::free_ports::Mapping;
use crate::cluster_file::gates;
use crate::cluster_file::node_image;
use crate::cluster_file::parts::Part;
use crate::{Role, key};

pub const API_VERSION: &str = "kind.x-k8s.io/v1alpha4";

/// kind's ranges of pods and of Services for dual stack.
const DUAL_STACK: [&str; 2] = ["10.244.0.0/16,fd00:10:244::/56", "10.96.0.0/16,fd00:10:96::/112"];
/// Directories of programs that a node does not run.
const OF_PROGRAMS: [&str; 3] = ["/etc/containerd", "/var/lib/containerd", "/var/lib/etcd"];
const CONTROL_PLANE: &str = "node-role.kubernetes.io/control-plane";
const CNI_NEEDS_ISOLATION: &str = "networking.disableDefaultCNI: without isolated nodes a CNI add-on would change \
    this host itself; leave it out, since the built-in network enforces network policies, or allow that with \
    --cni-conf-dir";

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Cluster {
    nodes: Vec<Node>,
    networking: Networking,
    feature_gates: BTreeMap<String, bool>,
    runtime_config: BTreeMap<String, Value>,
    kubeadm_config_patches: Vec<String>,
    #[serde(rename = "kubeadmConfigPatchesJSON6902")]
    kubeadm_json_patches: Vec<JsonPatch>,
    containerd_config_patches: Vec<String>,
    #[serde(rename = "containerdConfigPatchesJSON6902")]
    containerd_json_patches: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Node {
    role: String,
    image: String,
    labels: BTreeMap<String, Value>,
    extra_mounts: Vec<Mount>,
    extra_port_mappings: Vec<PortMapping>,
    kubeadm_config_patches: Vec<String>,
    #[serde(rename = "kubeadmConfigPatchesJSON6902")]
    kubeadm_json_patches: Vec<JsonPatch>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct Networking {
    ip_family: String,
    api_server_port: i32,
    api_server_address: String,
    pod_subnet: String,
    service_subnet: String,
    #[serde(rename = "disableDefaultCNI")]
    disable_default_cni: bool,
    kube_proxy_mode: String,
    dns_search: Option<Vec<String>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub(super) struct Mount {
    container_path: String,
    host_path: String,
    #[serde(default)]
    read_only: bool,
    #[serde(default)]
    selinux_relabel: bool,
    /// Only the pod's own setting counts.
    #[serde(default, rename = "propagation")]
    _propagation: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PortMapping {
    container_port: u16,
    #[serde(default)]
    host_port: i32,
    listen_address: Option<String>,
    protocol: Option<String>,
}

/// The path on the host for one within a node.
pub(super) fn on_host(mounts: &[Mount], path: &str) -> Option<String> {
    let pairs =
        mounts.iter().map(|mount| (mount.container_path.as_str(), mount.host_path.as_str()));
    redirected(pairs, path)
}

/// `path` through the innermost of the mounts, each a place and its source.
pub(super) fn redirected<'a>(
    mounts: impl Iterator<Item = (&'a str, &'a str)>,
    path: &str,
) -> Option<String> {
    let above = mounts.filter(|(place, _)| !place.is_empty() && Path::new(path).starts_with(place));
    let (place, source) = above.max_by_key(|(place, _)| place.len())?;
    let rest = Path::new(path).strip_prefix(place).ok()?;
    Some(Path::new(source).iter().chain(rest).collect::<std::path::PathBuf>().display().to_string())
}

pub fn translate(document: &Value, flags: &mut Flags) {
    let head = serde_json::json!({"apiVersion": null, "kind": null, "name": null});
    let body = objects::patch::merge(document, &head);
    let Some(mut cluster) = flags.findings.typed::<Cluster>(&body, LetterCase::Exact) else {
        return;
    };
    if cluster.nodes.is_empty() {
        cluster.nodes.push(Node::default());
    }
    let nodes = numbered(&cluster.nodes, flags);
    let (count, mounts) = (nodes.len(), &nodes[0].1.extra_mounts[..]);
    let control_planes = nodes.iter().filter(|(_, node)| node.role != "worker").count();
    flags.add("nodes", key!("nodes"), &count.to_string());
    for number in 1..=control_planes {
        flags.add("nodes", key!("node-label"), &format!("{CONTROL_PLANE}=@{number}"));
    }
    cluster.networking.translate(flags);
    for (gate, is_on) in &cluster.feature_gates {
        gates::judge("featureGates", &format!("{gate}={is_on}"), flags);
    }
    for (key, value) in &cluster.runtime_config {
        let entry = format!("{key}={}", findings::as_flag(value));
        flags.judge_versions("runtimeConfig", &entry);
    }
    let mut patches = Patches::new(flags, count, mounts);
    patches.read("", 1..=count, &cluster.kubeadm_config_patches, &cluster.kubeadm_json_patches);
    for (number, (index, node)) in (1..).zip(&nodes) {
        let place = format!("nodes[{index}].");
        node.translate(&place, number, patches.flags);
        patches.read(
            &place,
            number..=number,
            &node.kubeadm_config_patches,
            &node.kubeadm_json_patches,
        );
    }
    let with_own_taints = patches.finish();
    // A flag may have left no worker.
    if flags.value(key!("nodes")).and_then(|nodes| nodes.parse().ok()) > Some(control_planes) {
        let tainted = (1..=control_planes).filter(|number| !with_own_taints.contains(number));
        let taint =
            |number| key!("node-taint").flag(format!("{CONTROL_PLANE}:NoSchedule@{number}"));
        flags.conventions.flags.extend(tainted.map(taint));
    }
    if control_planes > 1 {
        flags.conventions.flags.push(key!("control-planes").flag(control_planes));
        flags.conventions.need_of_isolation = Some(
            "nodes: several control planes need a new cluster with isolated nodes; write worker, or use `coracle server` on several hosts",
        );
    }
    for (index, patch) in cluster.containerd_config_patches.iter().enumerate() {
        containerd::translate(&format!("containerdConfigPatches[{index}]"), patch, mounts, flags);
    }
    if !cluster.containerd_json_patches.is_empty() {
        let reason = "there is no containerd; put mirrors into containerdConfigPatches";
        flags.findings.refuse("containerdConfigPatchesJSON6902", reason);
    }
}

/// The nodes with their indexes in the file, the control planes first.
fn numbered<'a>(nodes: &'a [Node], flags: &mut Flags) -> Vec<(usize, &'a Node)> {
    let mut all: Vec<(usize, &Node)> = nodes.iter().enumerate().collect();
    all.order_by_key(|(_, node)| node.role == "worker");
    for (at, (index, node)) in all.iter().enumerate() {
        let reason = match (at, node.role.as_str()) {
            (0, "" | "control-plane") | (1.., "worker") => continue,
            (_, "" | "control-plane") if matches!(flags.role, Role::Up | Role::Test) => continue,
            (0, "worker") => "one node has to be a control-plane",
            (_, "" | "control-plane") => {
                "a server is one control plane; write worker, and run `coracle server` on each host"
            }
            _ => "control-plane or worker is expected",
        };
        flags.findings.refuse(format!("nodes[{index}].role"), reason);
    }
    all
}

impl Node {
    fn translate(&self, place: &str, number: usize, flags: &mut Flags) {
        if !self.image.is_empty() && !flags.images.contains(&self.image) {
            flags.images.push(self.image.clone());
            flags.remarks.extend(node_image::remark(&self.image));
        }
        for (key, value) in &self.labels {
            let field = format!("{place}labels.{key}");
            if let Some(value) = flags.scalar(&field, value) {
                flags.add(&field, key!("node-label"), &format!("{key}={value}@{number}"));
            }
        }
        for (index, port) in self.extra_port_mappings.iter().enumerate() {
            port.translate(&format!("{place}extraPortMappings[{index}]"), number, flags);
        }
        for (index, mount) in self.extra_mounts.iter().enumerate() {
            mount.translate(&format!("{place}extraMounts[{index}]"), number, flags);
        }
    }
}

impl PortMapping {
    fn translate(&self, field: &str, number: usize, flags: &mut Flags) {
        let Self { container_port, host_port, listen_address, protocol } = self;
        let address = match listen_address.as_deref() {
            // Unlike in kind, the port then follows the cluster's address.
            None | Some("") => None,
            Some(address) if address.contains(':') => Some(format!("[{address}]")),
            Some(address) => Some(address.to_owned()),
        };
        let protocol = protocol.as_deref().filter(|name| !name.is_empty()).unwrap_or("tcp");
        let protocol = protocol.to_ascii_lowercase();
        let mapping = Mapping { address, target: format!("{container_port}/{protocol}@{number}") };
        // With 0 kind chooses the port, and with -1 it lets Docker choose.
        if !matches!(*host_port, -1 | 0) {
            return flags.add(field, key!("publish"), &mapping.at(host_port));
        }
        match published_port(&mapping.at(1)) {
            Ok(_) if flags.role == Role::Test => flags.findings.ignore(field),
            Ok(_) => flags.conventions.open_mappings.push(mapping),
            Err(reason) => flags.findings.refuse(field, reason),
        }
    }
}

impl Mount {
    fn translate(&self, field: &str, number: usize, flags: &mut Flags) {
        let Self { container_path, host_path, .. } = self;
        let (source, place) = (flags.path(host_path), Path::new(container_path));
        if !source.exists() {
            flags.conventions.folders.push(source);
        }
        if self.selinux_relabel {
            flags.findings.ignore(format!("{field}.selinuxRelabel"));
        }
        if place == Path::new(containerd::HOSTS_DIRECTORY) {
            return flags.add(field, key!("registry-hosts-dir"), host_path);
        }
        if OF_PROGRAMS.iter().any(|directory| place.starts_with(directory)) {
            let remark = format!(
                "extraMounts: only pods use {container_path}; a node has neither containerd nor etcd"
            );
            flags.remarks.extend((!flags.remarks.contains(&remark)).then_some(remark));
        }
        let mode = if self.read_only { ":ro" } else { "" };
        flags.add(field, key!("mount"), &format!("{host_path}:{container_path}{mode}@{number}"));
    }
}

impl Networking {
    fn translate(&self, flags: &mut Flags) {
        let [pods, services] = match self.ip_family.to_ascii_lowercase().as_str() {
            "" | "ipv4" => ["", ""],
            "dual" => DUAL_STACK,
            _ => {
                let reason = "pods always have IPv4; write ipv4 or dual";
                flags.findings.refuse("networking.ipFamily", reason);
                ["", ""]
            }
        };
        let port =
            if self.api_server_port > 0 { self.api_server_port.to_string() } else { String::new() };
        for (field, flag, given, default) in [
            ("networking.apiServerAddress", key!("bind-address"), &self.api_server_address, ""),
            ("networking.apiServerPort", key!("secure-port"), &port, ""),
            ("networking.podSubnet", key!("cluster-cidr"), &self.pod_subnet, pods),
            (
                "networking.serviceSubnet",
                key!("service-cluster-ip-range"),
                &self.service_subnet,
                services,
            ),
        ] {
            if let Some(value) = [given.as_str(), default].into_iter().find(|one| !one.is_empty()) {
                flags.add(field, flag, value);
            }
        }
        let field = "networking.kubeProxyMode";
        match self.kube_proxy_mode.as_str() {
            "" => {}
            "none" => flags.add(field, key!("no-proxy"), "true"),
            mode => flags.add_argument(field, Part::Proxy, "proxy-mode", mode),
        }
        if self.disable_default_cni && flags.value(key!("cni-conf-dir")).is_none() {
            match flags.role {
                Role::Up => {
                    flags.conventions.flags.push(key!("cni-conf-dir").flag("/etc/cni/net.d"));
                    flags.conventions.need_of_isolation = Some(CNI_NEEDS_ISOLATION);
                }
                Role::Test => flags.findings.ignore("networking.disableDefaultCNI"),
                Role::Server | Role::Agent => flags.findings.refuse("", CNI_NEEDS_ISOLATION),
            }
        }
        match self.dns_search.as_deref() {
            None => {}
            Some([]) => flags.findings.ignore("networking.dnsSearch"),
            Some(_) => flags.findings.refuse(
                "networking.dnsSearch",
                "pods inherit the host's search domains; leave it out, and give another file to --resolv-conf",
            ),
        }
    }
}
