//! HTTP listener for the CA server and the OCSP responder.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use axum::extract::ConnectInfo;
use certs::{LiveServer, ServerFiles};
use http::Request;
use http_server::{Client, Limits, Security};
use hyper::body::Incoming;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt;

use crate::failure::Usage;
use crate::flag::{Flags, catalog};
use crate::log;

const LIMITS: Limits = Limits {
    // Each uses some tens of kilobytes.
    connections: 1024,
    head_timeout: Duration::from_secs(15),
    max_streams: 64,
    ..Limits::DEFAULT
};

/// Common name of the client's verified certificate, if any.
#[derive(Clone, Debug)]
pub struct ClientName(pub Option<String>);

/// Serves until `stop`; then accepts no more connections and lets requests in progress finish.
pub async fn serve(
    listener: TcpListener,
    tls: Option<Arc<ServerFiles>>,
    router: Router,
    stop: CancellationToken,
) {
    let security = tls.map_or(Security::Plain, |tls| LiveServer::new(tls, None).into());
    let service = move |client: &Client| {
        let name = ClientName(client.certificate().and_then(certs::common_name));
        let address = client.address.map(ConnectInfo);
        router.clone().map_request(move |mut request: Request<Incoming>| {
            request.extensions_mut().insert(name.clone());
            if let Some(address) = address {
                request.extensions_mut().insert(address);
            }
            request
        })
    };
    http_server::serve(listener, security, LIMITS, service, stop).await;
}

/// Waits for SIGTERM or SIGINT.
async fn until_signal() -> std::io::Result<()> {
    use tokio::signal::unix::{SignalKind, signal};
    let mut terminate = signal(SignalKind::terminate())?;
    let mut interrupt = signal(SignalKind::interrupt())?;
    tokio::select! {
        _ = terminate.recv() => {}
        _ = interrupt.recv() => {}
    }
    Ok(())
}

/// Listens on `-address` and `-port`, and logs the address after `prefix`.
pub async fn bind(flags: &Flags, prefix: &str) -> anyhow::Result<TcpListener> {
    let host = flags.text(catalog::ADDRESS).unwrap_or("127.0.0.1");
    let port = flags.number(catalog::PORT).unwrap_or_default();
    let port = u16::try_from(port)
        .map_err(|_| Usage::error(format!("-port {port}: a port is 0 to 65535")))?;
    let host = host.trim_start_matches('[').trim_end_matches(']');
    let listener = TcpListener::bind((host, port))
        .await
        .with_context(|| format!("cannot listen on -address {host}, -port {port}"))?;
    log::info!("Now listening {prefix}{}", listener.local_addr().context("cannot listen")?);
    Ok(listener)
}

/// Runs `serving`, and cancels `stop` at the first SIGTERM or SIGINT.
pub async fn until_signalled(
    serving: impl Future<Output = ()>,
    stop: CancellationToken,
) -> std::io::Result<()> {
    tokio::pin!(serving);
    tokio::select! {
        () = &mut serving => return Ok(()),
        signalled = until_signal() => signalled?,
    }
    log::info!("stopping after the requests in progress");
    stop.cancel();
    serving.await;
    Ok(())
}
