//! The ports that new settings ask for, tried while the cluster still runs with its old ones.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::Path;

use anyhow::bail;
use network::Protocol;
use run_process::endpoint;
use settings::cluster::Settings;
use settings::{Key, key, keys};

use super::listeners::refusal;

/// The settings that name a TCP port of this machine. Another port that is taken fails the start itself, after which
/// the cluster returns to its former settings.
const PORTS: [Key; 5] =
    keys!["secure-port", "client-port", "peer-port", "ingress-http-port", "ingress-https-port"];

/// Refuses an address that this host lacks, and a port that another program has.
pub(super) fn check(next: &Settings, present: &Settings, data_dir: &Path) -> anyhow::Result<()> {
    let mut held = listed_ports(data_dir);
    held.extend(named(present).iter().map(|(_, address)| address.port()));
    let any_port = (key!("bind-address"), SocketAddr::new(bind_address(next), 0));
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

fn bind_address(options: &Settings) -> IpAddr {
    if options.is_isolated() && !options.record.values.has(key!("bind-address")) {
        Ipv4Addr::LOCALHOST.into()
    } else {
        options.bind_address
    }
}

fn named(options: &Settings) -> Vec<(Key<'static>, SocketAddr)> {
    let address = bind_address(options);
    let given = PORTS.into_iter().filter_map(|key| {
        Some((key, SocketAddr::new(address, options.record.values.get(key)?.parse().ok()?)))
    });
    let published = options.per_node.publish.iter().filter(|port| port.protocol == Protocol::Tcp);
    // A node port under its own number is opened by its Service, which may have it already.
    let published = published.filter(|port| port.host_port != port.node_port).map(|port| {
        (key!("publish"), SocketAddr::new(port.address.unwrap_or(address), port.host_port))
    });
    given.chain(published).collect()
}

/// The ports that the running cluster has taken, also by default.
fn listed_ports(data_dir: &Path) -> Vec<u16> {
    let addresses = endpoint::state(data_dir).map(|state| state.addresses).unwrap_or_default();
    let run: serde_json::Value =
        local::files::read_json(&local::data_dir::Entry::Run.at(data_dir)).unwrap_or_default();
    let urls = ["apiserver", "client", "peer"].into_iter().filter_map(|name| run[name].as_str());
    let texts = addresses.iter().map(|one| one.address.as_str()).chain(urls);
    let port = |text: &str| {
        let url: axum::http::Uri = text.split(' ').next()?.parse().ok()?;
        url.port_u16().or(Some(if url.scheme_str() == Some("https") { 443 } else { 80 }))
    };
    texts.filter_map(port).collect()
}
