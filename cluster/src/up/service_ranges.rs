//! Ranges of Service addresses in `coracle up`.
//!
//! The truth is the ServiceCIDR `kubernetes`. The data directory has a copy of what the flag said, because
//! the certificates need the first address before the store is open.

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, bail};
use apiserver::{ApiServer, ServiceRanges};
use ipnet::{IpAdd, IpNet, Ipv4Net};
use kubelet_lite::RuntimeKind;
use network::cidr::{self, DEFAULT_CLUSTER_CIDR, overlaps};

use super::Options;
use crate::exit::Usage;
use crate::node::services::SERVICE_CIDR;

const FILE: &str = "service-ranges";
const FLAG: &str = "--service-cluster-ip-range";

/// Number of the address of the Service `kube-dns`, as with kubeadm.
const DNS_OFFSET: u32 = 10;
/// Smallest range that keeps that address from other Services.
const MAX_PREFIX_LEN: u8 = 27;

#[derive(Clone, Debug, clap::Args)]
pub struct RangeOption {
    /// Addresses of Services: an IPv4 range, and for dual stack an IPv6 one, which can be added later
    /// [default: as at the last start, or 10.96.0.0/12 unless this host routes a part of it]
    #[arg(long, alias = "service-cidr", value_name = "CIDR[,CIDR]", value_parser = parse)]
    service_cluster_ip_range: Option<ServiceRanges>,
    #[arg(skip)]
    kept: Option<ServiceRanges>,
}

fn parse(text: &str) -> anyhow::Result<ServiceRanges> {
    let ranges: ServiceRanges = text.parse()?;
    match ranges.primary() {
        IpNet::V4(range) if range.prefix_len() <= MAX_PREFIX_LEN => Ok(ranges),
        _ => bail!(
            "the first range has the API and DNS: it must be IPv4, and /{MAX_PREFIX_LEN} or larger"
        ),
    }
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

fn read(data_dir: &Path) -> anyhow::Result<Option<ServiceRanges>> {
    let path = data_dir.join(FILE);
    let kept = match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        read => Some(read.map_err(anyhow::Error::from).and_then(|text| parse(&text))),
    };
    kept.transpose()
        .with_context(|| format!("cannot use {} (remove it and give {FLAG})", path.display()))
}

fn write(data_dir: &Path, ranges: ServiceRanges) -> anyhow::Result<()> {
    Ok(certs::write_public(&data_dir.join(FILE), format!("{ranges}\n").as_bytes())?)
}

/// The IPv4 range of a cluster that has started.
pub fn service_range_of(data_dir: &Path) -> Ipv4Net {
    read(data_dir).ok().flatten().and_then(|ranges| ranges.v4()).unwrap_or(SERVICE_CIDR)
}

/// A range for a new cluster whose default one would hide machines from this host. Servers keep the default,
/// because all of a cluster must agree on it before they join.
fn choose(options: &Options, data_dir: &Path) -> anyhow::Result<Option<ServiceRanges>> {
    let is_new = !crate::data_dir::store_path(data_dir).exists() && !options.etcd.is_external();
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
pub fn recall(options: &mut Options, data_dir: &Path) -> anyhow::Result<()> {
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
