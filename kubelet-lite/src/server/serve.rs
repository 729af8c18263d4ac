//! The kubelet's listener.

use std::time::Duration;

use certs::LiveServer;
use http_server::{Client, Limits};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use super::{Nodes, access, router};

const LIMITS: Limits = Limits {
    // The apiserver is the main client, with a connection per log reader.
    connections: 1024,
    head_timeout: Duration::from_secs(10),
    // Logs that are followed have no end to wait for.
    drain_timeout: Duration::ZERO,
    ..Limits::DEFAULT
};

pub struct KubeletServer;

impl KubeletServer {
    /// Serves until cancelled, then closes open streams. `tls` has to require and verify a client
    /// certificate; only administrators and the apiserver are authorized. Connections of a revoked
    /// client are closed at once.
    pub async fn serve(
        listener: TcpListener,
        tls: impl Into<LiveServer>,
        nodes: Nodes,
        cancel: CancellationToken,
    ) {
        let service = router(nodes);
        let service = move |client: &Client| {
            let caller = client.certificate().and_then(access::identity_of);
            match caller.as_ref().filter(|caller| access::is_authorized(caller)) {
                Some(_) => service.clone(),
                None => access::forbidden(caller.as_ref()),
            }
        };
        http_server::serve(listener, tls.into(), LIMITS, service, cancel).await;
    }
}
