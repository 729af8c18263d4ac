//! Policies for connections that this process relays, in which the kernel sees only the node.

use serde::{Deserialize, Serialize};
use tokio::sync::watch;

use super::dns::Dns;
use super::proxies::MARK;
use super::rules::{Addresses, Chain, Connection};

/// Judges a relayed connection as if its client had connected to the pod itself.
#[derive(Clone)]
pub struct Gate(watch::Sender<Option<Verdicts>>);

/// The rules of a gate as lines of text, for the gate of another process.
pub struct Exports(watch::Receiver<Option<Verdicts>>);

impl Exports {
    /// The present rules once they are known, and then each change.
    pub async fn next(&mut self) -> Option<String> {
        loop {
            self.0.changed().await.ok()?;
            if let Some(verdicts) = &*self.0.borrow_and_update() {
                return serde_json::to_string(verdicts).ok();
            }
        }
    }
}

#[derive(Default, PartialEq, Deserialize, Serialize)]
pub(super) struct Verdicts {
    pub chains: Vec<Chain>,
    /// The node's own addresses, which no policy keeps from its pods.
    pub node: Addresses,
    /// Sockets that count as pods, also at the node's addresses.
    pub dns: Dns,
}

impl Gate {
    /// For a proxy beside which nothing enforces policies.
    pub(crate) fn open() -> Self {
        Self(watch::Sender::new(Some(Verdicts::default())))
    }

    /// Lets only clients on loopback pass until the policies are known.
    pub fn closed() -> Self {
        Self(watch::Sender::new(None))
    }

    pub(super) fn set(&self, verdicts: Verdicts) {
        self.0.send_if_modified(|known| known.replace(verdicts) != *known);
    }

    pub fn exports(&self) -> Exports {
        let mut changes = self.0.subscribe();
        changes.mark_changed();
        Exports(changes)
    }

    /// Takes a line of [`Exports`].
    pub fn import(&self, line: &str) -> serde_json::Result<()> {
        serde_json::from_str(line).map(|verdicts| self.set(verdicts))
    }

    /// Waits until the policies are known.
    pub(crate) async fn known(&self) {
        let _ = self.0.subscribe().wait_for(Option::is_some).await; // This is a sender, so it cannot fail.
    }

    pub(crate) fn allows(&self, connection: &Connection) -> bool {
        let Connection { client, server, .. } = *connection;
        let passes = |Verdicts { chains, node, dns }: &Verdicts| {
            let has_node =
                node.contains(&client) || node.contains(&server.ip()) && !dns.0.contains(&server);
            has_node || chains.iter().all(|chain| chain.allows(connection))
        };
        connection.client.is_loopback() || self.0.borrow().as_ref().is_some_and(passes)
    }

    /// The mark for a connection that another node has to recognize as the proxy's.
    pub(crate) fn mark(&self, connection: &Connection) -> Option<u32> {
        let verdicts = self.0.borrow();
        let chains = &verdicts.as_ref()?.chains;
        chains.iter().any(|chain| chain.admits_remotely(connection)).then_some(MARK)
    }

    /// Runs `relay` until it ends or a policy forbids the connection.
    pub(crate) async fn while_allowed<T>(
        self,
        connection: Connection,
        relay: impl Future<Output = T>,
    ) -> Option<T> {
        let mut changes = self.0.subscribe();
        let forbidden =
            async { while self.allows(&connection) && changes.changed().await.is_ok() {} };
        tokio::select! {
            () = forbidden => None,
            result = relay => Some(result),
        }
    }
}

impl PartialEq for Gate {
    fn eq(&self, other: &Self) -> bool {
        self.0.same_channel(&other.0)
    }
}

impl Eq for Gate {}

impl std::fmt::Debug for Gate {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Gate")
    }
}
