//! The calling side of every service. As in the server, unary methods pass through tonic as bytes.

use std::pin::Pin;

use bytes::Bytes;
use prost::Message;
use tonic::client::{Grpc, GrpcService};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::codegen::{Body, StdError};
use tonic::{Request, Response, Status};

use crate::codec::{Raw, decode};

/// The connection of a client, such as tonic's channel.
pub trait Transport:
    GrpcService<
        tonic::body::Body,
        Future: Send,
        ResponseBody: Body<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static,
    > + Send
{
}

impl<T> Transport for T
where
    T: GrpcService<tonic::body::Body, Future: Send> + Send,
    T::ResponseBody: Body<Data = Bytes, Error: Into<StdError> + Send> + Send + 'static,
{
}

type Calling<'a> = Pin<Box<dyn Future<Output = Result<Response<Bytes>, Status>> + Send + 'a>>;

/// Waits until the connection takes a call.
pub(crate) async fn ready(grpc: &mut Grpc<impl Transport>) -> Result<(), Status> {
    let ready = grpc.ready().await;
    ready.map_err(|error| Status::unknown(format!("Service was not ready: {}", error.into())))
}

pub(crate) fn raw_unary<'a>(
    grpc: &'a mut Grpc<impl Transport>,
    path: &'static str,
    request: Request<Vec<u8>>,
) -> Calling<'a> {
    Box::pin(async move {
        ready(grpc).await?;
        grpc.unary(request, PathAndQuery::from_static(path), Raw).await
    })
}

pub(crate) fn encode_request(request: Request<impl Message>) -> Request<Vec<u8>> {
    request.map(|message| message.encode_to_vec())
}

pub(crate) fn decode_response<A: Message + Default>(
    response: Response<Bytes>,
) -> Result<Response<A>, Status> {
    let (metadata, message, extensions) = response.into_parts();
    Ok(Response::from_parts(metadata, decode(message)?, extensions))
}
