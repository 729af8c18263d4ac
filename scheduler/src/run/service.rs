//! The scheduler's configuration and main loop.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use base::clock::Clock;
use base::task::{BoxFuture, catch_panic};
use client::cache::Object;
use client::{Cache, Connector, Delta, EventRecorder};
use objects::Identity;
use tokio::sync::Notify;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use tracing::Instrument;

use super::bind;
use super::core::{Core, Step, span};
use super::demand::Demand;
use super::metrics::Metrics;
use super::report::Report;
use super::sources::Sources;
use super::writes::Writes;
use crate::cluster::{Objects, PodInfo};
use crate::configuration::ProfileSettings;
use crate::extender::{Extender, consult};
use crate::framework::{Events, Profile};
use crate::plugins::{DefaultBinder, DynamicResources, VolumeBinding};
use crate::queue::Popped;

/// Maximum number of concurrent bindings and condition writes. Deciding is a hundred times faster
/// than writing, so without a limit a burst of pods would become as many tasks.
const MAX_WRITES: usize = 100;

/// Decisions between two yields to the runtime.
const BATCH: usize = 32;

pub struct Config {
    pub connector: Connector,
    /// Variations of `profile`, each for one `schedulerName`. Without any it is used as it is.
    pub profiles: Vec<ProfileSettings>,
    /// Share of the nodes to find feasible before the best is chosen, in percent; 0 adapts it to
    /// the size of the cluster, as upstream does.
    pub percentage_of_nodes_to_score: u8,
    /// Seed of the random choice between equal nodes.
    pub seed: u64,
    /// The plug-ins. Without Bind plug-ins the default binder is added.
    pub profile: Profile,
    pub extenders: Vec<Arc<Extender>>,
    pub metrics: Option<Metrics>,
    /// Dates conditions, allocations and events. The short pauses between attempts stay real.
    pub clock: Clock,
}

impl Config {
    /// The default scheduler.
    pub fn new(connector: Connector) -> Self {
        Self {
            connector,
            profiles: Vec::new(),
            percentage_of_nodes_to_score: 0,
            seed: rand::random(),
            profile: Profile::default_plugins(),
            extenders: Vec::new(),
            metrics: None,
            clock: Clock::default(),
        }
    }
}

/// State shared by the loop, the handlers of the caches and the bindings.
pub(super) struct Shared {
    core: Mutex<Core>,
    pub profile: Profile,
    /// Signals that the queue may have a pod to schedule.
    pub changed: Notify,
    pub report: Report,
    volumes: Arc<VolumeBinding>,
    devices: Arc<DynamicResources>,
    /// Empty unless an extender wants them.
    whole_nodes: Objects,
    pub metrics: Option<Metrics>,
}

impl Shared {
    /// Never held across an await.
    pub fn core(&self) -> MutexGuard<'_, Core> {
        self.core.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn attempted(&self, pod: &PodInfo, result: &str, started: Instant) {
        if let Some(metrics) = &self.metrics {
            metrics.attempted(&self.profile.of(pod).name, result, started);
        }
    }

    /// True if the cache still has this pod, with the same uid, without a node.
    pub fn is_pending(&self, pod: &PodInfo) -> bool {
        let current = self.report.pods.get(&pod.key);
        current.is_some_and(|current| {
            current.metadata.uid.as_deref() == Some(&*pod.uid) && current.spec.node_name.is_none()
        })
    }
}

/// Schedules pods as `system:kube-scheduler` until `cancel` is cancelled, which aborts the bindings
/// under way: the next scheduler reads from the API which of them succeeded. Also ends after a panic
/// that may have left its state inconsistent.
pub fn run(config: Config, cancel: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let token = cancel.child_token();
        // Stops caches and recorder however this function ends.
        let _guard = token.clone().drop_guard();
        cancel.run_until_cancelled(schedule(config, token)).await;
    })
}

async fn schedule(config: Config, token: CancellationToken) {
    let identity = Identity::new("system:kube-scheduler", &["system:authenticated"]);
    let client = (config.connector)(identity);
    let mut profile = config.profile;
    if profile.bind.is_empty() {
        profile.bind.push(Arc::new(DefaultBinder(client.clone())));
    }
    profile.extend(&config.extenders);
    let sources = Sources::start(&client, &config.clock, &token);
    let whole_nodes = match config.extenders.iter().any(|extender| extender.needs_whole_nodes()) {
        true => sources.demand.start_whole_nodes().await,
        false => Objects::default(),
    };
    let profile = sources.profiles(profile, &config.profiles);
    let recorder =
        EventRecorder::start(client.clone(), &profile.name, "", token).with_clock(&config.clock);
    let mut core = Core::new(config.percentage_of_nodes_to_score, config.seed);
    core.cluster.budgets = sources.budgets.clone();
    core.cluster.owners = sources.demand.owners.clone();
    let shared = Arc::new(Shared {
        core: Mutex::new(core),
        changed: Notify::new(),
        report: Report {
            client,
            recorder,
            pods: sources.pods.clone(),
            scheduler: profile.name.clone(),
            clock: config.clock,
        },
        profile,
        volumes: sources.volume_binding.clone(),
        devices: sources.demand.devices.clone(),
        whole_nodes,
        metrics: config.metrics,
    });
    if let Some(metrics) = &shared.metrics {
        metrics.pending.0.send_replace(Arc::downgrade(&shared));
    }
    subscribe(&shared, &sources.nodes, |shared, delta| {
        shared.core().node_changed(delta, &shared.profile)
    });
    subscribe(&shared, &sources.namespaces, |shared, delta| {
        shared.core().namespace_changed(delta, &shared.profile)
    });
    subscribe(&shared, &sources.pods, |shared, delta| {
        shared.core().pod_changed(delta, &shared.profile, Instant::now())
    });
    subscribe(&shared, &sources.storage.claims, storage_changed);
    subscribe(&shared, &sources.storage.volumes, storage_changed);
    subscribe(&shared, &sources.storage.classes, storage_changed);
    // Scheduling before all assigned pods are known would overcommit nodes.
    sources.synced().await;
    tracing::info!(nodes = sources.nodes.len(), pods = sources.pods.len(), "scheduler ready");
    tokio::select! {
        () = work(shared.clone()) => tracing::error!("the scheduler ends: a panic has interrupted a change of its state"),
        () = meet_demand(&shared, &sources.demand) => {}
    }
}

/// Starts each group of caches when a pod asks for it. Never returns.
async fn meet_demand(shared: &Arc<Shared>, demand: &Demand) {
    let ungate = || {
        shared.core().queue.ungate(&shared.profile);
        shared.changed.notify_one();
    };
    let owners = async {
        demand.owners.requested().await;
        demand.start_owners().await;
        ungate();
    };
    let csi = async {
        demand.csi.requested().await;
        let csi = demand.start_csi().await;
        subscribe(shared, &csi.nodes, storage_changed);
        subscribe(shared, &csi.drivers, storage_changed);
        subscribe(shared, &csi.capacities, storage_changed);
        subscribe(shared, &csi.attachments, storage_changed);
        ungate();
    };
    let devices = async {
        demand.devices.caches.requested().await;
        let devices = demand.start_devices().await;
        subscribe(shared, &devices.slices, inventory_changed);
        subscribe(shared, &devices.taint_rules, inventory_changed);
        subscribe(shared, &devices.claims, |shared, _| devices_changed(shared));
        subscribe(shared, &devices.classes, |shared, _| devices_changed(shared));
        ungate();
    };
    tokio::join!(owners, csi, devices, std::future::pending::<()>());
}

fn inventory_changed<K>(shared: &Shared, _: &Delta<K>) {
    shared.devices.invalidate();
    devices_changed(shared);
}

fn devices_changed(shared: &Shared) {
    shared.devices.wake();
    shared.core().retry_all(Events::DEVICES, &shared.profile);
}

fn subscribe<K: Object>(shared: &Arc<Shared>, cache: &Cache<K>, handler: fn(&Shared, &Delta<K>)) {
    // The caches own the handlers, and `shared` owns caches: a strong reference would be a cycle.
    let weak = Arc::downgrade(shared);
    cache.on_change(move |delta| {
        let Some(shared) = weak.upgrade() else { return };
        // A panic under the mutex poisons it, which the loop has to see.
        _ = catch_unwind(AssertUnwindSafe(|| handler(&shared, delta)));
        shared.changed.notify_one();
    });
}

fn storage_changed<K>(shared: &Shared, _: &Delta<K>) {
    shared.volumes.wake();
    shared.core().retry_all(Events::STORAGE, &shared.profile);
}

/// Schedules as long as there are pods and free write slots, then sleeps until something changes,
/// becomes due, or is written. Returns once the mutex is poisoned.
async fn work(shared: Arc<Shared>) {
    let mut writes = Writes::default();
    loop {
        let mut due = None;
        let mut idle = false;
        for _ in 0..BATCH {
            if shared.core.is_poisoned() {
                return;
            }
            // A slow provisioner must not take the slots of other pods.
            if writes.count() >= MAX_WRITES + shared.volumes.waiting() + shared.devices.waiting() {
                idle = true;
                break;
            }
            let started = Instant::now();
            let step = shared.core().step(&shared.profile, started);
            match step {
                Step::Idle(at) => {
                    (due, idle) = (at, true);
                    break;
                }
                Step::Consult { popped, offered } => {
                    let span = span(&popped.pod);
                    let step = ask_extenders(&shared, popped, offered).instrument(span).await;
                    perform(&shared, step, started, &mut writes);
                }
                step => perform(&shared, step, started, &mut writes),
            }
        }
        if !idle {
            tokio::task::yield_now().await;
            continue;
        }
        tokio::select! {
            () = shared.changed.notified() => {}
            () = sleep_until(due) => {}
            Some(()) = writes.ended() => {}
        }
    }
}

/// One pod at a time, as upstream: extenders account for what their earlier answers gave away.
async fn ask_extenders(shared: &Shared, popped: Popped, offered: Vec<Arc<str>>) -> Step {
    let (profile, client) = (&shared.profile, &shared.report.client);
    let advice =
        catch_panic(consult(&profile.extenders, client, &shared.whole_nodes, &popped.pod, offered))
            .await;
    match advice.unwrap_or_else(|panic| Err(panic.into())) {
        Ok(advice) => shared.core().conclude(profile, popped, advice, Instant::now()),
        Err(error) => shared.core().fail(popped.pod, error, Instant::now()),
    }
}

fn perform(shared: &Arc<Shared>, step: Step, started: Instant, writes: &mut Writes) {
    if let Some(metrics) = &shared.metrics
        && !matches!(step, Step::Failed { .. })
    {
        metrics.algorithm.observe(started.elapsed().as_secs_f64());
        if let Step::Refused { evict, .. } = &step
            && !evict.is_empty()
        {
            metrics.victims.observe(evict.len() as f64);
        }
    }
    match step {
        Step::Bind { pod, node, holds } => {
            let _span = span(&pod).entered();
            writes.spawn(pod.uid.clone(), bind::bind(shared.clone(), pod, node, holds, started));
        }
        Step::Failed { pod, error } => {
            let (_span, shared) = (span(&pod).entered(), shared.clone());
            shared.attempted(&pod, "error", started);
            writes
                .spawn(pod.uid.clone(), async move { shared.report.not_bound(&pod, &error).await });
        }
        Step::Refused { pod, refusal, evict, node } => {
            let _span = span(&pod).entered();
            shared.attempted(&pod, "unschedulable", started);
            let (shared, deallocation) = (shared.clone(), shared.devices.deallocate(&pod));
            writes.spawn(pod.uid.clone(), async move {
                let message = refusal.error.to_string();
                tracing::debug!(message, "unschedulable");
                for victim in &evict {
                    let node = node.as_deref().unwrap_or_default();
                    shared.report.preempt(victim, &pod, node).await;
                }
                shared.report.unschedulable(&pod, &message, node.as_deref()).await;
                if let Some(deallocation) = deallocation {
                    deallocation.await;
                    devices_changed(&shared);
                }
            });
        }
        Step::Idle(_) | Step::Consult { .. } | Step::Placed => {}
    }
}

async fn sleep_until(due: Option<Instant>) {
    match due {
        Some(due) => tokio::time::sleep_until(due).await,
        None => std::future::pending().await,
    }
}
