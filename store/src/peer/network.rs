//! The transport between members. It is injected, so that tests and the simulation need no sockets.

use std::sync::Arc;

use async_trait::async_trait;
use futures::stream::BoxStream;
use store_proto::peer as pb;
use tonic::Status;

use super::identity::CallerIdentity;

/// Answers to a stream of appends, one for each, in order.
pub type Responses = BoxStream<'static, Result<pb::AppendResponse, Status>>;

/// A network of members.
pub trait Network: Send + Sync + 'static {
    /// The member at `urls`. Connects when it is first called, and again whenever it must; all
    /// addresses are tried in turn.
    fn peer(&self, urls: &[String]) -> Arc<dyn Peer>;
}

/// One member, as others reach it.
///
/// A failed call returns [`tonic::Code::Unavailable`] if the member may not have been reached,
/// otherwise the member's own error.
#[async_trait]
pub trait Peer: Send + Sync + 'static {
    async fn append(
        &self,
        caller: CallerIdentity,
        requests: BoxStream<'static, pb::AppendRequest>,
    ) -> Result<Responses, Status>;

    async fn snapshot(
        &self,
        caller: CallerIdentity,
        pieces: BoxStream<'static, pb::SnapshotPiece>,
    ) -> Result<pb::SnapshotAnswer, Status>;

    async fn ask(
        &self,
        caller: CallerIdentity,
        question: pb::Question,
    ) -> Result<pb::Answer, Status>;

    /// The same member over a connection for long transfers, if the network has one.
    fn bulk(&self) -> Option<Arc<dyn Peer>> {
        None
    }

    /// Makes later transfers use a new connection, because the present one may be dead.
    fn replace_bulk(&self) {}

    /// True if etcd answers at these URLs. `false` if this is unknown.
    async fn is_etcd(&self) -> bool {
        false
    }

    /// True if the member's host is reachable and refuses connections. `false` if this is unknown.
    async fn refuses(&self) -> bool {
        false
    }
}
