//! The serving side of every service.
//!
//! Unary methods pass through tonic as bytes, so that its code is compiled once for all of them. The few streaming
//! methods keep their types, which saves a copy of each message.

use std::convert::Infallible;
use std::future::ready;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use prost::Message;
use tonic::body::Body;
use tonic::codegen::tokio_stream::Stream;
use tonic::codegen::{BoxFuture, Service, StdError, http};
use tonic::server::{Grpc, UnaryService};
use tonic::{Request, Response, Status, Streaming};

use crate::codec::{Codec, Raw, decode};

type Responding = BoxFuture<http::Response<Body>, Infallible>;

/// A method of the service trait that `T` implements, from the request `Q` to the response `A`.
type Method<T, Q, A> = for<'a> fn(&'a T, Request<Q>) -> Answering<'a, A>;

type Answering<'a, A> = Pin<Box<dyn Future<Output = Result<Response<A>, Status>> + Send + 'a>>;

/// One gRPC service as an HTTP service. The function `server` of each service's module creates it.
#[derive(Clone)]
pub struct Server {
    name: &'static str,
    dispatch: Arc<dyn Fn(Call) -> Responding + Send + Sync>,
    limits: Limits,
}

/// Greatest sizes of messages in bytes. `None` leaves tonic's default.
#[derive(Clone, Copy, Default)]
struct Limits {
    decoding: Option<usize>,
    encoding: Option<usize>,
}

impl Limits {
    fn grpc<C: tonic::codec::Codec>(self, codec: C) -> Grpc<C> {
        Grpc::new(codec).apply_max_message_size_config(self.decoding, self.encoding)
    }
}

impl Server {
    pub(crate) fn new(
        name: &'static str,
        dispatch: impl Fn(Call) -> Responding + Send + Sync + 'static,
    ) -> Self {
        Self { name, dispatch: Arc::new(dispatch), limits: Limits::default() }
    }

    /// The pattern that matches the service's methods in an axum router.
    pub fn route(&self) -> String {
        format!("/{}/{{*rest}}", self.name)
    }

    /// Limits the bytes of a request's message. The default is 4 MiB.
    #[must_use]
    pub fn max_decoding_message_size(mut self, limit: usize) -> Self {
        self.limits.decoding = Some(limit);
        self
    }

    /// Limits the bytes of a response's message. By default there is no limit.
    #[must_use]
    pub fn max_encoding_message_size(mut self, limit: usize) -> Self {
        self.limits.encoding = Some(limit);
        self
    }
}

impl<B> Service<http::Request<B>> for Server
where
    B: tonic::codegen::Body<Data = Bytes, Error: Into<StdError>> + Send + 'static,
{
    type Response = http::Response<Body>;
    type Error = Infallible;
    type Future = Responding;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: http::Request<B>) -> Responding {
        (self.dispatch)(Call { request: request.map(Body::new), limits: self.limits })
    }
}

/// A call whose messages have not been read yet.
pub(crate) struct Call {
    request: http::Request<Body>,
    limits: Limits,
}

impl Call {
    pub fn path(&self) -> &str {
        self.request.uri().path()
    }

    pub fn unimplemented(self) -> Responding {
        Box::pin(ready(Ok(Status::unimplemented("").into_http())))
    }

    pub fn unary<T, Q, A>(self, handler: Handler<T, Q, A>) -> Responding
    where
        T: Send + Sync + 'static,
        Q: Message + Default + 'static,
        A: Message + 'static,
    {
        self.raw_unary(RawHandler(Box::new(handler)))
    }

    fn raw_unary(self, handler: RawHandler) -> Responding {
        Box::pin(async move { Ok(self.limits.grpc(Raw).unary(handler, self.request).await) })
    }

    pub fn server_streaming<T, Q, A, S>(self, handler: Handler<T, Q, S>) -> Responding
    where
        T: Send + Sync + 'static,
        Q: Message + Default + 'static,
        A: Message + 'static,
        S: Stream<Item = Result<A, Status>> + Send + 'static,
    {
        let mut grpc = self.limits.grpc(Codec::<A, Q>::default());
        Box::pin(async move { Ok(grpc.server_streaming(handler, self.request).await) })
    }

    pub fn client_streaming<T, Q, A>(self, handler: Handler<T, Streaming<Q>, A>) -> Responding
    where
        T: Send + Sync + 'static,
        Q: Message + Default + 'static,
        A: Message + 'static,
    {
        let mut grpc = self.limits.grpc(Codec::<A, Q>::default());
        Box::pin(async move { Ok(grpc.client_streaming(handler, self.request).await) })
    }

    pub fn streaming<T, Q, A, S>(self, handler: Handler<T, Streaming<Q>, S>) -> Responding
    where
        T: Send + Sync + 'static,
        Q: Message + Default + 'static,
        A: Message + 'static,
        S: Stream<Item = Result<A, Status>> + Send + 'static,
    {
        let mut grpc = self.limits.grpc(Codec::<A, Q>::default());
        Box::pin(async move { Ok(grpc.streaming(handler, self.request).await) })
    }
}

/// A method, with the service on which it is called.
pub(crate) struct Handler<T, Q, A> {
    service: Arc<T>,
    method: Method<T, Q, A>,
}

impl<T, Q, A> Handler<T, Q, A> {
    pub fn new(service: &Arc<T>, method: Method<T, Q, A>) -> Self {
        Self { service: Arc::clone(service), method }
    }
}

impl<T, Q, A> Service<Request<Q>> for Handler<T, Q, A>
where
    T: Send + Sync + 'static,
    Q: Send + 'static,
    A: 'static,
{
    type Response = Response<A>;
    type Error = Status;
    type Future = Answering<'static, A>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Status>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, request: Request<Q>) -> Self::Future {
        let service = Arc::clone(&self.service);
        let method = self.method;
        Box::pin(async move { method(&service, request).await })
    }
}

/// A unary method between encoded messages.
trait RawMethod: Send {
    fn answer(&self, request: Request<Bytes>) -> Answering<'static, Vec<u8>>;
}

impl<T, Q, A> RawMethod for Handler<T, Q, A>
where
    T: Send + Sync + 'static,
    Q: Message + Default + 'static,
    A: Message + 'static,
{
    fn answer(&self, request: Request<Bytes>) -> Answering<'static, Vec<u8>> {
        let service = Arc::clone(&self.service);
        let method = self.method;
        Box::pin(async move {
            let (metadata, extensions, message) = request.into_parts();
            let request = Request::from_parts(metadata, extensions, decode(message)?);
            let response = method(&service, request).await?;
            Ok(response.map(|message| message.encode_to_vec()))
        })
    }
}

/// The one type as which tonic sees every unary method.
struct RawHandler(Box<dyn RawMethod>);

impl UnaryService<Bytes> for RawHandler {
    type Response = Vec<u8>;
    type Future = Answering<'static, Vec<u8>>;

    fn call(&mut self, request: Request<Bytes>) -> Self::Future {
        self.0.answer(request)
    }
}
