//! Peer connections over sockets: gRPC on HTTP/2, with TLS if configured.
//!
//! There are two connections to each member, so that no heartbeat or vote waits behind entries or a
//! snapshot. They are opened when first needed, and reopened after a failure. Rejected: tonic's own
//! TLS, which never reloads certificates.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use arc_swap::ArcSwap;
use async_trait::async_trait;
use base::task::{BoxFuture, handoff};
use futures::stream::BoxStream;
use futures::{Stream, StreamExt};
use store_client::{CONNECT_TIMEOUT, Connector, refuses};
use store_proto::peer as pb;
use store_proto::peer::peer_client::PeerClient;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Status};

use super::identity::CallerIdentity;
use super::network::{Network, Peer, Responses};
use super::versions;
use crate::config::ClientTls;

/// Largest message: appends of one entry of the largest request, and forwarded batches.
pub(super) const MAX_MESSAGE_BYTES: usize = 64 << 20;
/// HTTP/2 flow-control window of a stream: a few appends of 1 MiB.
const STREAM_WINDOW: u32 = 4 << 20;
const CONNECTION_WINDOW: u32 = 16 << 20;

/// Least timeout of a ping that may wait behind entries or a snapshot. TCP notices a lost host sooner.
const BULK_PING_TIMEOUT: Duration = Duration::from_secs(30);

/// The network of members that are reached over sockets.
#[derive(Clone)]
pub(crate) struct Sockets {
    /// `None` for clusters without TLS.
    pub tls: Option<ClientTls>,
    /// Interval and timeout of HTTP/2 keep-alive pings on idle connections.
    pub keep_alive: Duration,
}

impl Network for Sockets {
    fn peer(&self, urls: &[String]) -> Arc<dyn Peer> {
        // Its clones share the URL that answered last.
        let connector = Connector::new(urls, self.tls.clone());
        let calls = self.client(connector.clone(), self.keep_alive);
        let bulk = Arc::new(ArcSwap::from_pointee(self.bulk(&connector)));
        Arc::new(Remote { sockets: self.clone(), urls: urls.into(), connector, calls, bulk })
    }
}

impl Sockets {
    fn bulk(&self, connector: &Connector) -> Bulk {
        let client = self.client(
            connector.clone().with_stall_timeout(2 * self.keep_alive),
            self.keep_alive.max(BULK_PING_TIMEOUT),
        );
        Bulk { client, kept_until: Instant::now() + connector.timeout() }
    }

    fn client(&self, connector: Connector, ping_timeout: Duration) -> PeerClient<Channel> {
        PeerClient::new(self.channel(connector, ping_timeout))
            .max_decoding_message_size(MAX_MESSAGE_BYTES)
            .max_encoding_message_size(MAX_MESSAGE_BYTES)
    }

    fn channel(&self, connector: Connector, ping_timeout: Duration) -> Channel {
        // A placeholder: the connector knows the addresses.
        let endpoint = Endpoint::from_static("http://peer")
            .executor(HandoffExecutor)
            .connect_timeout(connector.timeout())
            .http2_keep_alive_interval(self.keep_alive)
            .keep_alive_timeout(ping_timeout)
            .keep_alive_while_idle(true)
            .initial_stream_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW);
        connector.into_channel(&endpoint)
    }
}

/// Starts the tasks of a connection so that they can run on the thread of the task that sends.
struct HandoffExecutor;

impl hyper::rt::Executor<BoxFuture<'static, ()>> for HandoffExecutor {
    fn execute(&self, work: BoxFuture<'static, ()>) {
        base::task::spawn(handoff::run(work));
    }
}

/// A remote member, with its two connections.
#[derive(Clone)]
struct Remote {
    sockets: Sockets,
    urls: Arc<[String]>,
    calls: PeerClient<Channel>,
    connector: Connector,
    bulk: Arc<ArcSwap<Bulk>>,
}

/// The connection for entries and snapshots.
struct Bulk {
    client: PeerClient<Channel>,
    /// A replacement before this time could end every dial before it succeeds.
    kept_until: Instant,
}

/// A named stream type: with a plain boxed stream the compiler cannot prove that the call's future
/// is [`Send`].
struct Outgoing<T>(BoxStream<'static, T>);

impl<T> Stream for Outgoing<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(context)
    }
}

fn with_identity<T>(caller: CallerIdentity, message: T) -> Request<T> {
    let mut request = Request::new(message);
    caller.put(request.metadata_mut());
    versions::offer(request.metadata_mut());
    request
}

#[async_trait]
impl Peer for Remote {
    async fn append(
        &self,
        caller: CallerIdentity,
        requests: BoxStream<'static, pb::AppendRequest>,
    ) -> Result<Responses, Status> {
        let mut client = self.calls.clone();
        let responses = client.append(with_identity(caller, Outgoing(requests))).await?;
        Ok(responses.into_inner().boxed())
    }

    async fn snapshot(
        &self,
        caller: CallerIdentity,
        pieces: BoxStream<'static, pb::SnapshotPiece>,
    ) -> Result<pb::SnapshotAnswer, Status> {
        let mut client = self.bulk.load().client.clone();
        Ok(client.snapshot(with_identity(caller, Outgoing(pieces))).await?.into_inner())
    }

    async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status> {
        let mut client = self.calls.clone();
        let caller = CallerIdentity { members: None, ..caller };
        Ok(client.ask(with_identity(caller, question)).await?.into_inner())
    }

    fn bulk(&self) -> Option<Arc<dyn Peer>> {
        Some(Arc::new(Self { calls: self.bulk.load().client.clone(), ..self.clone() }))
    }

    fn replace_bulk(&self) {
        if Instant::now() >= self.bulk.load().kept_until {
            self.bulk.store(Arc::new(self.sockets.bulk(&self.connector)));
        }
    }

    async fn is_etcd(&self) -> bool {
        // etcd's members probe each other here.
        let body = self.connector.clone().get("/raft/probing").await;
        body.is_ok_and(|body| body.starts_with(br#"{"OK":"#))
    }

    async fn refuses(&self) -> bool {
        for url in &*self.urls {
            let refusing = tokio::time::timeout(CONNECT_TIMEOUT, refuses(url));
            if !refusing.await.is_ok_and(|refusing| refusing.unwrap_or(false)) {
                return false;
            }
        }
        !self.urls.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_closed_port_counts_as_refusing() {
        let listener = std::net::TcpListener::bind("127.0.0.1:0").expect("a port is free");
        let port = listener.local_addr().expect("a bound listener has an address").port();
        let url = format!("https://127.0.0.1:{port}");
        let peer = |urls: &[&str]| {
            let urls: Vec<String> = urls.iter().map(|url| (*url).to_owned()).collect();
            Sockets { tls: None, keep_alive: CONNECT_TIMEOUT }.peer(&urls)
        };
        assert!(!peer(&[&url]).refuses().await, "it listens, whether it answers or not");
        drop(listener);
        assert!(peer(&[&url]).refuses().await);
        assert!(!peer(&[&url, "no-url"]).refuses().await, "the other address cannot be told");
        assert!(!peer(&[]).refuses().await);
    }
}
