//! The one instance of the HTTP server in this crate: handlers are boxed, so it is compiled once.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;

use http_server::budget::Room;
use http_server::{Client, Limits, Listener, Security};
use tokio_util::sync::CancellationToken;

pub type Request = http::Request<hyper::body::Incoming>;
pub type Response = axum::response::Response;
pub type Answer = Pin<Box<dyn Future<Output = Response> + Send>>;
/// Gets a request and the client's address.
pub type Handler = Arc<dyn Fn(Request, Option<SocketAddr>) -> Answer + Send + Sync>;

pub async fn serve(
    listener: impl Into<Listener>,
    security: Security,
    limits: Limits,
    handler: Handler,
    stop: CancellationToken,
) {
    serve_each(
        limits.room(),
        listener.into(),
        security,
        limits,
        Box::new(move |_| handler.clone()),
        stop,
    )
    .await;
}

/// Makes a handler for each connection.
pub async fn serve_each(
    room: Room,
    listener: Listener,
    security: Security,
    limits: Limits,
    handler: Box<dyn Fn(&Client) -> Handler + Send + Sync>,
    stop: CancellationToken,
) {
    let service = move |client: &Client| {
        let (handler, address) = (handler(client), client.address);
        tower::service_fn(move |request| {
            let answer = handler(request, address);
            async move { Ok::<_, Infallible>(answer.await) }
        })
    };
    http_server::serve_within(room, listener, security, limits, service, stop).await;
}
