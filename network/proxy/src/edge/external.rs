//! A server outside the cluster, which an ExternalName Service names.
//!
//! The proxy connects as the node, and anybody may own a name. So the name is resolved here, each address is
//! judged, and the connection goes to a judged address and never to the name.

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use network::{interfaces, node_netns};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};

use super::destination::is_routable;

/// Time for which the outcome of a lookup is used. The host's resolver tells no TTL.
const LOOKUP_PERIOD: Duration = Duration::from_secs(5);
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(15);

pub struct External {
    pub host: String,
    port: u16,
    /// The addresses of all Services. Through them the node would pass the pods' network policies.
    services: Arc<BTreeSet<IpAddr>>,
    latest: Mutex<Option<(Instant, Lookup)>>,
}

pub type Lookup = Result<Vec<SocketAddr>, Unusable>;

#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Unusable {
    Unresolved,
    Forbidden,
}

impl PartialEq for External {
    fn eq(&self, other: &Self) -> bool {
        (&self.host, self.port) == (&other.host, other.port)
    }
}

impl External {
    pub fn new(host: &str, port: u16, services: Arc<BTreeSet<IpAddr>>) -> Self {
        Self { host: host.to_owned(), port, services, latest: Mutex::default() }
    }

    /// True if the name alone shows that no request will be sent.
    pub fn is_forbidden(&self) -> bool {
        let is_refused = |ip: IpAddr| !is_outside(ip, &[], &self.services);
        self.host == "localhost" || self.host.parse().is_ok_and(is_refused)
    }

    /// The lock is held during the lookup, so that concurrent requests share one.
    pub async fn addresses(&self) -> Lookup {
        let mut latest = self.latest.lock().await;
        if let Some((time, lookup)) = &*latest
            && time.elapsed() < LOOKUP_PERIOD
        {
            return lookup.clone();
        }
        let lookup = self.look_up().await.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot resolve the ExternalName {}", self.host);
            Err(Unusable::Unresolved)
        });
        *latest = Some((Instant::now(), lookup.clone()));
        lookup
    }

    async fn look_up(&self) -> io::Result<Lookup> {
        let lookup = tokio::net::lookup_host((self.host.clone(), self.port));
        let mut found: Vec<_> = timeout(LOOKUP_TIMEOUT, lookup).await??.collect();
        let own = interfaces::all()?.into_iter().chain(node_netns::open(interfaces::all)?);
        let own: Vec<_> = own.map(|own| own.range.addr()).collect();
        for address in &mut found {
            address.set_ip(address.ip().to_canonical());
        }
        found.retain(|address| is_outside(address.ip(), &own, &self.services));
        Ok(if found.is_empty() { Err(Unusable::Forbidden) } else { Ok(found) })
    }
}

fn is_outside(address: IpAddr, own: &[IpAddr], services: &BTreeSet<IpAddr>) -> bool {
    let address = address.to_canonical();
    is_routable(address) && !own.contains(&address) && !services.contains(&address)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_address_of_the_node_its_link_or_a_service_is_outside() {
        let ip = |text: &str| text.parse::<IpAddr>().unwrap();
        let (own, services) = ([ip("192.0.2.1")], BTreeSet::from([ip("10.96.0.7")]));
        let inside = "127.0.0.9 ::1 0.0.0.0 :: 169.254.1.1 fe80::1 ::ffff:127.0.0.1 224.0.0.1 \
            192.0.2.1 ::ffff:192.0.2.1 10.96.0.7";
        for (all, expected) in [(inside, false), ("192.0.2.2 10.1.1.1 2001:db8::1", true)] {
            for address in all.split(' ') {
                assert_eq!(is_outside(ip(address), &own, &services), expected, "{address}");
            }
        }
    }
}
