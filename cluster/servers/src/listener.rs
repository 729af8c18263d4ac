//! The API's port, which is open only while the server has a quorum.
//!
//! A server that is cut off would leave its watchers with old data for as long as the cut lasts. A closed
//! port sends every kind of client and load balancer to another server.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use apiserver::ApiServer;
use axum::Router;
use certs::LiveServer;
use run::up::cluster_store::ClusterStore;
use run_process::control::PREFIX;
use tokio::net::TcpListener;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::roster::catch_up;

/// Time without a leader that an election may take; also the interval of probes of an external etcd.
const GRACE: Duration = Duration::from_secs(3);
const REOPEN_PAUSE: Duration = Duration::from_millis(200);

pub struct Listener {
    pub address: SocketAddr,
    pub apiserver: Arc<ApiServer>,
    pub router: Router,
    pub tls: LiveServer,
    pub store: ClusterStore,
}

impl Listener {
    pub async fn run(self, first: TcpListener, stop: CancellationToken) {
        let router = self.apiserver.audited(self.router.clone(), recorded_path);
        let mut next = Some(first);
        while let Some(socket) = next {
            tokio::select! {
                () = self.apiserver.serve_router(socket, self.tls.clone(), router.clone(), stop.clone()) => return,
                () = self.cut_off() => tracing::error!("the store has no quorum here; the API's port is closed until it has"),
            }
            next = stop.run_until_cancelled(self.reopen()).await;
        }
    }

    async fn cut_off(&self) {
        match &self.store {
            ClusterStore::Member(store) => {
                let mut leadership = store.leadership();
                while leadership.wait_for(|now| now.leader.is_none()).await.is_ok()
                    && timeout(GRACE, leadership.wait_for(|now| now.leader.is_some())).await.is_ok()
                {
                }
            }
            ClusterStore::External(store) => {
                let mut failures = 0;
                while failures < 2 {
                    sleep(GRACE).await;
                    failures = if catch_up(&**store).await { 0 } else { failures + 1 };
                }
            }
        }
    }

    async fn reopen(&self) -> TcpListener {
        loop {
            while !catch_up(&*self.store.shared()).await {
                sleep(REOPEN_PAUSE).await;
            }
            match TcpListener::bind(self.address).await {
                Ok(socket) => {
                    tracing::info!("the store has a quorum; serving the API again");
                    return socket;
                }
                Err(error) => tracing::error!(%error, "cannot listen on {} again", self.address),
            }
            sleep(GRACE).await;
        }
    }
}

/// The part of a path of the server's own routes that the audit records. Only a server's name may follow the
/// route: `authority/` is followed by the id of a token, or by a whole token that was mistaken for it.
fn recorded_path(path: &str) -> Option<&str> {
    match path.strip_prefix(PREFIX)?.strip_prefix('/')?.split_once('/') {
        None | Some(("servers" | "process", _)) => Some(path),
        Some((_, rest)) => Some(&path[..path.len() - rest.len()]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_part_of_a_token_is_recorded() {
        for (path, recorded) in [
            ("/api/v1/pods", None),
            ("/coracle/v1/keys", Some("/coracle/v1/keys")),
            ("/coracle/v1/servers/a", Some("/coracle/v1/servers/a")),
            ("/coracle/v1/authority/abcdef.0123456789abcdef", Some("/coracle/v1/authority/")),
        ] {
            assert_eq!(recorded_path(path), recorded);
        }
    }
}
