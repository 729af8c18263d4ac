//! Flags of a kubelet that mean the same when it runs alone and within `up` or a server.

use std::net::IpAddr;

use kubelet_lite::{ClusterDns, KubeletConfig, StaticPods};

use super::resources::ResourceOptions;
use crate::kinds::{Input, OptionalInput, owned};

#[derive(Clone, Debug, clap::Args)]
pub struct CommonOptions {
    /// Greatest number of pods on a node [default: 110]
    #[arg(long, value_name = "N")]
    pub max_pods: Option<u32>,
    /// Address of the DNS server that pods ask [default: that of the Service kube-system/kube-dns]
    #[arg(long, value_name = "IP")]
    pub cluster_dns: Option<IpAddr>,
    /// DNS domain of Services and pods [default: the cluster's, or cluster.local]
    #[arg(long, value_name = "NAME", value_parser = domain)]
    pub cluster_domain: Option<String>,
    /// Resolver configuration that pods inherit [default: the host's]
    #[arg(long, value_name = "FILE", value_parser = existing)]
    pub resolv_conf: Option<Input>,
    /// Manifest, or directory of manifests, of static pods
    #[arg(long, value_name = "FILE|DIR", value_parser = |text: &str| std::path::absolute(text).map(OptionalInput))]
    pub pod_manifest_path: Option<OptionalInput>,
    #[command(flatten)]
    pub resources: ResourceOptions,
}

impl CommonOptions {
    /// Sets all but DNS.
    pub fn apply(&self, config: &mut KubeletConfig) {
        if let Some(pods) = self.max_pods {
            config.capacity.pods = pods;
        }
        config.resolv_conf = owned(&self.resolv_conf);
        if let Some(path) = self.pod_manifest_path.as_ref().filter(|path| !path.exists()) {
            tracing::warn!("no static pods until {} exists", path.display());
        }
        config.static_pods = owned(&self.pod_manifest_path).map(|path| StaticPods { path, admit });
        self.resources.apply(config);
    }

    /// The cluster's DNS with the changes of the flags.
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

/// Defaults and validates a static pod as the API would.
fn admit(pod: &mut serde_json::Value) -> Result<(), String> {
    let rows = ::resources::resource::builtin();
    let row = rows.into_iter().find(|row| row.kind == "Pod").expect("the table has pods");
    row.strategy.default(pod);
    let faults = objects::validation::metadata::validate(pod, true, row.name_check);
    let first = faults.into_iter().chain(row.validate(pod)).next();
    first.map_or(Ok(()), |fault| Err(fault.to_string()))
}
