//! The node's own DNS server, which takes the place of the built-in endpoints of `kube-dns`.
//!
//! Its pods then resolve names whichever other host is down.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use client::ObjectKey;
use tokio::sync::watch;

use crate::model::Endpoint;

/// The server's socket while it answers. Clones are the same.
#[derive(Clone, Debug, Default)]
pub struct LocalDns(watch::Sender<Option<SocketAddr>>);

impl LocalDns {
    pub fn set(&self, socket: Option<SocketAddr>) {
        self.0.send_if_modified(|known| std::mem::replace(known, socket) != socket);
    }

    pub(crate) fn get(&self) -> Option<SocketAddr> {
        *self.0.borrow()
    }

    pub(crate) fn subscribe(&self) -> watch::Receiver<Option<SocketAddr>> {
        self.0.subscribe()
    }

    pub(crate) fn service() -> ObjectKey {
        ObjectKey::new("kube-system", "kube-dns")
    }

    /// Redirects the endpoints at the sockets of built-in `servers`. Pods and other ports stay.
    pub(crate) fn redirect(&self, endpoints: &mut [Endpoint], servers: &BTreeSet<SocketAddr>) {
        let Some(own) = self.get() else { return };
        for endpoint in endpoints.iter_mut().filter(|one| servers.contains(&one.address)) {
            (endpoint.address, endpoint.local) = (own, true);
        }
    }
}

impl PartialEq for LocalDns {
    fn eq(&self, other: &Self) -> bool {
        self.0.same_channel(&other.0)
    }
}

impl Eq for LocalDns {}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Policy;

    #[test]
    fn only_built_in_servers_are_replaced_and_only_by_one_that_answers() {
        let all = |text: &str| Vec::from_iter(text.split(' ').flat_map(str::parse::<SocketAddr>));
        let servers = BTreeSet::from_iter(all("10.0.0.1:53 10.0.1.1:53"));
        for (own, given, expected) in [
            ("10.0.2.1:99", "10.0.0.1:53 10.0.1.1:53", "10.0.2.1:99"),
            ("", "10.0.0.1:53 10.0.1.1:53", "10.0.0.1:53 10.0.1.1:53"),
            ("10.0.2.1:99", "10.0.0.1:9153 10.0.0.7:53", "10.0.0.1:9153 10.0.0.7:53"),
        ] {
            let local = LocalDns::default();
            local.set(own.parse().ok());
            let mut found =
                Vec::from_iter(all(given).into_iter().map(|at| Endpoint::on_node("", at)));
            local.redirect(&mut found, &servers);
            assert_eq!(Endpoint::choose(&Vec::from_iter(&found), Policy::Cluster), all(expected));
        }
    }
}
