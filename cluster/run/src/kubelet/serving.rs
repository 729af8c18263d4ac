//! The kubelet's listeners: its API, with the best certificate that it has, and the health port.

use std::net::SocketAddr;
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use axum::Router;
use axum::http::StatusCode;
use axum::routing::get;
use certs::rotation::REVOCATION_LISTS;
use certs::{LiveServer, PairFiles, Protocol, RevocationFile, Revocations, ServerFiles};
use http_server::{Limits, Security};
use kubelet_lite::{KubeletServer, Nodes};
use local::address::listen;
use run_process::supervisor::{Stage, Supervisor};
use settings::tls::{ALPN, optional_clients};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

/// Time for the cluster to issue a serving certificate before a self-signed one stands in. Upstream's
/// control plane approves none by itself, and verifies none unless it is told to.
const APPROVAL_TIMEOUT: Duration = Duration::from_secs(5);
const SELF_SIGNED_YEARS: u32 = 10;

pub struct Serving {
    pub listener: TcpListener,
    pub nodes: Nodes,
    /// Authorities of clients.
    pub authorities: PathBuf,
    pub protocol: Protocol,
    pub cert_dir: PathBuf,
    /// True once `cert_dir` has the cluster's revocations.
    pub informed: watch::Receiver<bool>,
    /// Name and address of the node.
    pub hosts: [String; 2],
}

impl Serving {
    pub fn self_signed(&self) -> anyhow::Result<PairFiles> {
        let [certificate, key] =
            ["kubelet.crt", "kubelet.key"].map(|name| self.cert_dir.join(name));
        Ok(certs::self_signed_at(PairFiles { certificate, key }, &self.hosts, SELF_SIGNED_YEARS)?)
    }

    /// Accepts nobody before the node is informed, because any certificate may have been revoked while it was down.
    pub async fn with(&self, pair: PairFiles, stop: CancellationToken) -> anyhow::Result<()> {
        if !super::run::became_true(&stop, &mut self.informed.clone()).await {
            return Ok(());
        }
        let listener = TcpListener::from_std(self.listener.as_fd().try_clone_to_owned()?.into())?;
        let lists = RevocationFile::of_cluster(self.cert_dir.join(REVOCATION_LISTS));
        let revocations = Revocations::open(lists.clone())?;
        let clients = optional_clients(self.authorities.clone(), lists);
        let files =
            ServerFiles::open("the kubelet", pair, Some(clients), self.protocol.clone(), &ALPN);
        let tls = LiveServer::new(files.context("cannot serve")?, Some(revocations.clone()));
        tokio::select! {
            () = KubeletServer::serve(listener, tls, self.nodes.clone(), stop) => {}
            () = revocations.follow() => {}
        }
        Ok(())
    }

    /// Serves with `pair` once it is `issued`.
    pub async fn with_requested(
        self,
        pair: PairFiles,
        mut issued: watch::Receiver<bool>,
        stop: CancellationToken,
    ) -> anyhow::Result<()> {
        let replaced = stop.child_token();
        let stand_in = async {
            if replaced.run_until_cancelled(tokio::time::sleep(APPROVAL_TIMEOUT)).await.is_some() {
                tracing::info!(
                    "serving with a self-signed certificate until the requested one is approved"
                );
                self.with(self.self_signed()?, replaced.clone()).await?;
            }
            anyhow::Ok(())
        };
        let requested = async {
            if super::run::became_true(&stop, &mut issued).await {
                replaced.cancel();
                self.with(pair, stop.clone()).await?;
            }
            anyhow::Ok(())
        };
        tokio::try_join!(stand_in, requested).map(drop)
    }
}

/// `/healthz` over plain HTTP, for which kubeadm waits. Port 0 turns it off.
pub async fn health(
    supervisor: &Supervisor,
    tasks: &Stage,
    address: SocketAddr,
) -> anyhow::Result<()> {
    if address.port() == 0 {
        return Ok(());
    }
    let listener = listen(address, "--healthz-bind-address and --healthz-port").await?;
    let supervisor = supervisor.clone();
    let check = move || match supervisor.parts().into_iter().find(|part| part.down.is_some()) {
        Some(part) => (StatusCode::INTERNAL_SERVER_ERROR, format!("[-]part/{} failed", part.name)),
        None => (StatusCode::OK, "ok".to_owned()),
    };
    let router: Router = Router::new().route("/healthz", get(move || async move { check() }));
    tasks.vital("healthz", |stop| {
        http_server::serve(
            listener,
            Security::Plain,
            Limits::DEFAULT,
            move |_| router.clone(),
            stop,
        )
    });
    Ok(())
}
