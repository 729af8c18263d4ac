//! The ports that new settings ask for, tried while the cluster still runs with its old ones.

use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use anyhow::bail;
use network::Protocol;
use run_process::endpoint;
use settings::cluster::Settings;
use settings::declaration::{Address, Scope};
use settings::node::network::LOOPBACK_API_PORT;
use settings::{Key, key};

use super::listeners::refusal;
use crate::node::kubelet_ports::HEALTH_PORT;

/// Refuses an address that this host lacks, and a port that another program has.
pub(super) fn check(next: &Settings, present: &Settings, data_dir: &Path) -> anyhow::Result<()> {
    let mut held = listed_ports(data_dir);
    held.extend(named(present).iter().map(|(_, address)| address.port()));
    let any_port = (key!("bind-address"), SocketAddr::new(next.bind_address(), 0));
    for (key, address) in std::iter::once(any_port).chain(named(next)) {
        let is_held = address.port() != 0 && held.contains(&address.port());
        // Without root, a low port may be served in another way, so only these two errors are certain.
        if !is_held
            && let Err(error) = TcpListener::bind(address)
            && matches!(
                error.kind(),
                std::io::ErrorKind::AddrInUse | std::io::ErrorKind::AddrNotAvailable
            )
        {
            bail!(refusal(address, key, &error));
        }
    }
    Ok(())
}

/// The TCP ports of this machine that the settings name.
fn named(options: &Settings) -> Vec<(Key<'_>, SocketAddr)> {
    let address = options.bind_address();
    let mut given = Vec::new();
    for (key, _, items) in options.record.values.entries() {
        let address = match key.address() {
            // Isolated nodes have ports of their own.
            _ if options.is_isolated() && key.scope() != Some(Scope::Machine) => continue,
            Some(Address::Port) => address,
            Some(Address::LoopbackPort) => Ipv4Addr::LOCALHOST.into(),
            Some(Address::Announced | Address::Argument(_)) | None => continue,
        };
        let ports = items.iter().filter_map(|item| item.parse().ok());
        given.extend(ports.map(|port| (key, SocketAddr::new(address, port))));
    }
    let published = options.per_node.publish.iter().filter(|port| port.protocol == Protocol::Tcp);
    // A node port under its own number is opened by its Service, which may have it already.
    let published = published.filter(|port| port.host_port != port.node_port).map(|port| {
        (key!("publish"), SocketAddr::new(port.address.unwrap_or(address), port.host_port))
    });
    given.into_iter().chain(published).collect()
}

/// The ports that the running cluster has taken, also by default.
fn listed_ports(data_dir: &Path) -> Vec<u16> {
    let addresses = endpoint::state(data_dir).map(|state| state.addresses).unwrap_or_default();
    let run: serde_json::Value =
        local::files::read_json(&local::data_dir::Entry::Run.at(data_dir)).unwrap_or_default();
    let urls = run.as_object().into_iter().flatten().filter_map(|(_, value)| value.as_str());
    let urls = urls.filter(|text| text.contains(':'));
    let texts = addresses.iter().map(|one| one.address.as_str()).chain(urls);
    let port = |text: &str| {
        let url: axum::http::Uri = text.split(' ').next()?.parse().ok()?;
        url.port_u16().or(Some(if url.scheme_str() == Some("https") { 443 } else { 80 }))
    };
    texts.filter_map(port).chain([HEALTH_PORT, LOOPBACK_API_PORT]).collect()
}
