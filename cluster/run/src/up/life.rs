//! The life of a cluster's process: its parts in the order of their start, and their stop in reverse.
//!
//! Ports and certificates come first, because they may fail; then the store, the API server and its clients.

use std::time::Instant;

use axum::Router;
use futures::FutureExt;
use futures::future::OptionFuture;
use local::identity;
use local::service::{data_disk, notify};
use local::{node_name, reserve};
use run_isolated::FurtherNodes;
use run_process::endpoint::{Address, Endpoint, Facts};
use run_process::faults::{Faults, READ_ONLY, Reporter};
use run_process::host::runtime;
use run_process::host::signals::{Signals, StoppedAtOnce};
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::inside;
use run_process::stop::{PodFate, Stopper};
use run_process::supervisor::{Stage, Supervisor};
use settings::cluster::Settings;

use super::announce::Announcement;
use super::control_plane::{ControlPlane, Sockets};
use super::copy_guard::{self, Placement};
use super::copy_ports::CopyPorts;
use super::directory::DataDir;
use super::listeners::{Listeners, Urls};
use super::maintenance::Maintenance;
use super::node_address::NodeAddress;
use super::nodes::Nodes;
use super::part_ports::PartPorts;
use super::pki::Pki;
use super::preload::{Preload, Target};
use super::role::Role;
use super::rollover::{DueSteps, Pacer};
use super::run_file::RunFile;
use super::services::Services;
use super::{ready, relocation, space};
use crate::local_registry::LocalRegistry;
use crate::node::ports::Exposure;
use crate::node::{exposure, loopback_api, pod_network};

/// Runs the cluster until a signal comes or a part is given up.
pub fn run(
    role: &dyn Role,
    supervisor: &Supervisor,
    options: &Settings,
    data_dir: &DataDir,
    preload: Preload,
    started: Instant,
) -> anyhow::Result<()> {
    let life = Life { role, supervisor, options, data_dir, started };
    runtime::serve(async {
        let result = life.run(preload).await;
        role.close().await;
        result
    })
}

struct Life<'a> {
    role: &'a dyn Role,
    supervisor: &'a Supervisor,
    options: &'a Settings,
    data_dir: &'a DataDir,
    started: Instant,
}

/// The parts that run, and what their start has to tell.
struct Running {
    cluster: ControlPlane,
    nodes: Nodes,
    services: Services,
    registry: LocalRegistry,
    maintenance: Maintenance,
    ports: PartPorts,
    /// Writes of the start that wait for space.
    put_off: Stage,
    urls: Urls,
    notes: Vec<String>,
    faults: Faults,
    due_steps: DueSteps,
    kubeconfig_copy: Option<KubeconfigCopy>,
}

impl Running {
    /// For `coracle status`.
    fn facts(&self, options: &Settings) -> Facts {
        let mut addresses = self.services.addresses();
        addresses.extend(self.registry.address().map(|address| Address::new("registry", address)));
        let further = self.nodes.further.as_ref();
        Facts {
            addresses,
            live_addresses: vec![("published", self.nodes.published.clone())],
            ports: self.nodes.port_control.clone(),
            store: self.cluster.store.member(),
            apiserver: std::sync::Arc::downgrade(&self.cluster.apiserver),
            nodes: further.map(|nodes| nodes.control.clone()),
            real: self.nodes.real.clone(),
            faults: self.faults.clone(),
            memory_budget: Some(options.api.budget.get()),
            node_states: further.map(FurtherNodes::states),
            ..Facts::default()
        }
    }
}

enum End {
    Signalled,
    Removed,
}

impl Life<'_> {
    async fn run(&self, mut preload: Preload) -> anyhow::Result<()> {
        // Installed first: Ctrl-C during the start must also stop in order.
        let mut signals = Signals::install()?.with_hangup()?;
        let place = inside::node_directory().unwrap_or(self.data_dir.path());
        let stopper = Stopper::for_cluster(self.is_temporary())?;
        let endpoint = Endpoint::start(place, self.supervisor, &stopper);
        let mut running = self.start(endpoint.routes.clone(), &mut preload, &mut signals).await?;
        let surveyor = super::health::surveyor(
            self.options,
            self.data_dir.path(),
            &running.cluster,
            running.ports.store_pages.clone(),
            self.role.ask_peers(),
        );
        endpoint.tell(Facts { surveyor: Some(surveyor), ..running.facts(self.options) });
        let outcome = tokio::select! {
            outcome = self.serve(&mut running, preload, &mut signals) => outcome,
            failure = self.supervisor.failed() => Err(failure),
        };
        // `reset` signals a server that it has just removed. Only a second signal is impatience.
        if matches!(outcome, Ok(End::Removed)) {
            signals.skip_next();
        }
        let pods = self.halt_pods(&mut running.nodes, &stopper, &mut signals).await;
        tokio::select! {
            () = self.stop(running, pods) => outcome.map(drop),
            signal = signals.next() => Err(StoppedAtOnce(signal).into()),
        }
    }

    async fn start(
        &self,
        controls: Router,
        preload: &mut Preload,
        signals: &mut Signals,
    ) -> anyhow::Result<Running> {
        let Self { role, supervisor, options, data_dir, .. } = *self;
        let copy = CopyPorts::read(options, data_dir.path());
        copy_guard::check(&copy, options, data_dir.path(), Placement::Machine)?;
        let mut listeners = Listeners::bind(options, &copy).await?;
        if copy.is_beside_original() {
            apiserver::confine_kubelets(&options.host.name);
            apiserver::pin_kubelet_port(listeners.kubelet.local_addr()?.port());
        }
        let mut services =
            Services::bind(options, &copy, &data_dir.runtime(), supervisor.stage()).await?;
        let registry = LocalRegistry::start(
            options.local_registry,
            &copy,
            data_dir.path(),
            supervisor.stage(),
        )?;
        copy.record(data_dir.path());
        let address = NodeAddress::start(options, &data_dir.runtime());
        let node_address = address.get();
        let url = inside::api_url().unwrap_or_else(|| listeners.urls.apiserver.clone());
        let pki = Pki::config(options, data_dir, node_address, url);
        let store_pages =
            listeners.etcd.as_ref().map(|etcd| etcd.pages.clone()).unwrap_or_default();
        let due_steps = pki.due_steps.clone();
        let kubeconfig_copy = pki.kubeconfig_copy.clone();
        identity::note_first_start(data_dir.path())?;
        let (Pki { rotation, status, tls }, store) =
            role.open(pki, &mut listeners, signals).await?;
        node_name::remember(data_dir.path(), &options.host.name)?;
        let put_off = supervisor.stage();
        let claimed = relocation::claim_volumes(&put_off, options, data_dir, &store).await?;

        let Listeners { apiserver, port, urls, kubelet, insecure, etcd, mut notes } = listeners;
        let sockets = Sockets { node_address, address, port, apiserver, insecure, etcd, controls };
        let cluster =
            ControlPlane::start(supervisor, options, data_dir, sockets, store, &tls, status)
                .await?;

        if let Some(only) = options.only_address() {
            network::reach::limit_to(only, options.service_ranges.get().iter().collect());
        }
        let options = &signals.or_stop(role.node_options(&cluster)).await?;
        signals.or_stop(preload.load_archives().map(anyhow::Ok)).await?;
        let of_nodes = registry.node_options(options);
        let nodes =
            Nodes::start(&of_nodes, &copy, data_dir, &cluster, kubelet, &tls, &claimed).await?;
        if nodes.run_containers() {
            services.attach(&data_dir.runtime(), &cluster, &tls).await;
            registry.open_to_pods(&data_dir.runtime())?;
            super::machine_ports::open(options, &data_dir.runtime(), &services.tasks)?;
        }
        notes.append(&mut services.notes);
        let maintenance = Maintenance::new(&cluster);
        notes.extend(maintenance.examine_host(options, data_dir, &nodes));
        signals.or_stop(role.serve(options, &cluster, &nodes, &tls, &maintenance.stage)).await?;
        if let Some(port) = copy.loopback_api_port(options) {
            let api = std::net::SocketAddr::new(options.bind_address(), cluster.port);
            loopback_api::start_on_server(&maintenance.stage, port, api, cluster.admin());
        }
        let exposure = Exposure::new(
            &options.metrics,
            options.bind_address(),
            &cluster.host,
            &data_dir.runtime(),
        );
        let store_exposure = if options.expose_store_metrics {
            exposure.open_at(options.bind_address())
        } else {
            exposure.clone()
        };
        let ports = PartPorts { exposure, store_exposure, store_pages, tls: tls.kubelet.clone() };
        maintenance.start(&cluster, data_dir, rotation, tls);
        space::free_volumes(&maintenance.stage, &cluster, options.local_volumes(data_dir.path()));
        Ok(Running {
            cluster,
            nodes,
            services,
            registry,
            maintenance,
            ports,
            put_off,
            urls,
            notes,
            faults: Faults::default(),
            due_steps,
            kubeconfig_copy,
        })
    }

    /// Announces the cluster once it is ready, and returns when it is to stop.
    async fn serve(
        &self,
        running: &mut Running,
        preload: Preload,
        signals: &mut Signals,
    ) -> anyhow::Result<End> {
        let Self { role, options, data_dir, .. } = *self;
        let Running {
            cluster,
            nodes,
            services,
            registry,
            maintenance,
            ports,
            put_off,
            urls,
            notes,
            faults,
            due_steps,
            kubeconfig_copy,
        } = running;
        signals.or_stop(ready::wait(options, cluster, nodes)).await?;
        if !inside::is_inside() {
            notes.extend(registry.announce(cluster.admin(), options).await);
        }
        services.start(cluster, &ports.exposure, nodes.dns.take()).await;
        if let Some(further) = &mut nodes.further {
            notes.extend(signals.or_stop(further.start(cluster.store.is_read_only())).await?);
        }
        let applied = preload.apply(
            Target::of(cluster, options),
            &maintenance.stage,
            maintenance.events.clone(),
            faults.clone(),
        );
        notes.extend(signals.or_stop(applied).await?);
        let node = super::announce::node_reference(&cluster.name);
        let reporter =
            Reporter { faults: faults.clone(), events: maintenance.events.clone(), node };
        let pacer = Pacer {
            pki: data_dir.pki(),
            due: due_steps.clone(),
            admin: cluster.admin(),
            ask_servers: role.ask_servers(),
            reporter: reporter.clone(),
        };
        maintenance
            .stage
            .part("certificates", pacer, |pacer, stop| stop.run_until_cancelled_owned(pacer.run()));
        super::backups::start(&maintenance.stage, options, data_dir.path(), reporter);
        let kubeconfig = data_dir.kubeconfig();
        if !inside::is_first() {
            let run_file = RunFile::new(urls, registry.address(), kubeconfig.clone());
            run_file.record(put_off, options, cluster.admin(), data_dir.path()).await?;
        }
        if !self.is_temporary() {
            reserve::refill(data_dir.path());
        }
        notes.extend(cluster.store.is_read_only().then(|| READ_ONLY.to_owned()));
        if !inside::is_inside() {
            notes.push(exposure::note(options, data_dir.path(), nodes.run_containers()));
        }
        notes.extend(options.hardened_note());
        signals.or_stop(role.ready()).await?;
        let announcement = Announcement {
            took: self.started.elapsed(),
            kubeconfig: kubeconfig_copy.as_ref().map_or(&kubeconfig, |copy| &copy.path),
            notes: std::mem::take(notes),
            has_nodes: nodes.names().next().is_some(),
            persistent: options.etcd.is_external() || !self.is_temporary(),
            // The machine's process takes the empty line for the end.
            invitation: inside::is_inside().then(|| "\n".to_owned()).or(role.invitation(cluster)),
        };
        data_disk::remember(data_dir.path());
        announcement.print();
        notify::ready();
        cluster.ready.cancel();
        if nodes.run_containers() || super::part_ports::are_open_without_node(options)? {
            ports.start(&maintenance.stage, cluster);
        }
        if nodes.run_containers() {
            super::built_in_workloads::report_add_ons(&cluster.board, options)?;
            cluster.board.open();
        }
        let further = OptionFuture::from(nodes.further.as_mut().map(FurtherNodes::serve));
        tokio::select! {
            Some(failure) = further => Err(failure),
            signal = signals.next() => {
                tracing::info!("received {signal}: stopping; repeat it to stop at once");
                Ok(End::Signalled)
            }
            () = role.removed() => Ok(End::Removed),
        }
    }

    /// Comes first, while the API, DNS and Services still work for the pods.
    async fn halt_pods(
        &self,
        nodes: &mut Nodes,
        stopper: &Stopper,
        signals: &mut Signals,
    ) -> PodFate {
        let pods = stopper.decide(self.role.keeps_pods().await, &nodes.real).await;
        if pods != PodFate::Kept {
            let mut all = nodes.real.all();
            if let Some(further) = &mut nodes.further {
                all.extend(further.begin_stop().await);
            }
            stopper.halt_process(&all, signals).await;
        }
        pods
    }

    async fn stop(&self, running: Running, pods: PodFate) {
        let Running { cluster, mut nodes, services, maintenance, put_off, kubeconfig_copy, .. } =
            running;
        if let Some(further) = nodes.further.take() {
            further.stop().await;
        }
        put_off.stop().await;
        maintenance.stage.stop().await;
        self.role.withdraw().await;
        if pods == PodFate::Kept {
            services.detach().await;
        } else {
            services.stop().await;
        }
        if pods != PodFate::Removed {
            nodes.detach().await;
        } else {
            nodes.stop().await;
            pod_network::forget(&self.data_dir.runtime()).await;
        }
        self.role.node_stopped(&cluster).await;
        running.registry.stop().await;
        cluster.stop().await;
        // `run.json` exists only while the cluster runs.
        if !inside::is_first() {
            let _ = std::fs::remove_file(self.data_dir.run_file());
        }
        if let Some(copy) = kubeconfig_copy.filter(|_| self.is_temporary()) {
            copy.remove();
        }
    }

    fn is_temporary(&self) -> bool {
        self.options.ephemeral || self.options.memory
    }
}
