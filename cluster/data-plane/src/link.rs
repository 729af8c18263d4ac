//! A data plane's way to the node's process, whichever that is by now.

use std::io;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::http::header::CONTENT_TYPE;
use axum::http::{HeaderValue, Request, Response};
use futures::{AsyncBufReadExt, StreamExt};
use http_body_util::BodyExt;
use hyper::body::Incoming;
use kube::client::Body;
use objects::Identity;
use proxy::policy::Gate;
use run_process::host::socket;
use tokio::net::UnixStream;
use tokio::sync::watch;
use tokio::time::{Instant, sleep, timeout};
use tower::BoxError;

use super::messages::{ORIGIN, POLICIES, USER_HEADER, User};

/// Time between attempts to reach the node's process.
pub const PAUSE: Duration = Duration::from_millis(200);
/// Time for the node's process to tell a client's origin, which may include its start. After it the client gets 403.
const ORIGIN_TIMEOUT: Duration = Duration::from_secs(60);

/// The way from a data plane to the node's process.
#[derive(Clone)]
pub struct Link {
    socket: Arc<Path>,
    /// Its lock tells whether that process runs.
    data_dir: Arc<Path>,
}

impl Link {
    pub fn new(runtime_dir: &Path) -> Self {
        Self {
            socket: local::data_plane::node_socket(runtime_dir).into(),
            data_dir: base::file::parent(runtime_dir).into(),
        }
    }

    /// Its requests wait for the node's process, so that a cache has no back-off to sit out when that returns.
    pub fn client(&self, user: User) -> kube::Client {
        let link = self.clone();
        let service = tower::service_fn(move |mut request: Request<Body>| {
            request.headers_mut().insert(USER_HEADER, HeaderValue::from_static(user.name()));
            let link = link.clone();
            async move { exchange(link.connect().await, request).await }
        });
        client::in_process(service, Identity::new(user.name(), &[]))
    }

    async fn connect(&self) -> UnixStream {
        loop {
            match socket::connect(&self.socket).await {
                Ok(stream) => return stream,
                Err(_) => sleep(PAUSE).await,
            }
        }
    }

    /// Never returns. The gate keeps its last rules while the node's process is gone.
    pub async fn follow(&self, gate: &Gate, alone_since: &watch::Sender<Option<Instant>>) {
        let client = self.client(User::Node);
        loop {
            let request = Request::get(POLICIES).body(Vec::new()).expect("a constant path");
            if let Ok(stream) = client.request_stream(request).await {
                alone_since.send_replace(None);
                let mut lines = stream.lines().boxed();
                while let Some(Ok(line)) = lines.next().await {
                    if let Err(error) = gate.import(&line) {
                        tracing::warn!(%error, "Ingresses keep their former network policies");
                    }
                }
                alone_since.send_replace(Some(Instant::now()));
            }
            sleep(PAUSE).await;
        }
    }

    /// Waits for the node's process. The message is lost if that ends meanwhile.
    pub async fn post(&self, path: &str, message: &impl serde::Serialize) -> Result<(), BoxError> {
        let request = Request::post(path).header(CONTENT_TYPE, "application/json");
        let request = request.body(Body::from(serde_json::to_vec(message)?))?;
        exchange(self.connect().await, request).await.map(drop)
    }

    /// Without root, the node's process relays the connections of pods, which so come from this host. `None` if it
    /// runs and does not tell whose one is.
    pub async fn origin(self, client: SocketAddr) -> Option<SocketAddr> {
        let is_foreign = |error: io::Error| error.kind() == io::ErrorKind::AddrNotAvailable;
        if client.ip().is_loopback() || UdpSocket::bind((client.ip(), 0)).is_err_and(is_foreign) {
            return Some(client);
        }
        let asking = async {
            loop {
                match socket::connect(&self.socket).await {
                    Ok(stream) => {
                        if let Some(address) = ask_origin(stream, client).await {
                            return SocketAddr::new(address, client.port());
                        }
                    }
                    // A process that starts relays connections before it has the socket.
                    Err(error) => {
                        if socket::is_gone(&error)
                            && local::data_dir::holder(&self.data_dir).is_none()
                        {
                            return client;
                        }
                    }
                }
                sleep(PAUSE).await;
            }
        };
        timeout(ORIGIN_TIMEOUT, asking).await.ok()
    }
}

async fn ask_origin(stream: UnixStream, client: SocketAddr) -> Option<IpAddr> {
    let request = Request::get(format!("{ORIGIN}{client}")).body(Body::empty()).ok()?;
    let answer = exchange(stream, request).await.ok()?.into_body().collect().await.ok()?;
    str::from_utf8(&answer.to_bytes()).ok()?.parse().ok()
}

/// The connection ends with the response.
async fn exchange(
    stream: UnixStream,
    request: Request<Body>,
) -> Result<Response<Incoming>, BoxError> {
    Ok(http_client::Stream::new(stream).send_once(request.map(http_client::Body::new)).await?)
}
