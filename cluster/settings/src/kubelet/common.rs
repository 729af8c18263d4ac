//! Flags of a kubelet that mean the same wherever it runs.

use std::net::IpAddr;

use clap::builder::PossibleValue;
#[cfg(feature = "node")]
use kubelet_lite::ClusterDns;
use kubelet_lite::node::cloud::Cloud;

use super::resources::ResourceOptions;
use crate::declaration::Declared;
use crate::kinds::{Input, OptionalInput};

const EXTERNAL: &str = "external";

#[derive(Clone, Debug, Declared)]
pub struct CommonOptions {
    /// Maximum number of pods on a node [default: 110; in a test cluster 250]
    #[arg(long, value_name = "N")]
    #[setting(scope = EachNode, topic = Nodes)]
    pub max_pods: Option<u32>,
    /// Address of the DNS server that pods use [default: that of the Service kube-system/kube-dns]
    #[arg(long, value_name = "IP")]
    #[setting(scope = EachNode, topic = Network)]
    #[setting(file = One("networking.dnsAddress"), ignored_in_tests)]
    pub cluster_dns: Option<IpAddr>,
    /// DNS domain of Services and pods [default: the cluster's, or cluster.local]
    #[arg(long, value_name = "NAME", value_parser = domain)]
    #[setting(scope = EachNode, topic = Network)]
    #[setting(file = One("networking.dnsDomain"), ignored_in_tests, no_export_flag)]
    pub cluster_domain: Option<String>,
    /// Resolver configuration that pods and the cluster's DNS inherit [default: the host's]
    #[arg(long, value_name = "FILE", value_parser = existing)]
    #[setting(scope = EachNode, topic = Network, ignored_in_tests)]
    pub resolv_conf: Option<Input>,
    /// Manifest, or directory of manifests, of static pods
    #[arg(long, value_name = "FILE|DIR", value_parser = |text: &str| std::path::absolute(text).map(OptionalInput))]
    #[setting(scope = FirstNode, topic = Nodes, no_export_flag)]
    pub pod_manifest_path: Option<OptionalInput>,
    /// Further sysctls that pods may set, by name or by a prefix with *: net.core.somaxconn,kernel.msg*
    #[arg(long, value_name = "LIST", value_delimiter = ',')]
    #[setting(scope = EachNode, topic = Nodes)]
    pub allowed_unsafe_sysctls: Vec<kubelet_lite::pod::sysctl::Pattern>,
    /// Accept bearer tokens at the kubelet's port; if false, it takes only client certificates [default: true]
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[setting(scope = EachNode, topic = Nodes, protects_unless("true"))]
    pub authentication_token_webhook: Option<bool>,
    /// Time for which a released local volume is kept for `coracle undo`, 0 for none
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = crate::flags::age_or_zero)]
    #[setting(scope = EachNode, topic = Nodes, ignored_in_tests)]
    pub volume_bin_max_age: std::time::Duration,
    /// Register the node with a taint, and leave that and its addresses to a cloud controller manager
    #[arg(long, value_name = "NAME", value_parser = [PossibleValue::new(EXTERNAL).alias("")])]
    #[setting(scope = EachNode, topic = Nodes, ignored_in_tests)]
    cloud_provider: Option<String>,
    /// The cloud's name for this machine, such as hcloud://1234
    #[arg(long, value_name = "ID")]
    #[setting(scope = FirstNode, topic = Nodes, ignored_in_tests)]
    provider_id: Option<String>,
    #[command(flatten)]
    pub resources: ResourceOptions,
}

impl CommonOptions {
    pub fn cloud(&self) -> Cloud {
        Cloud {
            is_external: self.cloud_provider.as_deref() == Some(EXTERNAL),
            provider_id: self.provider_id.clone().filter(|id| !id.is_empty()),
        }
    }

    /// The cluster's DNS with the changes of the flags.
    #[cfg(feature = "node")]
    pub fn dns(&self, of_cluster: Option<ClusterDns>) -> Option<ClusterDns> {
        let (address, domain) = of_cluster.map(|dns| (dns.address, dns.domain)).unzip();
        let domain = self.cluster_domain.clone().or(domain);
        Some(ClusterDns {
            address: self.cluster_dns.or(address)?,
            domain: domain.unwrap_or_else(|| dns::addon::DOMAIN.to_owned()),
        })
    }
}

fn domain(text: &str) -> Result<String, &'static str> {
    let name = text.strip_suffix('.').unwrap_or(text).to_ascii_lowercase();
    let is_valid = objects::validation::names::dns1123_subdomain(&name).is_empty();
    is_valid.then_some(name).ok_or("a DNS name such as cluster.local is expected")
}

fn existing(path: &str) -> std::io::Result<Input> {
    std::fs::metadata(path)?;
    std::path::absolute(path).map(Input)
}
