//! Binds the listeners of `coracle up` before anything else starts, so that a port in use changes nothing.

use std::io::ErrorKind;
use std::net::{IpAddr, SocketAddr};

use anyhow::{anyhow, bail};
use local::address::local_url;
use local::data_dir::lineage::API_PORT;
use settings::cluster::Settings;
use settings::{Key, Role, key};
use tokio::net::TcpListener;

use super::copy_ports::CopyPorts;
use super::part_ports::StorePages;

/// Default port of a kubelet. If another cluster on this host uses it, any free port is taken: clients
/// read the port from the Node object.
const KUBELET_PORT: u16 = 10250;

pub struct Listeners {
    /// `None` once a server has taken over the port, which it opens and closes itself.
    pub apiserver: Option<TcpListener>,
    /// Port of the API.
    pub port: u16,
    pub urls: Urls,
    pub kubelet: TcpListener,
    /// `None` unless `--insecure-port` is given.
    pub insecure: Option<TcpListener>,
    /// `None` with `--no-etcd-listener`, and with a store elsewhere.
    pub etcd: Option<EtcdListeners>,
    /// Messages about default ports that were in use, and the ports taken instead.
    pub notes: Vec<String>,
}

/// URLs of the cluster for programs on this host.
#[derive(Clone)]
pub struct Urls {
    pub apiserver: String,
    pub client: Option<String>,
    pub peer: Option<String>,
}

pub struct EtcdListeners {
    pub client: TcpListener,
    pub peer: TcpListener,
    pub pages: StorePages,
}

/// A port with its flag. A default port may be replaced by a free one, a port given by the flag may not.
struct Port {
    key: Key<'static>,
    purpose: &'static str,
    given: Option<u16>,
    default: u16,
}

impl Listeners {
    pub async fn bind(options: &Settings, copy: &CopyPorts) -> anyhow::Result<Self> {
        let ip = options.bind_address();
        let record = &options.record;
        // A server's settings have the usual ports also without a flag.
        let is_given = |name: Key| record.role != Role::Server || record.values.has(name);
        let port = |key: Key<'static>, purpose, setting: Option<u16>, default| {
            let given = setting.filter(|_| is_given(key) || !copy.is_beside_original());
            Port { key, purpose, given, default }
        };
        let [api, client, peer] = copy.own_port().map_or([API_PORT, 2379, 2380], |api| [api, 0, 0]);
        let mut ports = vec![port(key!("secure-port"), "the API", options.secure_port, api)];
        if !options.no_etcd_listener && !options.etcd.is_external() {
            ports.push(port(key!("client-port"), "the store", options.client_port, client));
            let mut peer =
                port(key!("peer-port"), "the store's peer port", options.peer_port, peer);
            if !is_given(peer.key) {
                peer.given = copy.member_port.or(peer.given);
            }
            ports.push(peer);
        }
        let insecure = options.insecure.bind().await?;
        let (listeners, mut notes) = bind_all(ip, &ports).await?;
        notes.extend(options.insecure.note());
        notes.extend(options.api.access.audit.note());
        let mut listeners = listeners.into_iter();
        let apiserver = listeners.next().expect("there is a listener for every port");
        let etcd = match (listeners.next(), listeners.next()) {
            (Some(client), Some(peer)) => {
                Some(EtcdListeners { client, peer, pages: StorePages::default() })
            }
            _ => None,
        };
        let kubelet = match TcpListener::bind((ip, KUBELET_PORT)).await {
            Ok(listener) => listener,
            Err(_) => TcpListener::bind((ip, 0)).await?,
        };
        let urls = Urls {
            apiserver: local_url(&apiserver)?,
            client: etcd.as_ref().map(|etcd| local_url(&etcd.client)).transpose()?,
            peer: etcd.as_ref().map(|etcd| local_url(&etcd.peer)).transpose()?,
        };
        let port = apiserver.local_addr()?.port();
        notes.extend(copy.note(port));
        Ok(Self { apiserver: Some(apiserver), port, urls, kubelet, insecure, etcd, notes })
    }
}

/// Binds the ports given by flags first, so that no default takes one of them. One error names all ports
/// that cannot be bound.
async fn bind_all(ip: IpAddr, ports: &[Port]) -> anyhow::Result<(Vec<TcpListener>, Vec<String>)> {
    let mut bound: Vec<Option<TcpListener>> = ports.iter().map(|_| None).collect();
    let (mut errors, mut notes) = (Vec::new(), Vec::new());
    for (port, slot) in ports.iter().zip(&mut bound) {
        let Some(given) = port.given else { continue };
        match TcpListener::bind((ip, given)).await {
            Ok(listener) => *slot = Some(listener),
            Err(error) => errors.push(refusal(SocketAddr::new(ip, given), port.key, &error)),
        }
    }
    for (port, slot) in ports.iter().zip(&mut bound).filter(|(port, _)| port.given.is_none()) {
        match TcpListener::bind((ip, port.default)).await {
            Ok(listener) => *slot = Some(listener),
            Err(error) if error.kind() == ErrorKind::AddrInUse => {
                let listener = TcpListener::bind((ip, 0)).await?;
                let free = listener.local_addr()?.port();
                let Port { default, purpose, key, .. } = port;
                notes
                    .push(format!("port {default} is in use: {purpose} has port {free} (--{key})"));
                *slot = Some(listener);
            }
            Err(error) => errors.push(refusal(SocketAddr::new(ip, port.default), port.key, &error)),
        }
    }
    if !errors.is_empty() {
        bail!("{}", errors.join("; "));
    }
    let listeners =
        bound.into_iter().map(|listener| listener.ok_or_else(|| anyhow!("no listener")));
    Ok((listeners.collect::<anyhow::Result<_>>()?, notes))
}

pub(super) fn refusal(address: SocketAddr, key: Key, error: &std::io::Error) -> String {
    match error.kind() {
        ErrorKind::AddrInUse => format!(
            "cannot listen on {address}: the port is in use; stop what uses it, or choose another with \
             --{key} (0 takes a free one)"
        ),
        ErrorKind::AddrNotAvailable => format!(
            "cannot listen on {address}: this host has no such address; choose another with --bind-address"
        ),
        _ => format!("cannot listen on {address} (--{key}): {error}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LOOPBACK: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);

    async fn in_use() -> (TcpListener, u16) {
        let listener = TcpListener::bind((LOOPBACK, 0)).await.expect("a free port");
        let port = listener.local_addr().expect("bound").port();
        (listener, port)
    }

    fn port(flag: &'static str, given: Option<u16>, default: u16) -> Port {
        Port {
            key: Key::unchecked(flag.trim_start_matches('-')),
            purpose: "the API",
            given,
            default,
        }
    }

    #[tokio::test]
    async fn one_error_names_every_given_port_that_is_in_use() {
        let ((_first, first), (_second, second)) = (in_use().await, in_use().await);
        let ports =
            [port("--a", Some(first), 0), port("--b", Some(0), 0), port("--c", Some(second), 0)];
        let message = bind_all(LOOPBACK, &ports).await.expect_err("in use").to_string();
        for part in [&format!(":{first}"), &format!(":{second}"), "--a", "--c"] {
            assert!(message.contains(part), "{part}: {message}");
        }
        assert!(!message.contains("--b"), "{message}");
    }

    #[tokio::test]
    async fn a_default_port_that_is_in_use_is_replaced_and_named() {
        let (_listener, default) = in_use().await;
        let (listeners, notes) =
            bind_all(LOOPBACK, &[port("--a", None, default)]).await.expect("another is taken");
        let free = listeners[0].local_addr().expect("bound").port();
        assert_ne!(free, default);
        assert_eq!(notes, [format!("port {default} is in use: the API has port {free} (--a)")]);
    }

    #[tokio::test]
    async fn a_given_port_is_not_taken_by_a_default() {
        let (listener, free) = in_use().await;
        drop(listener);
        let ports = [port("--a", None, free), port("--b", Some(free), 0)];
        let (listeners, notes) = bind_all(LOOPBACK, &ports).await.expect("both are bound");
        assert_eq!(listeners[1].local_addr().expect("bound").port(), free);
        assert_eq!(notes.len(), 1);
    }

    #[tokio::test]
    async fn an_unspecified_address_is_reached_on_loopback() {
        let listener = TcpListener::bind("0.0.0.0:0").await.expect("free port");
        let port = listener.local_addr().expect("bound").port();
        assert_eq!(local_url(&listener).expect("bound"), format!("https://127.0.0.1:{port}"));
    }
}
