//! The life of the machine's process: ports and switch first, then the nodes, and their stop in reverse.

use std::time::Instant;

use anyhow::Context;
use client::EventRecorder;
use local::nodes::Roster;
use local::service::{data_disk, notify};
use run_isolated::{Fleet, LivePorts, NodeNetwork, choice, enter, machine, sweep};
use run_process::endpoint::{Address, Endpoint, Facts, NodeControl, PortControl};
use run_process::faults::{Faults, READ_ONLY};
use run_process::host::runtime;
use run_process::host::signals::{Signals, StoppedAtOnce};
use run_process::host::sudo_user::KubeconfigCopy;
use run_process::stop::Stopper;
use run_process::supervisor::{Stage, Supervisor};
use settings::cluster::Settings;
use tokio::sync::watch;

use super::ports::Ports;
use crate::checkup;
use crate::local_registry::LocalRegistry;
use crate::up::announce::Announcement;
use crate::up::contexts::{Contexts, RenewContexts};
use crate::up::copy_guard::{self, Placement};
use crate::up::copy_ports::CopyPorts;
use crate::up::directory::DataDir;
use crate::up::preload::{Preload, Target};
use crate::up::run_file::RunFile;

/// Runs the cluster until a signal comes or its control plane ends. Without root, the process is in its user
/// namespace. Must be called before any thread exists.
pub fn run(
    options: &Settings,
    data_dir: &DataDir,
    preload: Preload,
    started: Instant,
    renew_contexts: RenewContexts,
) -> anyhow::Result<()> {
    let roster = choice::settle(Roster::read(data_dir.path())?, options)?;
    if let Some(old) = checkup::kernel::too_old() {
        anyhow::bail!("cannot isolate nodes; {}", old.message);
    }
    enter(data_dir.path())
        .with_context(|| format!("cannot isolate nodes; {}", checkup::obstacle()))?;
    let life =
        Life { options, data_dir, started, renew_contexts, supervisor: Supervisor::default() };
    let result = runtime::serve_small(life.run(roster, preload));
    sweep(data_dir.path());
    // `run.json` exists only while the cluster runs.
    let _ = std::fs::remove_file(data_dir.run_file());
    result
}

struct Life<'a> {
    options: &'a Settings,
    data_dir: &'a DataDir,
    started: Instant,
    renew_contexts: RenewContexts,
    supervisor: Supervisor,
}

/// The parts of the machine's process.
struct Parts {
    stage: Stage,
    endpoint: Endpoint,
    ports: Ports,
    network: NodeNetwork,
    registry: LocalRegistry,
    copy: Option<KubeconfigCopy>,
}

impl Life<'_> {
    async fn run(&self, mut roster: Roster, preload: Preload) -> anyhow::Result<()> {
        let (options, path) = (self.options, self.data_dir.path());
        let mut signals = Signals::install()?.with_hangup()?;
        let stopper = Stopper::for_cluster(self.is_temporary())?;
        let copy_ports = CopyPorts::read(options, path);
        copy_guard::check(&copy_ports, options, path, Placement::Isolated)?;
        let network = NodeNetwork::choose(options, path, &mut roster).await?;
        let mut published = LivePorts::open(options).await?;
        let mut parts = Parts {
            network,
            stage: self.supervisor.stage(),
            endpoint: Endpoint::start(path, &self.supervisor, &stopper),
            ports: Ports::bind(options, &copy_ports, &self.data_dir.runtime()).await?,
            registry: LocalRegistry::start(
                options.local_registry,
                &copy_ports,
                path,
                self.supervisor.stage(),
            )?,
            copy: KubeconfigCopy::for_sudo_user(path),
        };
        copy_ports.record(path);
        network::shortcut::lead_to(local::data_dir::runtime_path(&roster.kubelet(path, 1)));
        let of_nodes = parts.registry.node_options(options);
        let api_url = parts.ports.urls.apiserver.clone();
        let ingress_flags = parts.ports.ingress_flags.clone();
        let mut fleet = Fleet::isolated(&of_nodes, path, roster, api_url, ingress_flags).await?;
        if let Some(confinement) =
            copy_guard::confinement(&copy_ports, options, path, Placement::Isolated)
        {
            fleet.confine(confinement)?;
        }
        crate::up::machine_ports::open_in_egress(options);
        machine::serve(&parts.stage, &of_nodes, path, parts.registry.port()).await?;
        parts.network.open(std::mem::take(&mut parts.ports.redirects));
        published.lead_to_ingress(options, &parts.ports.of_ingress).await?;
        fleet.prepare_ingress(&parts.stage, &parts.network)?;
        parts.ports.serve(&parts.stage, &fleet.serving.subscribe());
        let outcome = tokio::select! {
            outcome = self.serve(&mut fleet, &mut published, &parts, preload, &mut signals) => outcome,
            failure = self.supervisor.failed() => Err(failure),
        };
        stopper.begin();
        stopper.halt_process(&fleet.nodes_to_stop().await, &mut signals).await;
        let stop = async {
            fleet.halt_all().await;
            parts.stage.stop().await;
            parts.registry.stop().await;
            parts.copy.iter().filter(|_| self.is_temporary()).for_each(KubeconfigCopy::remove);
        };
        tokio::select! {
            () = stop => outcome,
            signal = signals.next() => Err(StoppedAtOnce(signal).into()),
        }
    }

    /// Announces the cluster once its nodes are ready, and returns when it is to stop.
    async fn serve(
        &self,
        fleet: &mut Fleet,
        published: &mut LivePorts,
        parts: &Parts,
        preload: Preload,
        signals: &mut Signals,
    ) -> anyhow::Result<()> {
        let (path, faults) = (self.data_dir.path(), Faults::default());
        let (control, mut orders) = NodeControl::channel();
        let (port_control, mut port_orders) = PortControl::channel();
        let load_balancers = watch::Sender::new(Vec::new());
        let mut addresses = parts.ports.addresses.clone();
        if parts.network.is_routed() {
            addresses.push(Address::new(Address::NODE_NETWORK, network::isolation::nodes()));
        }
        addresses.extend(parts.registry.address().map(|address| Address::new("registry", address)));
        let control_planes = (1..=fleet.roster.control_planes())
            .map(|number| (fleet.roster.name(number), fleet.roster.kubelet(path, number)));
        parts.endpoint.tell(Facts {
            addresses,
            live_addresses: vec![
                ("published", published.listing.subscribe()),
                ("balancer", load_balancers.subscribe()),
            ],
            ports: Some(port_control),
            nodes: Some(control),
            faults: faults.clone(),
            node_states: Some(fleet.states.subscribe()),
            control_planes: control_planes.collect(),
            ..Facts::default()
        });
        let of_node = signals.or_stop(fleet.start_all()).await?;
        let mut notes = parts.ports.notes.clone();
        notes.extend(parts.network.note());
        for port in &self.options.per_node.publish {
            notes.extend(port.check_node(&fleet.roster).err().map(|usage| usage.0));
        }
        notes.extend(fleet.start_load_balancer(&parts.stage, &parts.network, load_balancers));
        if self.options.peer_port.is_some_and(|port| port != 0) {
            notes.push(
                "--peer-port has no effect: only isolated nodes reach the store's peer port"
                    .to_owned(),
            );
        }
        notes.extend(checkup::notes(path).into_iter().filter(|note| !of_node.contains(note)));
        let is_read_only = of_node.iter().any(|note| note == READ_ONLY);
        notes.extend(of_node);
        let admin = fleet.admin()?;
        notes.extend(parts.registry.announce(admin.clone(), self.options).await);
        let (name, client) = (fleet.roster.name(1), admin.clone());
        let events = EventRecorder::start(admin.clone(), "coracle", &name, parts.stage.token());
        let connector: client::Connector = std::sync::Arc::new(move |_| client.clone());
        let target =
            Target { connector, node: name, ready: Default::default(), is_read_only, shared: None };
        notes.extend(signals.or_stop(preload.apply(target, &parts.stage, events, faults)).await?);
        let kubeconfig = self.data_dir.kubeconfig();
        let run_file =
            RunFile::new(&parts.ports.urls, parts.registry.address(), kubeconfig.clone());
        run_file.record(&parts.stage, self.options, admin, path).await?;
        parts.copy.iter().try_for_each(|copy| copy.refresh(&kubeconfig))?;
        let copy = parts.copy.clone();
        Contexts { data_dir: path.to_owned(), renew: self.renew_contexts, copy }
            .start(&parts.stage);
        data_disk::remember(path);
        let announcement = Announcement {
            took: self.started.elapsed(),
            kubeconfig: parts.copy.as_ref().map_or(&kubeconfig, |copy| &copy.path),
            notes,
            has_nodes: true,
            persistent: !self.is_temporary(),
            invitation: None,
        };
        announcement.print();
        notify::ready();
        tokio::select! {
            signal = signals.next() => tracing::info!("received {signal}: stopping; repeat it to stop at once"),
            failure = fleet.serve(&mut orders) => return Err(failure),
            never = published.serve(&mut port_orders, path) => match never {},
        }
        Ok(())
    }

    fn is_temporary(&self) -> bool {
        self.options.ephemeral || self.options.memory
    }
}
