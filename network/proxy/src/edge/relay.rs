//! The connections of TLSRoutes and TCPRoutes, whose bytes are copied unread.

use std::sync::Arc;

use futures::future::OptionFuture;
use http_server::{Relay, Socket};
use network::Protocol;
use proxy_http::transport::{Peer, Timeouts};
use tokio::io::AsyncWriteExt;

use super::forward::{Forwarder, candidates};
use super::visit::{Door, Visit};
use crate::gateway::ports::Listener;
use crate::gateway::rules::Rule;
use crate::policy::Connection;

pub fn relay(
    forwarder: Arc<Forwarder>,
    door: Door,
    listener: Arc<Listener>,
    rule: Arc<Rule>,
) -> Relay {
    Box::new(move |socket, read, client| {
        // Only what this connection needs outlives the table.
        let needs = listener.needs.clone();
        Box::pin(async move {
            let Some(reach) = rule.choose().and_then(|target| target.reach.as_ref().ok()) else {
                return;
            };
            let needs = needs.iter().chain(&reach.needs).cloned().collect();
            let withdrawal = crate::gateway::grants::withdrawal(&forwarder.grants, needs);
            let visit = Visit::new(door, client);
            tokio::select! {
                biased;
                Some(_) = OptionFuture::from(withdrawal) => {}
                _ = copy(&forwarder, &visit, reach, socket, read) => {}
            }
        })
    })
}

async fn copy(
    forwarder: &Forwarder,
    visit: &Visit,
    reach: &crate::gateway::backends::Reach,
    mut client: Box<dyn Socket>,
    read: Vec<u8>,
) -> Option<()> {
    let from = visit.origin(forwarder.origins.as_ref()).await?;
    let _slot = forwarder.slot().await.ok()?;
    for endpoint in candidates(&reach.backend).await.ok()? {
        let connection = Connection::new(from, endpoint, Protocol::Tcp);
        if !forwarder.gate.allows(connection) {
            return None;
        }
        let peer = Peer { way: &reach.way, endpoint, connect_timeout: Timeouts::USUAL.connect };
        let Ok(mut server) = forwarder.transport.connect(peer).await else { continue };
        server.write_all(&read).await.ok()?;
        drop(read);
        let copying = tokio::io::copy_bidirectional(&mut client, &mut server);
        return forwarder.gate.clone().while_allowed(connection, copying).await?.ok().map(drop);
    }
    None
}
