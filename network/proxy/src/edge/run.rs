//! The controller: a pass after each change, whose results go to the proxy and to the API.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::ObjectKey;
use http_ports::Owner;
use network::handover::Handover;
use proxy_http::memory::Ledger;
use proxy_http::spool::Spool;
use proxy_http::transport::Transport;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::backend::Backends;
use super::build::{Builder, Built};
use super::config::Config;
use super::doors::Doors;
use super::forward::{Forwarder, endpoint_socket};
use super::inputs::{Inputs, Objects};
use super::observe::Observer;
use super::table::Table;
use super::visit::Origins;
use super::writes::{self, Write};
use crate::ingress::classes::{is_displaced, is_of_traefik};
use crate::ingress::status::Statuses;
use crate::model::Locality;
use crate::notices::Reported;
use crate::objects::ensure;
use crate::policy::Gate;
use crate::reminders::Reminders;
use crate::sources::Sources;
use crate::{Notices, gateway, ingress};

/// Least time between two passes, each of which reads all objects.
const PASS_PAUSE: Duration = Duration::from_millis(50);
const RETRY_PAUSE: Duration = Duration::from_secs(1);
/// Time for which a predecessor keeps its work while this proxy cannot list the Gateways.
const MAX_HANDOVER_DELAY: Duration = Duration::from_secs(60);

struct Controller {
    config: Arc<Config>,
    inputs: Inputs,
    notices: Notices,
    doors: Doors,
    table: watch::Sender<Table>,
    writes: watch::Sender<Vec<Write>>,
}

/// Serves until `stop`, or until it is retired and its clients have finished. `handover` has the sockets of the
/// node's ports. No connection is accepted before the routes and the policies are complete.
pub fn run(
    (client, notices): (kube::Client, Notices),
    config: Config,
    handover: Handover,
    (gate, origins): (Gate, Option<Origins>),
    observer: Arc<Observer>,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(run_controller((client, notices), config, handover, (gate, origins), observer, stop))
}

async fn run_controller(
    (client, notices): (kube::Client, Notices),
    config: Config,
    handover: Handover,
    (gate, origins): (Gate, Option<Origins>),
    observer: Arc<Observer>,
    stop: CancellationToken,
) {
    // Its caches and doors end with this call, also after a panic.
    let stop = stop.child_token();
    let _tasks = stop.clone().drop_guard();
    let (inputs, table) = (Inputs::start(&client, &config, &stop), watch::Sender::default());
    let forwarder = Arc::new(Forwarder {
        grants: inputs.grants.subscribe(),
        origins,
        observer,
        is_standby: config.is_standby,
        transport: Transport::new(endpoint_socket, Ledger::with_workers()),
        intake: config.intake.clone(),
        spool: Spool::new(config.intake.spool_directory.clone()),
        ..Forwarder::new(table.subscribe(), gate, config.ports.clone())
    });
    let (retired, serving) = (handover.retired.clone(), TaskTracker::new());
    let doors = Doors {
        forwarder,
        handover,
        serving: serving.clone(),
        stop: stop.clone(),
        open: Default::default(),
    };
    let (wake, (writes, latest)) = (inputs.wake.clone(), watch::channel(Vec::new()));
    let mut controller =
        Controller { config: Arc::new(config), inputs, notices, doors, table, writes };
    let forwarder = controller.doors.forwarder.clone();
    let following = async {
        if controller.config.has_ingresses
            && !controller.config.is_standby
            && let Err(error) =
                ensure(&client, ingress::build::CLASSES, &ingress::build::class()).await
        {
            tracing::warn!(%error, "cannot create the IngressClass {}", ingress::classes::CLASS);
        }
        tokio::select! {
            () = controller.follow() => {}
            () = forwarder.observer.sample_memory(&forwarder.transport.ledger) => {}
            () = writes::send(&client, latest, &wake) => {}
        }
    };
    stop.run_until_cancelled(retired.run_until_cancelled(following)).await;
    controller.doors.open.clear();
    serving.close();
    serving.wait().await;
}

impl Controller {
    async fn follow(&mut self) {
        let (mut reported, mut builder) = (Reported::default(), Builder::default());
        let mut reminders = Reminders::default();
        let mut statuses = Statuses::default();
        self.doors.forwarder.gate.known().await;
        let begun = std::time::Instant::now();
        loop {
            let (objects, started) =
                (Arc::new(self.inputs.read().await), std::time::Instant::now());
            let is_complete = objects.gateways.is_some() == self.config.has_gateways;
            if !is_complete
                && self.doors.has_inherited_gateways()
                && begun.elapsed() < MAX_HANDOVER_DELAY
            {
                tokio::time::sleep(RETRY_PAUSE).await; // The predecessor serves them meanwhile.
                continue;
            }
            let Some((built, kept)) = build(builder, self.config.clone(), objects.clone()).await
            else {
                return;
            };
            let Built { table, backends, faults, mut report, .. } = built;
            builder = kept;
            self.table.send_replace(table);
            let is_open = self.doors.update((self.config.bridge_address, 0).into());
            self.doors.handover.serving.cancel();
            statuses.begin_pass(&faults);
            reminders.update(&faults);
            reported.update(&self.notices, faults);
            let mut watched = HashSet::from([api_service()]);
            watched.extend(report.fronts.iter().map(|front| front.service_key()));
            let mut writes = self.publish(&objects, &report.fronts, &mut statuses);
            writes.append(&mut report.writes);
            self.writes.send_replace(writes);
            let is_done =
                is_open && is_complete && !self.inputs.is_behind() && !statuses.is_waiting();
            let (sources, took) = (objects.sources.clone(), started.elapsed());
            drop((objects, report));
            let next_pass = async {
                // Passes take at most half of a processor, however many objects change.
                tokio::time::sleep(PASS_PAUSE.max(took)).await;
                tokio::select! {
                    () = self.inputs.wake.notified() => {}
                    () = tokio::time::sleep(RETRY_PAUSE), if !is_done => {}
                }
            };
            tokio::select! {
                () = next_pass => {}
                () = reminders.repeat(|it| self.notices.remind(it)) => {}
                () = self.follow_endpoints(&sources, &backends, &watched) => {}
            }
        }
    }

    /// Starts a pass if the endpoints of the `watched` Services change, which statuses list. Never returns.
    async fn follow_endpoints(
        &self,
        sources: &Sources,
        backends: &Backends,
        watched: &HashSet<ObjectKey>,
    ) {
        loop {
            self.inputs.endpoints_changed.notified().await;
            let changed = sources.take_changed();
            let updated = backends.update(sources, &changed);
            tracing::trace!(updated, "endpoints have changed");
            if !changed.is_disjoint(watched) {
                self.inputs.wake.notify_one();
            }
            tokio::time::sleep(PASS_PAUSE).await;
        }
    }

    /// The writes that tell where this server is reached, and which Ingresses it refuses.
    fn publish(
        &self,
        objects: &Objects,
        fronts: &[gateway::front::Front],
        statuses: &mut Statuses,
    ) -> Vec<Write> {
        let (Objects { owner, ingresses, sources, gateways, .. }, config) =
            (objects, &*self.config);
        let servers = sources.endpoints(&api_service(), &Locality::default());
        let servers = Vec::from_iter(servers.iter().map(|one| one.address.ip()));
        let mut writes = Vec::new();
        if let Some(objects) = gateways {
            let port_of = |door: &_| self.doors.open.get(door).map(|open| open.port);
            let publisher = gateway::publish::Publisher {
                config,
                objects,
                sources,
                servers: &servers,
                port_of: &port_of,
            };
            writes = publisher.writes(fronts);
        }
        let given = &config.status_addresses;
        let now = std::time::Instant::now();
        let classes = &self.inputs.classes;
        for one in ingresses {
            let published = one.status.published();
            // Traefik writes the addresses of its class, and would undo ours.
            let is_of_both = *owner != Owner::BuiltIn && is_of_traefik(one, classes);
            let addresses = if is_of_both && !published.is_empty() {
                published
            } else if given.is_empty() {
                ingress::status::addresses(one, config.address, &servers)
            } else {
                given.clone()
            };
            writes.extend(statuses.write(one, &addresses, now));
        }
        // An Ingress that has left our classes loses its error, and the given addresses.
        for one in self.inputs.foreign_ingresses(owner) {
            let mut addresses = one.status.published();
            if addresses == *given || is_displaced(&one, classes, owner) {
                addresses.clear();
            }
            writes.extend(statuses.write(&one, &addresses, now));
        }
        writes
    }
}

fn api_service() -> ObjectKey {
    ObjectKey::new("default", "kubernetes")
}

/// Works on another thread, because this one also accepts connections. `None` if the runtime ends.
async fn build(
    mut builder: Builder,
    config: Arc<Config>,
    objects: Arc<Objects>,
) -> Option<(Built, Builder)> {
    match base::task::spawn_blocking(move || (builder.build(&config, &objects), builder)).await {
        Ok(outcome) => Some(outcome),
        Err(error) => std::panic::resume_unwind(error.try_into_panic().ok()?),
    }
}
