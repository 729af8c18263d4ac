//! `device-plugins/kubelet.sock`, at which device plug-ins register.

use std::fs::{self, DirBuilder, File};
use std::io;
use std::os::fd::AsRawFd;
use std::os::unix::fs::{DirBuilderExt, FileTypeExt};
use std::path::{Path, PathBuf};

use axum::Router;
use axum::body::Body;
use axum::routing::post;
use bytes::Bytes;
use futures::StreamExt;
use http::{HeaderMap, HeaderValue, Response};
use http_body_util::{BodyExt, Full};
use http_server::{Limits, Listener, Security};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use prost::Message;
use tokio::net::UnixListener;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

use super::inventory;
use super::messages::Register;
use crate::checkpoint::entries;
use crate::grpc::{Client, Code, frame};
use crate::pod::shared::Shared;

const SOCKET: &str = "kubelet.sock";
/// Plug-ins at a time; as many again may wait.
const MAX_PLUGINS: usize = 256;

/// Returns only if the socket cannot be made.
pub async fn run(shared: &Shared) {
    let directory = &shared.layout.device_plugins();
    let listener = match listen(directory) {
        Ok(listener) => Listener::Unix(listener),
        Err(error) => {
            return tracing::warn!(path = %directory.display(), %error, "device plug-ins cannot register");
        }
    };
    let (_socket, stop) = (RemoveOnDrop(directory.join(SOCKET)), CancellationToken::new());
    let _stop = stop.clone().drop_guard();
    let (sender, registrations) = mpsc::channel(MAX_PLUGINS);
    let register = move |body: Bytes| std::future::ready(respond(accept(body, &sender)));
    let router: Router = Router::new().route("/v1beta1.Registration/Register", post(register));
    let follow = |plugin: Register| async move {
        let client = Client::new(directory.join(&plugin.endpoint));
        if let Err(error) = inventory::follow(shared, &plugin.resource, client).await {
            tracing::warn!(resource = plugin.resource, error, "device plug-in lost");
        }
    };
    // Ends with `_stop`.
    tokio::spawn(http_server::serve(
        listener,
        Security::Plain,
        Limits::DEFAULT,
        move |_| router.clone(),
        stop,
    ));
    ReceiverStream::new(registrations).for_each_concurrent(MAX_PLUGINS, follow).await;
}

struct RemoveOnDrop(PathBuf);

impl Drop for RemoveOnDrop {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.0);
    }
}

fn listen(directory: &Path) -> io::Result<UnixListener> {
    directory.parent().map_or(Ok(()), fs::create_dir_all)?;
    DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
    // Plug-ins register again when they see their sockets go.
    for path in entries(directory) {
        if path.symlink_metadata().is_ok_and(|file| file.file_type().is_socket()) {
            fs::remove_file(path)?;
        }
    }
    // The directory's own path may be too long for an address.
    let open = File::open(directory)?;
    UnixListener::bind(format!("/proc/self/fd/{}/{SOCKET}", open.as_raw_fd()))
}

fn accept(body: Bytes, registrations: &mpsc::Sender<Register>) -> Result<(), String> {
    let message = frame::decode(&mut body.into()).map_err(|error| error.message)?;
    let plugin =
        Register::decode(message.unwrap_or_default()).map_err(|error| error.to_string())?;
    inventory::check(&plugin.resource, std::slice::from_ref(&plugin.version))?;
    if plugin.endpoint.is_empty() || plugin.endpoint.contains('/') {
        return Err(format!(
            "endpoint {:?} is not the name of a socket beside {SOCKET}",
            plugin.endpoint
        ));
    }
    registrations
        .try_send(plugin)
        .map_err(|_| format!("the node has {MAX_PLUGINS} device plug-ins"))
}

fn respond(result: Result<(), String>) -> Response<Body> {
    let mut trailers = HeaderMap::new();
    let (code, message) = match result {
        Ok(()) => (0, frame::encode(&[])),
        Err(error) => {
            let text = utf8_percent_encode(&error, NON_ALPHANUMERIC).to_string();
            trailers.insert("grpc-message", text.parse().expect("it is percent-encoded"));
            (Code::InvalidArgument as u16, Bytes::new())
        }
    };
    trailers.insert("grpc-status", code.into());
    let body = Full::new(message).with_trailers(std::future::ready(Some(Ok(trailers))));
    let mut response = Response::new(Body::new(body));
    response.headers_mut().insert("content-type", HeaderValue::from_static("application/grpc"));
    response
}
