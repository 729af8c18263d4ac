//! Control plane of `coracle up`: API server, controllers and scheduler.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use apiserver::ApiServer;
use axum::Router;
use certs::LiveTokenKeys;
use certs::rotation::Expiry;
use client::Connector;
use kubelet_lite::RuntimeKind;
use objects::Identity;
use prometheus_client::registry::Registry;
use run_process::built_in::{Board, CONTROLLERS, Kind, SCHEDULER};
use run_process::control::mount;
use run_process::host::watch::HostWatch;
use run_process::leading::{Work, lead};
use run_process::supervisor::{Stage, Supervisor};
use settings::cluster::Settings;
use settings::k3s_host::{K3sPart, K3sServer};
use store::Embedded;
use store::server::{ClientRoutes, ConnectionLimits, serve, serve_peers};
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::built_in_workloads;
use super::cluster_store::{self, ClusterStore};
use super::directory::DataDir;
use super::listeners::EtcdListeners;
use super::node_address::NodeAddress;
use super::part_ports::Component;
use super::rotation::PkiStatus;
use super::tls::Tls;
use crate::api::admin;
use crate::api::authority::FilesAuthority;
use crate::api::component_pages::{CONTROLLERS_PORT, SCHEDULER_PORT};
use crate::assembly;

/// Listeners of the control plane.
pub struct Sockets {
    /// Address at which other hosts reach this one.
    pub node_address: IpAddr,
    pub(super) address: NodeAddress,
    pub port: u16,
    /// `None` for a server, which opens and closes the port itself.
    pub apiserver: Option<TcpListener>,
    pub insecure: Option<TcpListener>,
    pub etcd: Option<EtcdListeners>,
    pub controls: Router,
}

/// The running control plane.
pub struct ControlPlane {
    pub supervisor: Supervisor,
    pub board: Board,
    /// Controllers and scheduler, with their metrics.
    pub(super) measured: Vec<Component>,
    /// Name of this host's node.
    pub name: String,
    pub connector: Connector,
    /// The node's address at the start; `host` has the present one.
    pub node_address: IpAddr,
    pub host: HostWatch,
    pub(super) address: NodeAddress,
    /// Port of the API on that address.
    pub port: u16,
    /// Address of the Service `kube-dns`, unless `--cluster-dns` chooses another.
    pub dns_address: Ipv4Addr,
    /// Cancelled once the cluster is ready: the start of parts that readiness does not wait for.
    pub ready: CancellationToken,
    /// Range of all pods, for the controller manager.
    pub cluster_cidr: watch::Sender<Option<controller_manager::PodRanges>>,
    pub apiserver: Arc<ApiServer>,
    /// The routes of the process's socket, which administrators also reach on the API's port.
    pub controls: Router,
    pub store: ClusterStore,
    /// Controllers and scheduler, which stop before the listeners.
    components: Stage,
    pub listeners: Stage,
}

impl ControlPlane {
    pub async fn start(
        supervisor: &Supervisor,
        options: &Settings,
        data_dir: &DataDir,
        sockets: Sockets,
        store: ClusterStore,
        tls: &Tls,
        pki: PkiStatus,
    ) -> anyhow::Result<Self> {
        let Sockets { node_address, address, port, apiserver: listener, insecure, etcd, controls } =
            sockets;
        // The command `up` has told its user already.
        if options.host.is_server
            && let Some(warning) = options.record.lasting_encryption(Some(data_dir.path()))
        {
            tracing::warn!("{warning}");
        }
        let k3s: K3sServer = options.record.values.part()?;
        let prefix = &options.etcd.etcd_prefix;
        let config = apiserver::Config {
            access: options.api.access.open_in(&data_dir.pki(), prefix, options.encrypt_secrets)?,
            kubelet_client_tls: Some(tls.kubelet_client.clone()),
            proxy_client_tls: Some(tls.proxy_client.clone()),
            resource_metrics: !matches!(options.runtime, RuntimeKind::Hollow | RuntimeKind::None)
                && !k3s.has(K3sPart::NoMetrics),
            store_quota: cluster_store::maintenance(options).quota().unwrap_or(u64::MAX),
            history: journal(options, data_dir),
            scratch_directories: vec![data_dir.path().to_owned()],
            shares_store: options.host.is_server,
            server_name: options.host.is_server.then(|| options.host.name.clone()),
            token_keys: Some(LiveTokenKeys::open(&data_dir.pki())?),
            certificate_ends: Some(certificate_ends(pki.endings)),
            ..apiserver::Config::new(
                store.shared(),
                options.service_ranges.get(),
                SocketAddr::new(node_address, port),
            )
        };
        let scheduling = options.parts.scheduler()?;
        let apiserver = assembly::api::start(&options.api, supervisor, config).await?;
        options.service_ranges.confirm(data_dir.path(), &apiserver)?;
        let connector = client::connector(apiserver.router());

        let components = supervisor.stage();
        let cluster_cidr = watch::Sender::default();
        let (ready, is_real) = (CancellationToken::new(), !options.is_simulated());
        let has_metrics = is_real || super::part_ports::are_open_without_node(options)?;
        let mut measured = Vec::new();
        let mut start = |kind: &'static Kind,
                         port: (Option<IpAddr>, u16),
                         metrics: Registry,
                         work: Work| {
            let (component, work) = Component::new(kind, port, metrics, work);
            let name = kind.part;
            measured.push(component);
            if options.host.is_server {
                let client =
                    connector(Identity::new(format!("system:{name}"), &["system:authenticated"]));
                lead(&components, name, client, &options.host.name, store.is_only_server(), work);
            } else {
                components.part(name, work, |work, stop| work(stop));
            }
        };
        if !options.parts.no_controller_manager {
            let signer = Some(FilesAuthority::new(&data_dir.pki()));
            let mut controllers =
                assembly::controllers(&options.parts.controllers, connector.clone(), signer)?;
            controllers.cluster_cidr = cluster_cidr.clone();
            controllers.root_ca = Some(pki.roots);
            // A server's provisioner stays with its data, wherever the Lease goes.
            controllers.local_volumes =
                options.local_volumes(data_dir.path()).filter(|_| !options.host.is_server);
            if options.host.is_server {
                super::space::finish_deletions(&components, &store, controllers.clone());
            }
            let mut metrics = Registry::default();
            controllers.metrics =
                has_metrics.then(|| controller_manager::Metrics::register(&mut metrics));
            let beside = built_in_workloads::Config {
                client: admin(&connector),
                host: options.host.name.clone(),
                ready: ready.clone(),
                is_k3s: k3s.is_used(),
                expects_pods: is_real || options.host.is_server,
            };
            let work: Work =
                Arc::new(move |stop| Box::pin(control(controllers.clone(), beside.clone(), stop)));
            let address = options.controller_manager_bind_address;
            start(&CONTROLLERS, (address, CONTROLLERS_PORT), metrics, work);
        }
        if !options.parts.no_scheduler {
            let (connector, mut metrics) = (connector.clone(), Registry::default());
            let series = has_metrics.then(|| scheduler::Metrics::register(&mut metrics));
            let work: Work = Arc::new(move |stop| {
                let config = assembly::scheduler(&scheduling, connector.clone(), series.clone());
                Box::pin(scheduler::run(config, stop))
            });
            start(&SCHEDULER, (options.scheduler_bind_address, SCHEDULER_PORT), metrics, work);
        }

        let listeners = supervisor.stage();
        let watched = store.clone();
        listeners.vital("store", |stop| {
            stop.run_until_cancelled_owned(async move { Err(watched.failed().await) })
        });
        assembly::api::supervise(&listeners, apiserver.clone(), insecure);
        if let (Some(etcd), ClusterStore::Member(store)) = (etcd, &store) {
            serve_etcd(&listeners, etcd, store, tls, Duration::ZERO).await;
        }
        let started = Self {
            supervisor: supervisor.clone(),
            board: Board::new(supervisor),
            measured,
            name: options.host.name.clone(),
            connector,
            node_address,
            host: address.host.clone(),
            address,
            port,
            dns_address: options.service_ranges.dns_address(),
            ready,
            cluster_cidr,
            apiserver,
            controls,
            store,
            components,
            listeners,
        };
        if let Some(listener) = listener {
            started.serve_on(listener, tls);
        }
        Ok(started)
    }

    /// A client with all rights.
    pub fn admin(&self) -> kube::Client {
        admin(&self.connector)
    }

    /// Serves the API on a listener.
    pub fn serve_on(&self, listener: TcpListener, tls: &Tls) {
        let (apiserver, tls) = (self.apiserver.clone(), tls.apiserver.clone());
        let router = router(&apiserver, &self.controls);
        assembly::api::serve(&self.listeners, apiserver, listener, tls, router);
    }

    /// A function that serves the API on a listener until a stage stops, while the API server goes on.
    pub fn api_server(&self, tls: &Tls) -> impl Fn(&Stage, TcpListener) + Send + Sync + use<> {
        let (apiserver, tls) = (self.apiserver.clone(), tls.apiserver.clone());
        let controls = self.controls.clone();
        move |stage, listener| {
            let router = router(&apiserver, &controls);
            let (apiserver, tls) = (apiserver.clone(), tls.clone());
            stage.vital("further-node-api", async move |stop| {
                let serving =
                    apiserver.serve_router(listener, tls, router, CancellationToken::new());
                stop.run_until_cancelled(serving).await
            });
        }
    }

    pub async fn stop(self) {
        self.components.stop().await;
        self.listeners.stop().await;
        self.apiserver.shutdown().await;
        self.store.shutdown().await;
    }
}

fn router(apiserver: &ApiServer, controls: &Router) -> Router {
    let health = super::health::route(apiserver.router(), controls.clone());
    apiserver.router_with_controls(mount([controls.clone()])).route(local::health::PATH, health)
}

/// The controllers, and beside them the workloads of built-in parts.
async fn control(
    controllers: controller_manager::Config,
    beside: built_in_workloads::Config,
    stop: CancellationToken,
) {
    tokio::select! {
        () = controller_manager::run(controllers, stop.clone()) => {}
        () = built_in_workloads::run(beside, stop.clone()) => {}
    }
}

/// Serves the member's peers, and after `client_delay` its clients.
pub async fn serve_etcd(
    stage: &Stage,
    listeners: EtcdListeners,
    store: &Arc<Embedded>,
    tls: &Tls,
    client_delay: Duration,
) {
    let EtcdListeners { client, peer, pages } = listeners;
    stage.vital("store", |stop| serve_peers(store.clone(), peer, tls.etcd_peers.clone(), stop));
    if !client_delay.is_zero() {
        tokio::time::sleep(client_delay).await;
    }
    let routes = ClientRoutes::new(store.clone(), stage.token());
    pages.get_or_init(|| routes.metrics());
    stage.vital("store", |stop| {
        serve(routes.all(), client, tls.etcd_clients.clone(), ConnectionLimits::default(), stop)
    });
}

/// Expiry of the certificates, for the API server's metrics.
fn certificate_ends(endings: watch::Receiver<Vec<Expiry>>) -> apiserver::CertificateEnds {
    Arc::new(move || {
        let endings = endings.borrow();
        let ends = endings.iter().map(|ending| {
            (ending.name.to_owned(), std::time::SystemTime::from(ending.validity.not_after))
        });
        ends.collect()
    })
}

/// An external etcd may allow only the objects' prefix, and a store in memory has no room for former values.
fn journal(options: &Settings, data_dir: &DataDir) -> apiserver::JournalSettings {
    let directory = Some(data_dir.store()).filter(|store| store::Embedded::exists_in(store));
    let directory = directory.filter(|_| !options.etcd.is_external());
    apiserver::JournalSettings {
        is_on: directory.is_some(),
        etcd_prefix: options.etcd.etcd_prefix.clone(),
        replaced_mark: directory.as_deref().map(local::data_dir::replaced_mark),
        free_space: Arc::new(move || {
            let disk = rustix::fs::statvfs(directory.as_ref()?).ok()?;
            Some(disk.f_bavail.saturating_mul(disk.f_frsize))
        }),
        ..Default::default()
    }
}
