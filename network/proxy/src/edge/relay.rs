//! The connections of TLSRoutes, TCPRoutes, Traefik and Ingresses with `ssl-passthrough`, whose bytes are copied unread.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use futures::future::OptionFuture;
use http_server::{Relay, Socket};
use network::Protocol;
use proxy_http::refusal::{DENIED, FAILED, Refusal};
use proxy_http::transport::{Peer, Scheme};
use tokio::io::AsyncWriteExt;

use super::backend::Backend;
use super::forward::{Forwarder, Order, candidates};
use super::observe::Record;
use super::visit::{Door, Visit};
use crate::gateway::grants::{Need, withdrawal};
use crate::gateway::ports::Listener;
use crate::gateway::rules::Rule as GatewayRule;
use crate::gateway::serve::{CLOSED, NO_BACKEND};
use crate::ingress::routes::Rule as IngressRule;
use crate::ingress::serve::NOT_ALLOWED;
use crate::policy::Connection;

/// A client's connection. A refusal closes it, and shows only in the log.
struct Relayed {
    forwarder: Arc<Forwarder>,
    visit: Visit,
    record: Record,
    socket: Box<dyn Socket>,
    /// The bytes that were read to choose the rule.
    read: Vec<u8>,
}

pub fn for_gateway(
    forwarder: Arc<Forwarder>,
    door: Door,
    server_name: String,
    listener: &Listener,
    rule: Arc<GatewayRule>,
) -> Relay {
    // Only what this connection needs outlives the table.
    let needs = listener.needs.to_vec();
    recorded(forwarder, door, server_name, move |relayed| relayed.serve_gateway(rule, needs))
}

pub fn for_ingress(
    forwarder: Arc<Forwarder>,
    door: Door,
    server_name: String,
    rule: Arc<IngressRule<Arc<Backend>>>,
) -> Relay {
    recorded(forwarder, door, server_name, move |relayed| relayed.serve_ingress(rule))
}

pub fn for_traefik(
    forwarder: Arc<Forwarder>,
    door: Door,
    server_name: String,
    backend: Arc<Backend>,
) -> Relay {
    recorded(forwarder, door, server_name, move |relayed| relayed.serve_traefik(backend))
}

fn recorded<F: Future<Output = Result<(), Refusal>> + Send + 'static>(
    forwarder: Arc<Forwarder>,
    door: Door,
    server_name: String,
    serve: impl FnOnce(Relayed) -> F + Send + 'static,
) -> Relay {
    Box::new(move |socket, read, client| {
        let visit = Visit::new(door, client);
        let record = Record::for_relay(&forwarder.observer, &visit, &server_name);
        let serving = serve(Relayed { forwarder, visit, record: record.clone(), socket, read });
        Box::pin(async move {
            if let Err(refusal) = serving.await {
                record.set_refusal(refusal);
            }
        })
    })
}

impl Relayed {
    async fn serve_gateway(
        self,
        rule: Arc<GatewayRule>,
        mut needs: Vec<Need>,
    ) -> Result<(), Refusal> {
        let (kind, route) = &rule.route;
        self.record.set_route(kind.name(), route);
        if rule.closure.is_some() {
            return Err(CLOSED);
        }
        let reach =
            rule.choose().and_then(|target| target.reach.as_ref().ok()).ok_or(NO_BACKEND)?;
        needs.extend_from_slice(&reach.needs);
        let withdrawal = withdrawal(&self.forwarder.grants, needs);
        let order = Order::granted(&reach.backend, &reach.way);
        let from = self.visit.origin(self.forwarder.origins.as_ref()).await.ok_or(DENIED)?;
        self.record.set_client(self.client_address(from));
        tokio::select! {
            biased;
            Some(refusal) = OptionFuture::from(withdrawal) => Err(refusal),
            outcome = self.copy(from, order) => outcome,
        }
    }

    async fn serve_ingress(self, rule: Arc<IngressRule<Arc<Backend>>>) -> Result<(), Refusal> {
        rule.name_in(&self.record);
        let from = self.visit.origin(self.forwarder.origins.as_ref()).await.ok_or(DENIED)?;
        let client = self.client_address(from);
        self.record.set_client(client);
        if !rule.admits_connection(client) {
            return Err(NOT_ALLOWED);
        }
        // Plain TCP, whatever `backend-protocol` says: the TLS is the client's.
        let way = rule.backend.way(Scheme::Http);
        let publisher = Some(&rule.ingress.namespace);
        self.copy(from, Order::new(publisher, &rule.backend, &way, rule.settings.timeouts)).await
    }

    async fn serve_traefik(self, backend: Arc<Backend>) -> Result<(), Refusal> {
        let from = self.visit.origin(self.forwarder.origins.as_ref()).await.ok_or(DENIED)?;
        self.record.set_client(self.client_address(from));
        let way = backend.way(Scheme::Http);
        self.copy(from, Order::granted(&backend, &way)).await
    }

    fn client_address(&self, from: SocketAddr) -> IpAddr {
        match self.visit.client.announced {
            Some(client) => client.ip().to_canonical(),
            None => network::egress::origin(from, Protocol::Tcp),
        }
    }

    async fn copy(self, from: SocketAddr, order: Order<'_>) -> Result<(), Refusal> {
        let Self { forwarder, record, mut socket, read, .. } = self;
        record.set_backend(order.backend);
        let _slot = forwarder.slot(&order).await?;
        for endpoint in candidates(order.backend, None).await? {
            record.set_endpoint(endpoint);
            let connection = Connection::through_edge(from, endpoint, order.publisher);
            if !forwarder.gate.allows(&connection) {
                return Err(DENIED);
            }
            let mark = forwarder.gate.mark(&connection);
            let peer =
                Peer { way: order.way, endpoint, mark, connect_timeout: order.timeouts.connect };
            let mut server = match forwarder.transport.connect(peer).await {
                Ok(server) => server,
                Err(failure) => {
                    record.set_error(failure.cause());
                    continue;
                }
            };
            if let Err(error) = server.write_all(&read).await {
                record.set_error(&error.to_string());
                break;
            }
            drop(read);
            let copying = relay::relay(&mut *socket, &mut *server);
            // Many clients end a connection with a reset, so an error here is no failure.
            let _ =
                forwarder.gate.clone().while_allowed(connection, copying).await.ok_or(DENIED)?;
            return Ok(());
        }
        Err(FAILED)
    }
}
