//! The table of k3s's places.

use std::path::Path;

use super::site::Site;
use super::{containerd, kubelet, parts};
use crate::cluster_file::Flags;

pub const IMAGES: &str = "agent/images";
pub const STATIC_PODS: &str = "agent/pod-manifests";
pub const MANIFESTS: &str = "server/manifests";
pub const CHARTS: &str = "server/static/charts";
pub const SECCOMP: &str = "/var/lib/kubelet/seccomp";
pub const TOKEN: &str = "server/token";
pub const NODE_TOKEN: &str = "server/node-token";
pub const AGENT_TOKEN: &str = "server/agent-token";

/// The sign that a host or a cluster relies on something. A relative path begins in k3s's directory.
#[derive(Clone, Copy)]
pub enum Subject {
    /// A file or a folder with content.
    File(&'static str),
    /// Variables with this in their names.
    Variable(&'static str),
    /// Pods that mount this path of the host, or one below it.
    Mount(&'static str),
    /// The same, unless the node goes on with its CRI runtime.
    RuntimeMount(&'static str),
    /// Pods with this in the name of an image.
    Image(&'static str),
    /// Pods that select nodes by this label and value.
    NodeLabel(&'static str, &'static str),
    /// Objects whose keys in the store begin so.
    Objects(&'static str),
}

#[derive(Clone, Copy)]
pub enum Fate {
    /// The function adds the settings that the path stands for. The path may be missing.
    Taken(fn(&Site, &Path, &mut Flags)),
    /// The running host writes there too. The function names the files that an import leaves without effect.
    Examined(fn(&Path, &mut Flags)),
    /// The running host reads or writes it in its place.
    InUse,
    /// An import takes it. A start names it, with this advice.
    TakenByImport(&'static str),
    /// The process reads this variable, so an import gives it to the new service.
    Inherited,
    /// Both name it, with this advice.
    Lost(&'static str),
}

use Fate::{Examined, InUse, Inherited, Lost, Taken, TakenByImport};
use Subject::{File, Image, Mount, NodeLabel, Objects, RuntimeMount, Variable};

const CLUSTER: &str =
    "this is another cluster than k3s's; `coracle import --from k3s` moves that one";
const SERVICE_FILE: &str =
    "only k3s's service reads it; Coracle's reads /etc/coracle/server.env or agent.env";

const CONTAINERD: &str = "there is no containerd to configure; name runtimes with --oci-runtime and registries in \
    registries.yaml, or run your own containerd with --container-runtime-endpoint";
const CONTAINERD_API: &str = "the built-in runtime answers crictl's calls, and has neither containerd's own API nor \
    its files; for those, run containerd with --container-runtime-endpoint";
const K3S_STATE: &str = "k3s's keys and store are no longer kept up to date; use the data directory, or `coracle backup`";

const UPGRADES: &str =
    "there is no k3s to replace; delete the plans that upgrade it, and use `coracle upgrade`";

#[rustfmt::skip]
pub const TABLE: &[(Subject, Fate)] = &[
    // The drop-ins come first, because they may name another folder of static pods.
    (File("agent/etc/kubelet.conf.d"), Taken(kubelet::add_drop_ins)),
    (File(STATIC_PODS), Taken(kubelet::add_static_pods)),
    (File("agent/etc/containerd/certs.d"), Taken(kubelet::add_registry_hosts)),
    (File("/var/lib/rancher/credentialprovider"), Taken(kubelet::add_credential_providers)),
    (File("/etc/rancher/k3s/registries.yaml"), InUse),
    (File(IMAGES), InUse),
    (File(MANIFESTS), InUse),
    (File("server/static"), InUse),
    (File("agent/etc/cni/net.d"), Examined(parts::check_cni_files)),
    (Mount("agent/etc/cni/net.d"), InUse),
    (Mount("data/cni"), InUse),
    (File(SECCOMP), TakenByImport("profiles are read from kubelet/seccomp in a server's data directory, and from seccomp in an agent's")),
    (File("storage"), TakenByImport("new volumes lie in the data directory; set default-local-storage-path to use this folder")),
    (File("server/db/state.db"), TakenByImport(CLUSTER)),
    (File("server/db/etcd"), TakenByImport(CLUSTER)),
    (File("server/tls"), InUse),
    (File("server/cred/encryption-config.json"), TakenByImport("it is not read unless --encryption-provider-config names it")),
    (File("server/manifests/traefik.yaml"), Taken(parts::check_traefik_file)),
    (File("server/manifests/local-storage.yaml.skip"), TakenByImport("local volumes are built in; `disable: local-storage` turns them off")),
    (File("/etc/systemd/system/k3s.service.env"), TakenByImport(SERVICE_FILE)),
    (File("/etc/systemd/system/k3s-agent.service.env"), TakenByImport(SERVICE_FILE)),
    (File("/etc/default/k3s"), TakenByImport(SERVICE_FILE)),
    (File("/etc/sysconfig/k3s"), TakenByImport(SERVICE_FILE)),
    (File("agent/etc/containerd"), Taken(containerd::add)),
    (File("agent/etc/containerd/blockio_config.yaml"), Lost(CONTAINERD)),
    (File("agent/etc/containerd/rdt_config.yaml"), Lost(CONTAINERD)),
    (Variable("CONTAINERD_"), Lost("there is no containerd; pulls use HTTP_PROXY, HTTPS_PROXY and NO_PROXY")),
    (Variable("CATTLE_NEW_SIGNED_CERT_EXPIRATION_DAYS"), Lost("it is not read; use --cert-lifetime")),
    (Variable("KINE_"), Lost("it is not read, because the store is built in")),
    (Variable("GOMEMLIMIT"), Lost("it is not read; use --memory-budget")),
    (Variable("_PROXY"), Inherited),
    (Variable("SSL_CERT_"), Inherited),
    (Variable("AWS_"), Inherited),
    (Mount("/run/k3s/containerd"), Lost(CONTAINERD_API)),
    (Mount("agent/containerd"), Lost(CONTAINERD_API)),
    (Mount("agent/etc/containerd"), Lost(CONTAINERD)),
    (RuntimeMount("/run/containerd"), Lost(CONTAINERD_API)),
    (RuntimeMount("/var/lib/containerd"), Lost(CONTAINERD_API)),
    (RuntimeMount("/etc/containerd"), Lost(CONTAINERD)),
    (Mount("server/cred"), Lost(K3S_STATE)),
    (Mount("server/db"), Lost(K3S_STATE)),
    (Mount("server/tls"), Lost(K3S_STATE)),
    (Image("longhorn-manager"), Lost("Longhorn finds no process called kubelet or k3s; unless it has --kubelet-root-dir, \
        set csi.kubeletRootDir=/var/lib/kubelet in its chart before the move")),
    (Image("rancher/rancher-agent"), Lost("Rancher cannot upgrade or snapshot this cluster; use `coracle upgrade` and `coracle backup`")),
    (NodeLabel("node.kubernetes.io/instance-type", "k3s"), Lost("the present Nodes keep the label; give it to new ones with --node-label")),
    (Objects("upgrade.cattle.io/plans/"), Lost(UPGRADES)),
];

/// The fate of the first row that fits a variable's name.
pub fn fate_of_variable(name: &str) -> Option<Fate> {
    let name = name.to_uppercase();
    let fits = |subject: Subject| matches!(subject, Variable(part) if name.contains(part));
    TABLE.iter().find(|(subject, _)| fits(*subject)).map(|(_, fate)| *fate)
}
