//! The gRPC service on the peer port: takes calls off the wire and hands them to [`PeerHandler`].

use std::pin::Pin;
use std::sync::Arc;

use axum::Router;
use futures::{Stream, StreamExt};
use store_proto::peer as pb;
use store_proto::peer::peer_server::{self, Peer};
use tonic::service::Routes;
use tonic::{Extensions, Request, Response, Status, Streaming};

use super::grpc::MAX_MESSAGE_BYTES;
use super::handler::PeerHandler;
use super::identity::CallerIdentity;
use super::versions;
use crate::Embedded;

struct PeerService(PeerHandler);

/// The peer protocol of `store` as routes.
pub(crate) fn router(store: Arc<Embedded>) -> Router {
    let server = peer_server::server(PeerService(PeerHandler::new(&store)))
        .max_decoding_message_size(MAX_MESSAGE_BYTES)
        .max_encoding_message_size(MAX_MESSAGE_BYTES);
    Routes::default().into_axum_router().route_service(&server.route(), server)
}

#[tonic::async_trait]
impl Peer for PeerService {
    type AppendStream =
        Pin<Box<dyn Stream<Item = Result<pb::AppendResponse, Status>> + Send + 'static>>;

    async fn append(
        &self,
        request: Request<Streaming<pb::AppendRequest>>,
    ) -> Result<Response<Self::AppendStream>, Status> {
        let agreed = versions::agree(request.metadata())?;
        let caller = CallerIdentity::take(request.metadata())?;
        let responses = self.0.append(caller, request.into_inner().boxed())?;
        Ok(Response::from_parts(agreed, responses, Extensions::new()))
    }

    async fn snapshot(
        &self,
        request: Request<Streaming<pb::SnapshotPiece>>,
    ) -> Result<Response<pb::SnapshotAnswer>, Status> {
        let agreed = versions::agree(request.metadata())?;
        let caller = CallerIdentity::take(request.metadata())?;
        let answer = self.0.snapshot(caller, request.into_inner().boxed()).await?;
        Ok(Response::from_parts(agreed, answer, Extensions::new()))
    }

    async fn ask(&self, request: Request<pb::Question>) -> Result<Response<pb::Answer>, Status> {
        let agreed = versions::agree(request.metadata())?;
        let caller = CallerIdentity::take(request.metadata())?;
        let answer = self.0.ask(caller, request.into_inner()).await?;
        Ok(Response::from_parts(agreed, answer, Extensions::new()))
    }
}
