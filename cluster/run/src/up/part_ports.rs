//! The metrics ports of the control plane's parts, at upstream's numbers.

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};

use apiserver::ClientAddress;
use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use certs::LiveServer;
use futures::FutureExt;
use futures::future::join_all;
use kubelet_lite::RuntimeKind;
use kubelet_lite::built_in::Port;
use prometheus_client::registry::Registry;
use run_process::built_in::{APISERVER, Board, ETCD, Kind, Report};
use run_process::leading::Work;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use settings::k3s_host::K3sServer;
use tokio_util::sync::CancellationToken;

use super::cluster_store::ClusterStore;
use super::control_plane::ControlPlane;
use crate::api::component_pages::{ComponentPages, register_leading};
use crate::api::delegation::Guard;
use crate::node::ports::{Exposure, LIMITS};

const STORE_PORT: u16 = 2381;

/// Metrics and health of the store, once its client port is served.
pub type StorePages = Arc<OnceLock<Router>>;

/// True for a server without a node whose settings are k3s's, or name one of these ports.
pub fn are_open_without_node(options: &Settings) -> anyhow::Result<bool> {
    let k3s: K3sServer = options.record.values.part()?;
    let is_asked = k3s.is_used()
        || options.expose_store_metrics
        || options.scheduler_bind_address.is_some()
        || options.controller_manager_bind_address.is_some();
    Ok(is_asked && options.host.is_server && options.runtime == RuntimeKind::None)
}

/// The controller manager or the scheduler.
#[derive(Clone)]
pub struct Component {
    kind: &'static Kind,
    /// The address of the port, if a flag chooses it.
    address: Option<IpAddr>,
    port: u16,
    pages: Arc<ComponentPages>,
}

impl Component {
    /// Also returns `work` in a form that tells the metrics while it runs.
    pub fn new(
        kind: &'static Kind,
        (address, port): (Option<IpAddr>, u16),
        mut metrics: Registry,
        work: Work,
    ) -> (Self, Work) {
        let leading = register_leading(&mut metrics, kind.part);
        let work: Work = Arc::new(move |stop| {
            let (leading, working) = (leading.clone(), work(stop));
            Box::pin(async move {
                leading.set(1);
                working.await;
                leading.set(0);
            })
        });
        (Self { kind, address, port, pages: Arc::new(ComponentPages::new(metrics)) }, work)
    }
}

#[derive(Clone)]
pub struct PartPorts {
    pub exposure: Exposure,
    pub store_exposure: Exposure,
    pub store_pages: StorePages,
    /// The kubelet's: it names this host, and asks for certificates of the cluster's users.
    pub tls: LiveServer,
}

impl PartPorts {
    pub fn start(&self, stage: &Stage, cluster: &ControlPlane) {
        let board = &cluster.board;
        let ports = vec![Port::tcp("https", cluster.port)];
        board.report(&APISERVER, Report { ports, ..Report::default() });
        match self.store_pages.get() {
            Some(pages) => {
                let with = (self.store_exposure.clone(), board.clone(), pages.clone());
                stage.part("metrics", with, serve_store);
            }
            None => {
                let is_replaced = matches!(cluster.store, ClusterStore::External(_));
                board.report(&ETCD, Report { is_replaced, ..Report::default() });
            }
        }
        for component in &cluster.measured {
            let with = (self.clone(), board.clone(), component.clone(), cluster.admin());
            stage.part("metrics", with, serve_component);
        }
    }
}

async fn serve_store((exposure, board, pages): (Exposure, Board, Router), stop: CancellationToken) {
    let bound = exposure.bind(STORE_PORT).await;
    let ports = Vec::from_iter(bound.as_ref().map(|bound| Port::tcp("metrics", bound.port)));
    board.report(&ETCD, Report { ports, ..Report::default() });
    exposure.serve(bound, pages, &stop).await;
}

async fn serve_component(
    (PartPorts { exposure, tls, .. }, board, component, admin): (
        PartPorts,
        Board,
        Component,
        kube::Client,
    ),
    stop: CancellationToken,
) {
    let exposure = component.address.map(|address| exposure.open_at(address)).unwrap_or(exposure);
    let mut bound = exposure.bind(component.port).await;
    let ports = Vec::from_iter(bound.as_ref().map(|bound| Port::tcp("https", bound.port)));
    board.report(component.kind, Report { ports, ..Report::default() });
    let shared = Arc::new((exposure, Guard::within(admin), component.pages));
    let router = Router::new().fallback(move |request: Request| answer(shared.clone(), request));
    let mut servers = Vec::new();
    // Without root, pods reach the port only while `bound` lives.
    for listener in bound.iter_mut().flat_map(|bound| bound.listeners.drain(..)) {
        let (tls, router, stop) = (tls.clone(), router.clone(), stop.clone());
        servers.push(
            apiserver::serve_within(LIMITS, listener, tls, router, Arc::default(), stop).boxed(),
        );
    }
    join_all(servers).await;
    stop.cancelled().await;
}

/// Other hosts need credentials for the health checks too.
async fn answer(shared: Arc<(Exposure, Guard, Arc<ComponentPages>)>, request: Request) -> Response {
    let ((exposure, guard, pages), (request, _)) = (&*shared, request.into_parts());
    let is_near =
        request.extensions.get::<ClientAddress>().is_some_and(|from| exposure.admits(from.0));
    let verdict =
        if is_near { guard.check(&request).await } else { guard.check_user(&request).await };
    pages.answer(request.uri.path(), verdict)
}
