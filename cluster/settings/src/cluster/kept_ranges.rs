//! The data directory's record of the ranges of Service addresses.
//!
//! The truth is the ServiceCIDR `kubernetes`. The data directory has a copy of what the flag said, because
//! the certificates need the first address before the store is open.

use std::io::ErrorKind;
use std::net::Ipv4Addr;
use std::path::Path;

use anyhow::{Context, bail};
use apiserver::ServiceRanges;
use ipnet::{IpNet, Ipv4Net};

const FILE: &str = "service-ranges";
pub const FLAG: &str = "--service-cluster-ip-range";

/// Smallest range that keeps the address of `kube-dns` from other Services.
const MAX_PREFIX_LEN: u8 = 27;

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
