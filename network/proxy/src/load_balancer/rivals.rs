//! The addresses that a data plane without its node's process leaves to other hosts.
//!
//! Its caches stand still, so it cannot tell that the others have chosen a new holder. It hears that holder's
//! announcements instead. Of two such data planes, the one that announces first keeps the address.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::{Mutex, MutexGuard, PoisonError};

use network::floating::Announcements;
use tokio::sync::Notify;
use tokio::time::Instant;

use super::announcer::{LIFETIME, Tenure};

/// The time of the latest announcement of each such address.
#[derive(Default)]
pub struct Rivals(Mutex<BTreeMap<IpAddr, Instant>>);

impl Rivals {
    /// True while the lifetime of the address on another host lasts.
    pub fn hold(&self, address: IpAddr) -> bool {
        self.heard().get(&address).is_some_and(|time| time.elapsed() < LIFETIME)
    }

    /// Listens whenever the node's process is gone. Never returns.
    pub async fn follow(&self, tenure: &Tenure, wake: &Notify) {
        let mut alone_since = tenure.alone_since.clone();
        while alone_since.wait_for(Option::is_some).await.is_ok() {
            let listen = async {
                let Err(error) = self.listen(tenure, wake).await;
                tracing::warn!(%error, "cannot hear whether other nodes announce this one's load balancer addresses");
                std::future::pending().await
            };
            tokio::select! {
                () = listen => {}
                _ = alone_since.wait_for(Option::is_none) => {}
            }
            self.heard().clear();
        }
        std::future::pending().await
    }

    async fn listen(&self, tenure: &Tenure, wake: &Notify) -> io::Result<Infallible> {
        let announcements = Announcements::listen()?;
        loop {
            // No others, so that a node takes over from a lost holder without waiting for its lifetime.
            let address = announcements.next(|one| tenure.has(one) || self.hold(one)).await?;
            if !self.hold(address) {
                tracing::info!("another host has taken the load balancer address {address}");
                wake.notify_one();
            }
            self.heard().insert(address, Instant::now());
        }
    }

    fn heard(&self) -> MutexGuard<'_, BTreeMap<IpAddr, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ::tests::{Namespace, ip, until};
    use network::floating::Floating;

    use super::*;

    #[test]
    #[ignore = "needs root"]
    fn a_host_hears_the_announcements_of_others_alone() {
        let other = Namespace::host(2);
        let link = |own: u8, device: &str| {
            ip(&format!("address add 2001:db8::{own}/64 dev {device} nodad"));
            ip(&format!("address add fe80::{own}/64 dev {device} nodad"));
        };
        link(1, "host0");
        other.enter(|| link(2, "eth0"));
        let take = |address: IpAddr| {
            let interface = network::interfaces::on_link(address).expect("a link");
            Floating::take(address, interface, LIFETIME).expect("root may")
        };
        let runtime =
            tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime");
        let announcements = runtime.block_on(async { Announcements::listen() }).expect("root may");
        for pair in [["198.51.100.241", "198.51.100.240"], ["2001:db8::f1", "2001:db8::f0"]] {
            let [own, theirs] = pair.map(|text| text.parse().expect("an address"));
            let held = (take(own), other.enter(|| take(theirs)));
            let heard = until("an announcement", || {
                other.enter(|| held.1.renew())?;
                let next = announcements.next(|one| one == own || one == theirs);
                runtime.block_on(async {
                    tokio::time::timeout(Duration::from_millis(100), next).await
                })?
            });
            assert_eq!(heard, theirs);
        }
    }
}
