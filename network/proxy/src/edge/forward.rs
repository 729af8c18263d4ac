//! One request's way to an endpoint and back. Bodies are streamed.

use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use futures::future::OptionFuture;
use http::header::{CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE};
use http::request::Parts;
use http::uri::PathAndQuery;
use http::{HeaderValue, Request, StatusCode, Version};
use http_body_util::BodyExt;
use http_server::Upgrade;
use http_server::budget::{Purpose, Room, Slot};
use hyper::body::{Body as _, Incoming};
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use nix::sys::socket::{setsockopt, sockopt};
use proxy_http::asked::{Asked, redirect};
use proxy_http::download::{Cutoff, Download};
use proxy_http::headers::{allowed_upgrade, has_plain_framing, remove_hop_by_hop, rewrite};
use proxy_http::heads::WaitingHeads;
use proxy_http::memory::{Ledger, admit_request, charge_to_tenant};
use proxy_http::refusal::{
    BAD_BODY, BAD_FRAMING, BAD_REQUEST, DENIED, FAILED, NO_ENDPOINT, NO_ROOM, NOT_OUTSIDE, Refusal,
    TIMED_OUT, TOO_LARGE, UNRESOLVED,
};
use proxy_http::spool::{Sender, Spool};
use proxy_http::transport::{Failure, Mark, Peer, Timeouts, Transport, Way};
use proxy_http::upload::Upload;
use proxy_http::visitor::Visitor;
use tokio::net::TcpSocket;
use tokio::sync::watch;

use super::backend::Backend;
use super::config::NodePort;
use super::external::Unusable;
use super::hashing::{AnsweredBy, HashKey};
use super::intake::Intake;
use super::observe::{Observer, Record};
use super::table::{Found, Table};
use super::visit::{Origins, Visit};
use crate::gateway::grants::{Grants, Need, withdrawal};
use crate::ingress::limits::{Counters, Running};
use crate::ingress::passwords::Checker;
use crate::policy::{Connection, Gate};
use crate::{gateway, ingress};

/// Wait for a file descriptor. Silent connections make room within it.
const ROOM_TIMEOUT: Duration = Duration::from_secs(5);

pub struct Forwarder {
    pub table: watch::Receiver<Table>,
    /// Newer than the table, and also followed by a proxy that is retired.
    pub grants: watch::Receiver<Grants>,
    pub gate: Gate,
    pub origins: Option<Origins>,
    pub ports: Vec<NodePort>,
    /// True if visitors may come through substitutes of `ports`.
    pub is_standby: bool,
    pub transport: Transport,
    pub intake: Intake,
    pub spool: Spool,
    pub passwords: Checker,
    pub counters: Counters,
    /// Connections to endpoints: one for each running request, of which a client of HTTP/2 has many.
    pub room: Room,
    /// The connections of all doors.
    pub clients: Room,
    pub heads: WaitingHeads,
    pub observer: Arc<Observer>,
}

/// A request on its way.
pub struct Call {
    pub asked: Asked,
    /// The peer of the connection, which only network policies judge.
    pub from: SocketAddr,
    pub visitor: Visitor,
    pub head: Parts,
    pub upload: Upload,
    pub record: Record,
    /// The client's side of an upgrade, and the protocols that it offers.
    upgrade: Option<(Upgrade, HeaderValue)>,
}

/// A rule's decision about a call.
pub struct Order<'a> {
    pub backend: &'a Backend,
    /// The namespace that has chosen or granted the backend. Only its own policies take the proxy for a controller.
    pub publisher: Option<&'a Arc<str>>,
    pub way: &'a Way,
    pub timeouts: Timeouts,
    /// Time until the end of the response. A WebSocket has none.
    pub deadline: Option<Duration>,
    /// The request ends when one of them loses its grant.
    pub needs: Vec<Need>,
    /// Chooses the first endpoint to try. Without it, the endpoints take turns.
    pub key: Option<HashKey>,
    /// Held until the end of the response or the tunnel.
    pub running: Option<Running>,
    /// Learns of the endpoints and their errors. `None` for a request of the proxy's own, such as a mirror's.
    pub record: Option<Record>,
    /// True to receive the whole upload first. `None` leaves that to the node's setting.
    pub buffers: Option<bool>,
}

impl<'a> Order<'a> {
    /// For a Gateway's route, which reaches a Service only with the consent of its namespace.
    pub fn granted(backend: &'a Backend, way: &'a Way) -> Self {
        Self::new(backend.namespace.as_ref(), backend, way, Timeouts::USUAL)
    }

    pub fn new(
        publisher: Option<&'a Arc<str>>,
        backend: &'a Backend,
        way: &'a Way,
        timeouts: Timeouts,
    ) -> Self {
        Self {
            backend,
            publisher,
            way,
            timeouts,
            deadline: None,
            needs: Vec::new(),
            key: None,
            running: None,
            record: None,
            buffers: None,
        }
    }
}

impl Call {
    /// Replaces the client's claims in the headers. A rule's own changes come after this.
    pub fn prepare(&mut self) {
        let Parts { headers, extensions, .. } = &mut self.head;
        self.upgrade = extensions.remove::<Upgrade>().zip(allowed_upgrade(headers));
        rewrite(headers, &self.asked.host, &self.visitor);
    }

    pub fn set_target(&mut self, target: String) -> Result<(), Refusal> {
        let uri = &mut self.head.uri;
        let sent = uri.path_and_query().filter(|_| uri.authority().is_none());
        // Most targets pass as they came, and need no second parsing.
        if sent.is_none_or(|sent| sent.as_str() != target) {
            *uri = PathAndQuery::try_from(target).map_err(|_| BAD_REQUEST)?.into();
        }
        Ok(())
    }
}

impl Forwarder {
    pub fn new(table: watch::Receiver<Table>, gate: Gate, ports: Vec<NodePort>) -> Self {
        let transport = Transport::new(endpoint_socket, Ledger::for_process());
        let passwords = Checker::default();
        let (grants, room) =
            (watch::channel(Grants::default()).1, Room::new(Purpose::Services, 1, usize::MAX));
        Self {
            table,
            grants,
            gate,
            origins: None,
            ports,
            is_standby: false,
            transport,
            intake: Intake::default(),
            spool: Spool::new(std::env::temp_dir()),
            passwords,
            counters: Counters::default(),
            room,
            clients: super::doors::limits().room(),
            heads: WaitingHeads::default(),
            observer: Arc::default(),
        }
    }

    pub async fn answer(
        self: Arc<Self>,
        request: Request<Incoming>,
        visit: Arc<Visit>,
    ) -> Response {
        let record = Record::for_request(&self.observer, &visit, &request);
        let answer = self.route(request, &visit, &record).await.unwrap_or_else(|refusal| {
            record.set_refusal(refusal);
            let mut answer = refusal.into_response();
            if refusal.0 == StatusCode::MISDIRECTED_REQUEST {
                // The next connection may fare better. HTTP/2 drops the header, and its clients know.
                answer.headers_mut().insert(CONNECTION, HeaderValue::from_static("close"));
            }
            answer
        });
        record.follow(answer)
    }

    async fn route(
        self: &Arc<Self>,
        request: Request<Incoming>,
        visit: &Visit,
        record: &Record,
    ) -> Result<Response, Refusal> {
        let mut asked = Asked::of(&request, visit.scheme())?;
        let (mut head, body) = request.into_parts();
        let _counted = self.heads.admit(&head)?;
        let upload = Upload::new(admit_request(&head, body).await?, &head.headers);
        let from = visit.origin(self.origins.as_ref()).await.ok_or(DENIED)?;
        let visitor = self.visitor(visit, from, &mut asked, &mut head.headers);
        record.set_visitor(&visitor);
        if visitor.scheme != visit.scheme() {
            record.set_scheme(visitor.scheme);
        }
        let found = {
            let table = self.table.borrow();
            // Before any rule, whose redirect or password would keep the authority out.
            if let Some(response) = table.challenges.response(&asked) {
                return Ok(response.into_response());
            }
            table.find(visit, &asked, &head)?
        };
        let call =
            &mut Call { asked, from, visitor, head, upload, record: record.clone(), upgrade: None };
        match found {
            Found::Root(url) => redirect(StatusCode::FOUND, &url),
            Found::Ingress(rule) => ingress::serve::serve(self, &rule, visit, call).await,
            Found::Gateway(hit) => gateway::serve::serve(self, &hit, &visit.door, call).await,
            Found::Traefik(backend) => {
                Box::pin(super::passage::serve(self, &backend, visit, call)).await
            }
        }
    }

    /// The room for connections to endpoints, within the share of the namespace that has published the route.
    pub fn room_of(&self, publisher: Option<&Arc<str>>) -> Room {
        publisher.map_or_else(|| self.room.clone(), |name| self.room.for_tenant(name.clone()))
    }

    /// From here on, the client's connection counts for the order's namespace too.
    pub async fn slot(&self, order: &Order<'_>) -> Result<Slot, Refusal> {
        if let Some(namespace) = order.publisher {
            charge_to_tenant(namespace);
        }
        let room = self.room_of(order.publisher);
        match room.try_take() {
            Some(slot) => Ok(slot),
            None => {
                Box::pin(tokio::time::timeout(ROOM_TIMEOUT, room.take())).await.map_err(|_| NO_ROOM)
            }
        }
    }

    pub async fn forward(
        &self,
        call: &mut Call,
        mut order: Order<'_>,
    ) -> Result<Response, Refusal> {
        call.record.set_backend(order.backend);
        order.record = Some(call.record.clone());
        if call.upload.is_too_large() {
            return Err(TOO_LARGE);
        }
        // The streams of gRPC go both ways at once, so a backend of HTTP/2 gets each piece as it comes.
        if !order.way.scheme.is_http2() && !call.upload.is_end_stream() {
            if order.buffers.unwrap_or(self.intake.buffers_uploads) {
                let namespace = order.publisher.cloned();
                let sender = Sender { client: call.visitor.address, namespace };
                self.spool
                    .buffer(
                        sender,
                        &mut call.upload,
                        &mut call.head.headers,
                        &self.room_of(order.publisher),
                    )
                    .await?;
            } else if !call.head.headers.contains_key(CONTENT_LENGTH) {
                // hyper would drop such a body from a GET.
                call.head.headers.insert(TRANSFER_ENCODING, HeaderValue::from_static("chunked"));
            }
        }
        let (upgrade, protocols) =
            call.upgrade.take().filter(|_| !order.way.scheme.is_http2()).unzip();
        if let Some(protocols) = protocols {
            call.head.headers.insert(CONNECTION, HeaderValue::from_static("upgrade"));
            call.head.headers.insert(UPGRADE, protocols);
        }
        let (slot, mut withdrawal) =
            (self.slot(&order).await?, withdrawal(&self.grants, std::mem::take(&mut order.needs)));
        let mut deadline = order.deadline.map(|time| -> Cutoff {
            let late = tokio::time::sleep(time);
            Box::pin(async { (late.await, TIMED_OUT).1 })
        });
        let (mut answer, connection) = tokio::select! {
            biased;
            Some(refusal) = OptionFuture::from(withdrawal.as_mut()) => return Err(refusal),
            answer = self.exchange(&call.head, &call.upload, call.from, &order) => answer?,
            Some(refusal) = OptionFuture::from(deadline.as_mut()) => return Err(refusal),
        };
        *answer.version_mut() = Version::HTTP_11;
        if order.key.is_some() {
            answer.extensions_mut().insert(AnsweredBy(connection.server));
        }
        if answer.status() == StatusCode::SWITCHING_PROTOCOLS {
            let ends = (upgrade.ok_or(FAILED)?, hyper::upgrade::on(&mut answer));
            tokio::spawn(
                self.gate
                    .clone()
                    .while_allowed(connection, tunnel(ends, withdrawal, slot, order.running)),
            );
            return Ok(answer.map(Body::new));
        }
        if !has_plain_framing(answer.headers()) {
            return Err(BAD_FRAMING);
        }
        remove_hop_by_hop(answer.headers_mut());
        let body = answer.body_mut();
        body.slot = Some(slot);
        body.cutoff = match (withdrawal, deadline) {
            (Some(one), Some(other)) => {
                Some(Box::pin(async { futures::future::select(one, other).await.factor_first().0 }))
            }
            (one, other) => one.or(other),
        };
        if let Some(running) = order.running {
            // The closure lives as long as the body, and `map_err` keeps its length known.
            let hold = move |error: tower::BoxError| {
                let _held = &running;
                error
            };
            return Ok(answer.map(|body| Body::new(body.map_err(hold))));
        }
        Ok(answer.map(Body::new))
    }

    /// Tries one endpoint after another while none is reached. A request that may have arrived is sent
    /// once more only if that is harmless: an idle connection can end just when it is used.
    pub async fn exchange(
        &self,
        head: &Parts,
        upload: &Upload,
        from: SocketAddr,
        order: &Order<'_>,
    ) -> Result<(http::Response<Download>, Connection), Refusal> {
        let endpoints = candidates(order.backend, order.key).await?;
        let (mut attempts, mut made, mut may_repeat) =
            (endpoints.len(), 0, head.method.is_idempotent());
        while made < attempts {
            let endpoint = endpoints[made % endpoints.len()];
            made += 1;
            if let Some(record) = &order.record {
                record.set_endpoint(endpoint);
            }
            let connection = Connection::through_edge(from, endpoint, order.publisher);
            if !self.gate.allows(&connection) {
                return Err(DENIED);
            }
            let mark = self.gate.mark(&connection);
            let peer =
                Peer { way: order.way, endpoint, mark, connect_timeout: order.timeouts.connect };
            let outcome = tokio::select! {
                biased;
                outcome = self.transport.send(peer, head, upload) => outcome,
                () = upload.stalled(order.timeouts) => return Err(TIMED_OUT),
            };
            if let (Err(failure), Some(record)) = (&outcome, &order.record) {
                record.set_error(failure.cause());
            }
            match outcome {
                Ok(answer) => return Ok((answer, connection)),
                Err(_) if upload.is_too_large() => return Err(TOO_LARGE),
                Err(_) if upload.is_broken() => return Err(BAD_BODY),
                Err(_) if upload.is_begun() => break,
                Err(Failure::Unreached(_)) => {}
                Err(Failure::Broken(_)) if may_repeat => {
                    (may_repeat, attempts) = (false, attempts + 1)
                }
                Err(Failure::Broken(_)) => break,
            }
        }
        Err(FAILED)
    }
}

/// At least one.
pub async fn candidates(
    backend: &Backend,
    key: Option<HashKey>,
) -> Result<Vec<SocketAddr>, Refusal> {
    match backend.candidates(key).await {
        Ok(endpoints) if endpoints.is_empty() => Err(NO_ENDPOINT),
        Ok(endpoints) => Ok(endpoints),
        Err(Unusable::Unresolved) => Err(UNRESOLVED),
        Err(Unusable::Forbidden) => Err(NOT_OUTSIDE),
    }
}

async fn tunnel(
    (mut upgrade, backend): (Upgrade, OnUpgrade),
    withdrawal: Option<Cutoff>,
    _slot: Slot,
    _running: Option<Running>,
) -> hyper::Result<()> {
    let mut client = relay::Buffered::new(upgrade.stream().await?);
    let mut backend = relay::Buffered::new(TokioIo::new(backend.await?));
    tokio::select! {
        _ = relay::relay(&mut client, &mut backend) => {}
        () = upgrade.ended() => {}
        Some(_) = OptionFuture::from(withdrawal) => {}
    }
    Ok(())
}

/// A socket in the pods' network, which without root is not the process's.
pub(super) fn endpoint_socket(endpoint: SocketAddr, mark: Option<Mark>) -> io::Result<TcpSocket> {
    let new = if endpoint.is_ipv4() { TcpSocket::new_v4 } else { TcpSocket::new_v6 };
    let socket = network::node_netns::open(new)?;
    if let Some(mark) = mark {
        setsockopt(&socket, sockopt::Mark, &mark)?;
    }
    Ok(socket)
}
