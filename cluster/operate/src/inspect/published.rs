//! The ports of `--publish`, as this machine reaches them.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::Path;

use diagnosis::published::Published;
use diagnosis::{State, Unchecked};
use network::Protocol;
use run_process::endpoint::Address;
use settings::cluster::node_flags::published_port;
use settings::{Record, key};

use super::report::{Phase, Report};

/// The TCP ports that the cluster of a data directory has now.
pub fn read(data_dir: &Path) -> anyhow::Result<Vec<Published>> {
    let Some(mut record) = Record::of_directory(data_dir)? else { return Ok(Vec::new()) };
    let default = record.bind_address();
    let mut all = Vec::new();
    for text in record.values.take(key!("publish")).unwrap_or_default() {
        let port = published_port(&text).map_err(anyhow::Error::msg)?;
        let address: IpAddr = match port.address.unwrap_or(default) {
            IpAddr::V4(any) if any.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V6(any) if any.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
            address => address,
        };
        if port.protocol == Protocol::Tcp {
            all.push(Published {
                socket: SocketAddr::new(address, port.host_port),
                node_port: port.node_port,
            });
        }
    }
    Ok(all)
}

pub(super) fn add_urls(report: &mut Report, state: &State, data_dir: &Path) {
    if report.state != Phase::Running || report.addresses.iter().all(|it| it.name != "published") {
        return;
    }
    match read(data_dir) {
        Ok(ports) => report
            .addresses
            .extend(ports.iter().map(|port| Address::new("URL", port.describe(state)))),
        Err(error) => report
            .unchecked
            .push(Unchecked::new("the URLs of published ports", &format!("{error:#}"))),
    }
}
