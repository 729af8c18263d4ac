//! The pods behind sockets that lead to the host itself.
//!
//! Node ports and Ingresses listen on the host and see such a socket as the node, which no network policy
//! stops. They ask here who the real client is.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use crate::{Protocol, interfaces};

/// Time for which a closed socket is remembered: its last bytes may be read after its end.
const AFTERLIFE: Duration = Duration::from_secs(5);

/// The local end of a socket, and true for TCP.
type Key = (SocketAddr, bool);

struct Entry {
    pod: Ipv4Addr,
    /// Tells the socket from a later one with the same port.
    opened: Instant,
    closed: Option<Instant>,
}

impl Entry {
    fn counts_at(&self, now: Instant) -> bool {
        self.closed.is_none_or(|closed| now.duration_since(closed) < AFTERLIFE)
    }
}

static PODS: Mutex<BTreeMap<Key, Entry>> = Mutex::new(BTreeMap::new());

fn pods() -> MutexGuard<'static, BTreeMap<Key, Entry>> {
    PODS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The address of the pod on whose behalf `client` connects, or else that of `client`.
pub fn origin(client: SocketAddr, protocol: Protocol) -> IpAddr {
    let client = SocketAddr::new(client.ip().to_canonical(), client.port());
    match pods().get(&(client, protocol == Protocol::Tcp)) {
        Some(entry) if entry.counts_at(Instant::now()) => entry.pod.into(),
        Some(_) | None => client.ip(),
    }
}

pub(super) fn sweep(now: Instant) {
    pods().retain(|_, entry| entry.counts_at(now));
}

/// An entry, which is closed with the value.
#[derive(Debug)]
pub(super) struct Origin(Key, Instant);

impl Origin {
    /// `local` must be bound to one socket alone, which has sent nothing yet.
    pub fn note(local: SocketAddr, protocol: Protocol, pod: Ipv4Addr) -> Self {
        let (key, opened) = ((local, protocol == Protocol::Tcp), Instant::now());
        pods().insert(key, Entry { pod, opened, closed: None });
        Self(key, opened)
    }
}

impl Drop for Origin {
    fn drop(&mut self) {
        if let Some(entry) = pods().get_mut(&self.0).filter(|entry| entry.opened == self.1) {
            entry.closed = Some(Instant::now());
        }
    }
}

/// True for one of the host's own addresses, from which both its programs and relayed pods connect.
pub fn is_of_host(address: IpAddr) -> bool {
    local_end(address).is_some()
}

/// The address to bind a socket to if `destination` is the host's own.
pub(super) fn local_end(destination: IpAddr) -> Option<SocketAddr> {
    let local = SocketAddr::new(destination, 0);
    // Quick for the rest of the world. With `ip_nonlocal_bind` it proves nothing.
    UdpSocket::bind(local).ok()?;
    let is_listed =
        interfaces::all().map(|all| all.iter().any(|own| own.range.addr() == destination));
    is_listed.unwrap_or(true).then_some(local)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_client_is_its_pod_until_shortly_after_the_sockets_end() {
        let (local, pod) = ("192.0.2.1:4000".parse().unwrap(), Ipv4Addr::new(10, 244, 0, 5));
        let noted = Origin::note(local, Protocol::Tcp, pod);
        assert_eq!(origin(local, Protocol::Tcp), pod);
        assert_eq!(origin("[::ffff:192.0.2.1]:4000".parse().unwrap(), Protocol::Tcp), pod);
        assert_eq!(origin(local, Protocol::Udp), local.ip());
        drop(noted);
        assert_eq!(origin(local, Protocol::Tcp), pod);
        sweep(Instant::now() + AFTERLIFE);
        assert_eq!(origin(local, Protocol::Tcp), local.ip());
    }
}
