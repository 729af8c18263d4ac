//! Table of all leaf certificates of a control plane, with kubeadm's names, subjects and usages. No
//! other module of this crate refers to a leaf by name.

use super::authorities::AuthorityKind;
use super::host::HostNames;
use crate::leaf::{Leaf, Usage};

/// One leaf of the PKI.
#[derive(Debug, PartialEq, Eq)]
pub struct LeafSpec {
    /// Its name in kubeadm's `check-expiration` and `renew`.
    pub name: &'static str,
    /// Its purpose, for people.
    pub description: &'static str,
    pub place: Place,
    pub authority: AuthorityKind,
    pub common_name: CommonName,
    pub organizations: &'static [&'static str],
    pub usage: Usage,
    pub names: Names,
}

/// Storage of a leaf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Place {
    /// `.crt` and `.key` under the PKI directory. `coracle up` uses these.
    Pair(&'static str),
    /// Inside the kubeconfig of this name, beside the PKI directory. Only the administrator's is
    /// always written: components in one process need none.
    Kubeconfig(&'static str),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CommonName {
    Fixed(&'static str),
    /// The name of the node, as for etcd members.
    NodeName,
    /// `system:node:` and the name of the node.
    Node,
}

/// Alternative names of a leaf.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Names {
    /// None: a client certificate.
    None,
    /// Names and addresses of this host.
    Host,
    /// Those of this host, and those at which pods reach the API.
    Apiserver,
}

/// The group that bypasses authorization. Only the administrator's kubeconfigs have it.
pub const MASTERS: &str = "system:masters";
/// kubeadm's group that RBAC binds to `cluster-admin`.
pub const CLUSTER_ADMINS: &str = "kubeadm:cluster-admins";
pub const NODES: &str = "system:nodes";

/// In the order of `check-expiration`: by name.
pub const LEAVES: [LeafSpec; 13] = [
    kubeconfig(
        "admin.conf",
        "the administrator's kubeconfig",
        CommonName::Fixed("kubernetes-admin"),
        &[MASTERS],
    ),
    LeafSpec {
        names: Names::Apiserver,
        ..server(
            "apiserver",
            "serving the Kubernetes API",
            "apiserver",
            AuthorityKind::Kubernetes,
            CommonName::Fixed("kube-apiserver"),
            Usage::Server,
        )
    },
    client(
        "apiserver-etcd-client",
        "the apiserver as a client of the store",
        "apiserver-etcd-client",
        AuthorityKind::Etcd,
        "kube-apiserver-etcd-client",
        &[],
    ),
    client(
        "apiserver-kubelet-client",
        "the apiserver as a client of kubelets",
        "apiserver-kubelet-client",
        AuthorityKind::Kubernetes,
        "kube-apiserver-kubelet-client",
        &[CLUSTER_ADMINS],
    ),
    kubeconfig(
        "controller-manager.conf",
        "the controller manager's kubeconfig",
        CommonName::Fixed("system:kube-controller-manager"),
        &[],
    ),
    client(
        "etcd-healthcheck-client",
        "probes of the store's health",
        "etcd/healthcheck-client",
        AuthorityKind::Etcd,
        "kube-etcd-healthcheck-client",
        &[],
    ),
    server(
        "etcd-peer",
        "members of the store among themselves",
        "etcd/peer",
        AuthorityKind::Etcd,
        CommonName::NodeName,
        Usage::Both,
    ),
    server(
        "etcd-server",
        "serving the store",
        "etcd/server",
        AuthorityKind::Etcd,
        CommonName::NodeName,
        Usage::Both,
    ),
    client(
        "front-proxy-client",
        "the apiserver as a client of extension apiservers",
        "front-proxy-client",
        AuthorityKind::FrontProxy,
        "front-proxy-client",
        &[],
    ),
    LeafSpec {
        organizations: &[NODES],
        ..server(
            "kubelet-server",
            "serving the kubelet's API",
            "kubelet-server",
            AuthorityKind::Kubernetes,
            CommonName::Node,
            Usage::Server,
        )
    },
    kubeconfig("kubelet.conf", "the kubelet's kubeconfig", CommonName::Node, &[NODES]),
    kubeconfig(
        "scheduler.conf",
        "the scheduler's kubeconfig",
        CommonName::Fixed("system:kube-scheduler"),
        &[],
    ),
    kubeconfig(
        "super-admin.conf",
        "the kubeconfig that needs no authorizer",
        CommonName::Fixed("kubernetes-super-admin"),
        &[MASTERS],
    ),
];

const fn client(
    name: &'static str,
    description: &'static str,
    path: &'static str,
    authority: AuthorityKind,
    common_name: &'static str,
    organizations: &'static [&'static str],
) -> LeafSpec {
    LeafSpec {
        name,
        description,
        place: Place::Pair(path),
        authority,
        common_name: CommonName::Fixed(common_name),
        organizations,
        usage: Usage::Client,
        names: Names::None,
    }
}

const fn server(
    name: &'static str,
    description: &'static str,
    path: &'static str,
    authority: AuthorityKind,
    common_name: CommonName,
    usage: Usage,
) -> LeafSpec {
    LeafSpec {
        name,
        description,
        place: Place::Pair(path),
        authority,
        common_name,
        organizations: &[],
        usage,
        names: Names::Host,
    }
}

const fn kubeconfig(
    name: &'static str,
    description: &'static str,
    common_name: CommonName,
    organizations: &'static [&'static str],
) -> LeafSpec {
    LeafSpec {
        name,
        description,
        place: Place::Kubeconfig(name),
        authority: AuthorityKind::Kubernetes,
        common_name,
        organizations,
        usage: Usage::Client,
        names: Names::None,
    }
}

const SERVICE_NAMES: [&str; 4] = [
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
];

impl LeafSpec {
    /// The leaf with this kubeadm name.
    pub fn named(name: &str) -> Option<&'static Self> {
        LEAVES.iter().find(|spec| spec.name == name)
    }

    pub fn admin() -> &'static Self {
        &LEAVES[0]
    }

    /// True if a control plane works without it.
    pub fn is_optional(&self) -> bool {
        match self.place {
            Place::Pair(path) => path == "kubelet-server",
            Place::Kubeconfig(_) => self != Self::admin(),
        }
    }

    /// True if the kubelet itself renews it.
    pub fn is_kubelets_own(&self) -> bool {
        self.place == Place::Kubeconfig("kubelet.conf")
    }

    /// Contents of this leaf for `host`.
    pub fn leaf(&self, host: &HostNames) -> Leaf {
        let (dns_names, ip_addresses) = match self.names {
            Names::None => (Vec::new(), Vec::new()),
            Names::Host => (host.dns_names(&[]), host.ip_addresses()),
            Names::Apiserver => {
                let mut addresses = host.ip_addresses();
                addresses.extend(host.service_address);
                (host.dns_names(&SERVICE_NAMES), addresses)
            }
        };
        Leaf {
            common_name: match self.common_name {
                CommonName::Fixed(name) => name.to_owned(),
                CommonName::NodeName => host.node_name.clone(),
                CommonName::Node => format!("system:node:{}", host.node_name),
            },
            // No leaf of the table has more than one.
            organization: self.organizations.first().map(|name| (*name).to_owned()),
            usage: self.usage,
            dns_names,
            ip_addresses,
        }
    }
}
