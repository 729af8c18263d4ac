//! The part that closes the ports of the built-in Ingress while Traefik replaces it, and opens them again afterwards.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::Context;
use network::handover::Sockets;
use proxy::edge::{HTTP, HTTPS, NodePort};
use run_process::supervisor::{Stage, Supervisor};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::ingress_ports::{listen, local_address};

/// Pause between attempts at a port that Traefik's pod or its Service may still have.
const RETRY_PAUSE: Duration = Duration::from_millis(500);
/// Attempts for each warning.
const QUIET_ATTEMPTS: u32 = 120;

#[derive(Clone)]
struct Release {
    client: kube::Client,
    supervisor: Supervisor,
    listeners: watch::Sender<Sockets>,
    /// The names and addresses of the listeners at the start.
    addresses: Vec<(String, SocketAddr)>,
}

pub fn start(stage: &Stage, client: kube::Client, listeners: watch::Sender<Sockets>) {
    let addresses = listeners
        .borrow()
        .iter()
        .filter_map(|(name, socket)| Some((name.clone(), local_address(socket)?)))
        .collect();
    let release = Release { client, supervisor: stage.supervisor().clone(), listeners, addresses };
    stage.part("ingress-ports", release, |release, stop| {
        stop.clone().run_until_cancelled_owned(release.run(stop))
    });
}

impl Release {
    async fn run(self, stop: CancellationToken) {
        let successor = proxy::Successor::watch(&self.client, &stop);
        let mut attempts = 0_u32;
        loop {
            let before = self.listeners.borrow().len();
            let is_replaced = successor.has_taken_over().await;
            if is_replaced {
                let names = [HTTP, HTTPS].map(NodePort::socket_name);
                self.listeners.send_modify(|all| all.retain(|name, _| !names.contains(name)));
            } else if let Err(error) = self.open().await {
                attempts += 1;
                if attempts.is_multiple_of(QUIET_ATTEMPTS) {
                    tracing::warn!("{error:#}");
                }
            }
            let open = self.listeners.borrow().len();
            if open != before {
                let change = if is_replaced { "closes" } else { "opens" };
                tracing::info!("the built-in Ingress {change} its ports");
                self.supervisor.restart(run_data_plane::PART);
            }
            tokio::select! {
                () = successor.changed() => {}
                () = tokio::time::sleep(RETRY_PAUSE), if !is_replaced && open < self.addresses.len() => {}
            }
        }
    }

    /// Opens all missing ports or none, because each change restarts the data plane.
    async fn open(&self) -> anyhow::Result<()> {
        let mut opened = Sockets::new();
        for (name, address) in &self.addresses {
            if !self.listeners.borrow().contains_key(name) {
                let bound = listen(address.ip(), address.port()).await;
                let (socket, _) =
                    bound.with_context(|| format!("the built-in Ingress waits for {address}"))?;
                opened.insert(name.clone(), socket);
            }
        }
        self.listeners.send_modify(|all| all.extend(opened));
        Ok(())
    }
}
