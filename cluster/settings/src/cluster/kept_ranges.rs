//! The ranges of Service addresses, and the data directory's record of them.
//!
//! The truth is the ServiceCIDR `kubernetes`. The data directory has a copy of what the flag said, because
//! the certificates need the first address before the store is open.

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, bail};
use apiserver::{ApiServer, ServiceRanges};
use ipnet::{IpAdd, IpNet, Ipv4Net};

use crate::declaration::Declared;

const FILE: &str = "service-ranges";
pub const FLAG: &str = "--service-cluster-ip-range";

/// Smallest range that keeps the address of `kube-dns` from other Services.
const MAX_PREFIX_LEN: u8 = 27;

/// Number of the address of the Service `kube-dns`, as with kubeadm.
const DNS_OFFSET: u32 = 10;

#[derive(Clone, Debug, Declared)]
pub struct RangeOption {
    /// Addresses of Services: an IPv4 range, and for dual stack an IPv6 one, which can be added later
    /// [default: as at the last start, or 10.96.0.0/12 unless this host uses a part of it]
    #[arg(long, alias = "service-cidr", value_name = "CIDR[,CIDR]", value_parser = parse)]
    #[setting(scope = EachNode, topic = Network, effect = Lasting)]
    #[setting(file = One("networking.serviceSubnet"), no_export_flag)]
    pub service_cluster_ip_range: Option<ServiceRanges>,
    #[arg(skip)]
    pub(super) kept: Option<ServiceRanges>,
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

    /// Refuses a flag whose first range is not that of the cluster that runs in `data_dir`.
    pub fn check_change(&self, data_dir: &Path) -> anyhow::Result<()> {
        let Some(given) = self.service_cluster_ip_range else { return Ok(()) };
        let api = local::kubernetes::Api::of_server(data_dir);
        let path = "/apis/networking.k8s.io/v1/servicecidrs/kubernetes";
        // A cluster whose API does not answer may need this very change, so its start decides.
        let Ok(object) = api.and_then(|api| api.get(path)) else { return Ok(()) };
        let ranges = local::kubernetes::elements(&object["spec"]["cidrs"]).iter();
        let ranges: Vec<&str> = ranges.filter_map(serde_json::Value::as_str).collect();
        match ranges.join(",").parse::<ServiceRanges>() {
            Ok(own) if own.primary() != given.primary() => bail!(other_ranges(own)),
            _ => Ok(()),
        }
    }

    /// The same for a stopped cluster, by the ranges of its last start.
    pub fn check_against_last(&self) -> anyhow::Result<()> {
        let last = self.kept.unwrap_or(SERVICE_CIDR.into());
        match self.service_cluster_ip_range {
            Some(given) if given.primary() != last.primary() => bail!(other_ranges(last)),
            _ => Ok(()),
        }
    }

    /// Compares the ranges with the cluster's, and keeps them for the next start.
    pub fn confirm(&self, data_dir: &Path, server: &ApiServer) -> anyhow::Result<()> {
        // Earlier releases let a cluster serve with the default range in place of its own. An upgrade must not stop it.
        let has_served = self.kept.is_none() && local::data_dir::identity(data_dir).is_some();
        match (self.service_cluster_ip_range, server.other_service_ranges()) {
            (None, Some(own)) if has_served => {
                tracing::warn!("this cluster's Services need {FLAG} {own}")
            }
            (_, Some(own)) => bail!(other_ranges(own)),
            (Some(given), None) if Some(given) != self.kept => write(data_dir, given)?,
            (_, None) => {}
        }
        Ok(())
    }
}

fn other_ranges(own: ServiceRanges) -> String {
    format!("this cluster's Services have {own}: give that to {FLAG}, or use another --data-dir")
}

pub fn parse(text: &str) -> anyhow::Result<ServiceRanges> {
    let ranges: ServiceRanges = text.parse()?;
    match ranges.primary() {
        IpNet::V4(range) if range.prefix_len() <= MAX_PREFIX_LEN => Ok(ranges),
        _ => bail!(
            "the first range has the API and DNS: it must be IPv4, and /{MAX_PREFIX_LEN} or larger"
        ),
    }
}

pub fn read(data_dir: &Path) -> anyhow::Result<Option<ServiceRanges>> {
    let path = data_dir.join(FILE);
    let kept = match std::fs::read_to_string(&path) {
        Err(error) if error.kind() == ErrorKind::NotFound => None,
        read => Some(read.map_err(anyhow::Error::from).and_then(|text| parse(&text))),
    };
    kept.transpose()
        .with_context(|| format!("cannot use {} (remove it and give {FLAG})", path.display()))
}

pub fn write(data_dir: &Path, ranges: ServiceRanges) -> anyhow::Result<()> {
    let (path, text) = (data_dir.join(FILE), format!("{ranges}\n"));
    local::reserve::spend_on(data_dir, || Ok(certs::write_public(&path, text.as_bytes())?))
}

/// The IPv4 range of a cluster that has started.
pub fn service_range_of(data_dir: &Path) -> Ipv4Net {
    read(data_dir).ok().flatten().and_then(|ranges| ranges.v4()).unwrap_or(SERVICE_CIDR)
}

/// The default range of Service addresses, as with kubeadm.
pub const SERVICE_CIDR: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::new(10, 96, 0, 0), 12);
