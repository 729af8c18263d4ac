//! `coracle up`: a whole cluster in this process.
//!
//! Start order: data directory, ports and certificates first, because they may fail; then the store, the
//! API server and its clients. Components stop in reverse order, so that none outlives its server.

mod announce;
mod api_address;
mod authority;
mod cluster_dns;
mod cluster_store;
mod control_plane;
mod data_dir;
pub mod host_watch;
mod listeners;
mod node;
mod node_name;
mod options;
mod overlay;
mod pod_network;
mod ready;
mod relocation;
mod rotation;
mod run_file;
mod runtime;
pub mod server;
mod service_ranges;
pub mod services;
mod signals;
mod sudo_user;
mod tls;
mod workloads;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Instant;

use anyhow::Context;
use certs::HostNames;
use certs::cluster::Settings;
use client::{EventRecorder, EventType};
use futures::future::OptionFuture;

use self::announce::Announcement;
use self::cluster_store::ClusterStore;
use self::control_plane::ControlPlane;
use self::data_dir::DataDir;
use self::listeners::Listeners;
use self::node::Nodes;
use self::rotation::{PkiStatus, Rotation};
use self::run_file::RunFile;
use self::server::Server;
use self::tls::Tls;
use crate::{doctor, rootless};

pub use self::authority::FilesAuthority;
pub use self::control_plane::Group;
pub use self::data_dir::{
    AGENT_KUBECONFIG, DataDirLock, claim as claim_data_dir, default_path as default_data_dir,
    images_path, is_data_dir, is_temporary, lock as lock_data_dir, runtime_path, store_path,
};
pub use self::listeners::{advertised_address, local_url};
pub use self::node::{NodePlan, containers_node, runtime_kind};
pub use self::node_name::{certified_name, host_name, node_name_of};
pub use self::options::{Options, duration};
pub use self::overlay::{NetworkOptions, Overlay};
pub use self::pod_network::{AssignedRanges, PodNetwork, has_pod_network, lock_host};
pub use self::runtime::RuntimeOptions;
pub use self::service_ranges::service_range_of;
pub use self::signals::{Signals, StopSignal};
pub use self::sudo_user::KubeconfigCopy;

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(1);

pub fn run(mut options: Options) -> anyhow::Result<()> {
    let started = Instant::now();
    options.check()?;
    let data_dir = DataDir::open(&options)?;
    service_ranges::recall(&mut options, data_dir.path())?;
    node_name::set_host_name(&node_name::recall(data_dir.path())?);
    rootless::enter(&options, &data_dir.runtime());
    let result = run_in(&options, &data_dir, None, started);
    if result.as_ref().is_err_and(|error| error.is::<StoppedAtOnce>()) {
        data_dir.close_at_exit();
        return result;
    }
    rootless::leave();
    data_dir.close().and(result)
}

fn run_in(
    options: &Options,
    data_dir: &DataDir,
    server: Option<&Server>,
    started: Instant,
) -> anyhow::Result<()> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .context("cannot start the async runtime")?;
    let result = runtime.block_on(serve(options, data_dir, server, started));
    if let Some(server) = server {
        runtime.block_on(server.close());
    }
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}

/// The end of a cluster that did not wait for its parts.
#[derive(Debug, thiserror::Error)]
#[error("stopped at once by a second {0}")]
struct StoppedAtOnce(StopSignal);

async fn serve(
    options: &Options,
    data_dir: &DataDir,
    server: Option<&Server<'_>>,
    started: Instant,
) -> anyhow::Result<()> {
    // Installed first: Ctrl-C during the start must also stop in order.
    let mut signals = signals::Signals::install()?.with_hangup()?;
    let listeners = Listeners::bind(options).await?;
    let mut services = services::Services::bind(options).await?;
    let mut notes = listeners.notes.clone();
    let node_address = options.node_address();
    let host = host_watch::start(node_address, options.addressing());
    let urls = Urls::of(&listeners)?;
    let kubeconfig_copy = KubeconfigCopy::for_sudo_user(data_dir.path());
    let pki = rotation::PkiConfig {
        pki: data_dir.pki(),
        host: host_names(options, node_address),
        settings: settings(options),
        kubeconfig: data_dir.kubeconfig(),
        kubeconfig_copy: kubeconfig_copy.clone(),
        server: urls.apiserver.clone(),
    };
    let Listeners { apiserver, kubelet, insecure, mut etcd, .. } = listeners;
    let port = apiserver.local_addr()?.port();
    let apiserver = server.is_none().then_some(apiserver);
    let (store, (rotation, pki_status, tls)) = match server {
        Some(server) => {
            signals.or_stop(Box::pin(server.fetch_keys())).await?;
            let (rotation, status, tls) = start_pki(pki).await?;
            let opening = Box::pin(server.open_store(port, etcd.take(), &tls));
            (signals.or_stop(opening).await?, (rotation, status, tls))
        }
        None => {
            let (pki, opening) = (start_pki(pki), ClusterStore::open(options, data_dir, &urls));
            // An external one may keep us waiting.
            let store = if options.etcd.is_external() {
                signals.or_stop(opening).await
            } else {
                opening.await
            };
            (store?, pki.await?)
        }
    };
    node_name::remember(data_dir.path())?;
    relocation::claim_volumes(options, data_dir, &store).await?;

    let sockets = control_plane::Sockets { node_address, host, port, apiserver, insecure, etcd };
    let cluster =
        ControlPlane::start(options, data_dir, sockets, store.clone(), &tls, pki_status).await?;
    let options = match server {
        Some(server) => &signals.or_stop(server.node_options(&cluster)).await?,
        None => options,
    };
    let nodes = Nodes::start(options, data_dir, &cluster, kubelet, &tls).await?;
    if nodes.run_containers() {
        services.attach(&data_dir.runtime(), &cluster, &tls).await;
    }
    let maintenance = Group::default();
    let events = event_recorder(&cluster, &maintenance);
    if nodes.fall_back_to_simulation(options) {
        let note = doctor::simulation_note();
        let node = announce::node_reference(&host_name());
        events.event_about(node, EventType::Warning, "PodsSimulated", note.clone());
        notes.push(note);
    }
    notes.extend(nodes.note());
    if nodes.run_containers() {
        notes.extend(doctor::notes(data_dir.path()));
        follow_routes(&maintenance, data_dir, events.clone());
    }
    if let Some(server) = server {
        signals.or_stop(Box::pin(server.serve(options, &cluster, &nodes, &tls))).await?;
    } else if nodes.run_containers() {
        options.workloads.install_class(data_dir, &cluster, &maintenance);
    }
    api_address::follow(&maintenance, &cluster, &data_dir.runtime(), events.clone());
    maintain_pki(&maintenance, rotation, &tls, cluster.host.clone(), events);
    let outcome = tokio::select! {
        ready = ready::wait(options, &cluster, &nodes) => ready,
        signal = signals.next() => Err(anyhow::anyhow!("stopped by {signal} before it was ready")),
        failure = cluster.failed() => Err(failure),
    };
    let outcome = match outcome {
        Ok(()) => {
            write_run_file(data_dir, &urls)?;
            let kubeconfig = data_dir.kubeconfig();
            let readable = kubeconfig_copy.as_ref().map_or(&kubeconfig, |copy| &copy.path);
            let announcement = Announcement {
                took: started.elapsed(),
                kubeconfig: readable,
                notes,
                has_nodes: nodes.names().next().is_some(),
                persistent: options.etcd.is_external() || !options.ephemeral && !options.memory,
                invitation: server.map(|server| server.invitation(&cluster)),
            };
            services.start(&cluster);
            announcement.print();
            cluster.ready.cancel();
            tokio::select! {
                signal = signals.next() => {
                    tracing::info!("received {signal}: stopping; repeat it to stop at once");
                    Ok(())
                }
                Some(()) = OptionFuture::from(server.map(Server::removed)) => Ok(()),
                failure = cluster.failed() => Err(failure),
            }
        }
        failure => failure,
    };
    let stop = async {
        maintenance.stop().await;
        OptionFuture::from(server.map(Server::withdraw)).await;
        if server.is_none_or(Server::is_removed) {
            services.stop().await;
            nodes.stop().await;
            pod_network::forget(&data_dir.runtime()).await;
        } else {
            services.detach().await;
            nodes.detach().await;
        }
        cluster.stop().await;
        store.shutdown().await;
    };
    tokio::select! {
        () = stop => {}
        signal = signals.next() => return Err(StoppedAtOnce(signal).into()),
    }
    // `run.json` exists only while the cluster runs.
    let _ = std::fs::remove_file(data_dir.run_file());
    if let Some(copy) = kubeconfig_copy.filter(|_| options.ephemeral || options.memory) {
        copy.remove();
    }
    outcome
}

/// URLs of the cluster for programs on this host.
pub struct Urls {
    pub apiserver: String,
    pub client: Option<String>,
    pub peer: Option<String>,
}

impl Urls {
    fn of(listeners: &Listeners) -> std::io::Result<Self> {
        let etcd = listeners.etcd.as_ref();
        Ok(Self {
            apiserver: local_url(&listeners.apiserver)?,
            client: etcd.map(|etcd| local_url(&etcd.client)).transpose()?,
            peer: etcd.map(|etcd| local_url(&etcd.peer)).transpose()?,
        })
    }
}

fn host_names(options: &Options, node_address: IpAddr) -> HostNames {
    HostNames {
        node_name: host_name(),
        addresses: vec![options.bind_address, node_address],
        service_address: Some(options.service_ranges.get().first()),
    }
}

fn settings(options: &Options) -> Settings {
    let span = |lifetime: std::time::Duration| {
        time::Duration::seconds(i64::try_from(lifetime.as_secs()).unwrap_or(i64::MAX))
    };
    Settings {
        key_algorithm: options.key_algorithm,
        leaf_lifetime: span(options.cert_lifetime),
        authority_lifetime: span(options.ca_lifetime),
        api_names: options.host.api_names.clone(),
        shares_authorities: options.host.is_server,
        ..Settings::default()
    }
}

/// Records events of the cluster as a whole.
fn event_recorder(cluster: &ControlPlane, group: &Group) -> EventRecorder {
    EventRecorder::start(cluster.admin(), "coracle", &host_name(), group.token())
}

/// Warns when the host gets a route to addresses that the cluster uses.
fn follow_routes(group: &Group, data_dir: &DataDir, events: EventRecorder) {
    let warn = move |note: String| {
        tracing::warn!("{note}");
        let node = announce::node_reference(&host_name());
        events.event_about(node, EventType::Warning, "RangeOverlapsRoute", note);
    };
    let following = doctor::follow_routes(data_dir.path().to_owned(), warn);
    group.spawn(group.token().run_until_cancelled_owned(following));
}

/// Completes the PKI on another thread, which begins before the result is awaited.
fn start_pki(
    config: rotation::PkiConfig,
) -> impl Future<Output = anyhow::Result<(Rotation, PkiStatus, Arc<Tls>)>> {
    let preparing = tokio::task::spawn_blocking(move || {
        let pki = config.pki.clone();
        let (rotation, status) =
            Rotation::start(config).context("cannot prepare the certificates")?;
        Ok((rotation, status, Arc::new(Tls::open(&pki).context("cannot use the certificates")?)))
    });
    async { preparing.await.context("the creation of certificates was interrupted")? }
}

/// Starts the tasks that renew certificates and follow the revocation lists.
fn maintain_pki(
    group: &Group,
    rotation: Rotation,
    tls: &Arc<Tls>,
    host: host_watch::HostWatch,
    events: EventRecorder,
) {
    let (token, tls) = (group.token(), Arc::clone(tls));
    group.spawn(async move { token.run_until_cancelled(tls.follow()).await });
    let token = group.token();
    group.spawn(async move { token.run_until_cancelled(rotation.run(host, events)).await });
}

/// Writes `run.json`, from which other programs on this host read the addresses.
fn write_run_file(data_dir: &DataDir, urls: &Urls) -> anyhow::Result<()> {
    let run = RunFile {
        pid: std::process::id(),
        apiserver: urls.apiserver.clone(),
        client: urls.client.clone(),
        peer: urls.peer.clone(),
        kubeconfig: data_dir.kubeconfig(),
    };
    run.write(&data_dir.run_file())
}
