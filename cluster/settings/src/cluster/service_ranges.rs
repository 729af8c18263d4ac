//! Ranges of Service addresses in `coracle up`.

use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, bail};
use apiserver::{ApiServer, ServiceRanges};
use ipnet::{IpAdd, Ipv4Net};
use kubelet_lite::RuntimeKind;
use local::exit::Usage;
use network::cidr::{self, DEFAULT_CLUSTER_CIDR, overlaps};

use super::kept_ranges::SERVICE_CIDR;
use super::kept_ranges::{FLAG, parse, read, write};
use super::options::Settings;

/// Number of the address of the Service `kube-dns`, as with kubeadm.
const DNS_OFFSET: u32 = 10;
#[derive(Clone, Debug, clap::Args)]
pub struct RangeOption {
    /// Addresses of Services: an IPv4 range, and for dual stack an IPv6 one, which can be added later
    /// [default: as at the last start, or 10.96.0.0/12 unless this host routes a part of it]
    #[arg(long, alias = "service-cidr", value_name = "CIDR[,CIDR]", value_parser = parse)]
    service_cluster_ip_range: Option<ServiceRanges>,
    #[arg(skip)]
    kept: Option<ServiceRanges>,
}

impl RangeOption {
    pub fn get(&self) -> ServiceRanges {
        self.service_cluster_ip_range.or(self.kept).unwrap_or(SERVICE_CIDR.into())
    }

    pub fn v4(&self) -> Ipv4Net {
        self.get().v4().expect("`parse` lets none pass without")
    }

    pub fn dns_address(&self) -> Ipv4Addr {
        self.v4().network().saturating_add(DNS_OFFSET)
    }

    /// Compares the ranges with the cluster's, and keeps them for the next start.
    pub fn confirm(&self, data_dir: &Path, server: &ApiServer) -> anyhow::Result<()> {
        match (self.service_cluster_ip_range, server.other_service_ranges()) {
            (Some(_), Some(own)) => bail!(
                "this cluster's Services have {own}: give that to {FLAG}, or use another --data-dir"
            ),
            (None, Some(own)) => tracing::warn!("this cluster's Services need {FLAG} {own}"),
            (Some(given), None) if Some(given) != self.kept => write(data_dir, given)?,
            (_, None) => {}
        }
        Ok(())
    }
}

/// A range for a new cluster whose default one would hide machines from this host. Servers keep the default,
/// because all of a cluster must agree on it before they join.
fn choose(options: &Settings, data_dir: &Path) -> anyhow::Result<Option<ServiceRanges>> {
    let is_new = !local::data_dir::store_path(data_dir).exists() && !options.etcd.is_external();
    if !is_new || options.is_simulated() || options.host.is_server {
        return Ok(None);
    }
    let routes = cidr::foreign_routes().context("cannot read this host's routes")?;
    let pods = options.cluster_cidr.map(|pods| pods.ipv4);
    let taken = Vec::from_iter(routes.iter().map(|route| route.destination).chain(pods));
    let chosen = cidr::choose_service_cidr(&taken);
    if chosen == SERVICE_CIDR {
        return Ok(None);
    }
    tracing::info!(
        "this host routes addresses of {SERVICE_CIDR}, so Services get {chosen} ({FLAG})"
    );
    write(data_dir, chosen.into())?;
    Ok(Some(chosen.into()))
}

/// Reads the ranges of the last start or chooses them, and checks those in force against the pods'.
pub fn recall(options: &mut Settings, data_dir: &Path) -> anyhow::Result<()> {
    options.service_ranges.kept = match read(data_dir)? {
        None if options.service_ranges.service_cluster_ip_range.is_none() => {
            choose(options, data_dir)?
        }
        kept => kept,
    };
    let has_pods = options.runtime != RuntimeKind::None;
    let pods =
        options.cluster_cidr.map(|pods| pods.ipv4).or(has_pods.then_some(DEFAULT_CLUSTER_CIDR));
    let services = options.service_ranges.v4();
    if let Some(pods) = pods.filter(|pods| overlaps(pods, &services)) {
        bail!(Usage(format!(
            "--cluster-cidr {pods} overlaps the Services' {services}: change it, or {FLAG}"
        )));
    }
    Ok(())
}
