//! One node: its Node object, the watch of its pods, and a worker for each of them.
//!
//! ```text
//!  watch of pods ──► registry of handles ◄── runtime events, relist
//!                        │ wake
//!                    one worker per pod uid ──► runtime, volumes, status
//! ```
//!
//! This task alone adds handles and starts workers. It never acts on a pod: it wakes the worker.
//! Orphans, which the runtime has and the API does not, get a handle too, marked as gone.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use base::order::CollectOrdered;
use base::spare::Spare;
use client::EventRecorder;
use client::cache::{Config, Event};
use futures::future::BoxFuture;
use futures::{FutureExt, StreamExt};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Api, Client};
use objects::Identity;
use tokio::sync::watch;
use tokio::task::{JoinError, JoinSet};
use tokio_util::sync::CancellationToken;

use crate::api_watch::{ApiWatch, Interrupted};
use crate::config::{ClusterDns, KubeletConfig};
use crate::device;
use crate::layout::Layout;
use crate::metrics::{Certificates, Metrics};
use crate::node::machine::Capacity;
use crate::node::registration::Registration;
use crate::node::usage::History;
use crate::pod::handle::Handle;
use crate::pod::packed::Model;
use crate::pod::policy::Policy;
use crate::pod::pull_records::PullRecords;
use crate::pod::references::ReferenceCache;
use crate::pod::service_cache::ServiceCache;
use crate::pod::shared::Shared;
use crate::pod::types::Pod;
use crate::pod::worker::{self, Scope};
use crate::provider::{self, Provider};
use crate::runtime::Runtime;
use crate::static_pods::manifest::{self, Manifests};
use crate::static_pods::{built_in, mirror};
use crate::volume::csi;

/// Interval of the search for orphaned pods, a safety net.
const RELIST_EVERY: Duration = Duration::from_secs(30);

/// The pods of one node, by uid. Read by the server, written by the kubelet alone.
#[derive(Clone, Default)]
pub struct Registry {
    handles: Arc<Mutex<HashMap<String, Arc<Handle>>>>,
    /// The longest grace period in seconds, once the node stops.
    halt: Arc<OnceLock<u16>>,
}

impl Registry {
    fn lock(&self) -> std::sync::MutexGuard<'_, HashMap<String, Arc<Handle>>> {
        self.handles.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Halts the pods that come from now on. A Job's replacement would otherwise start only to be interrupted.
    pub(crate) fn close(&self, max_grace_seconds: u16) {
        self.halt.get_or_init(|| max_grace_seconds);
    }

    pub fn get(&self, uid: &str) -> Option<Arc<Handle>> {
        self.lock().get(uid).cloned()
    }

    pub fn all(&self) -> Vec<Arc<Handle>> {
        self.lock().values().cloned().collect()
    }

    /// Lets pods that may wait for a plug-in or a device try again now.
    pub(crate) fn retry_all(&self) {
        self.all().iter().for_each(|handle| handle.references_changed());
    }

    pub fn len(&self) -> usize {
        self.lock().len()
    }

    pub fn is_empty(&self) -> bool {
        self.lock().is_empty()
    }

    /// The pod of that name. If an old one is still terminating, the one that the API has.
    pub fn find(&self, namespace: &str, name: &str) -> Option<Arc<Handle>> {
        let pods = self.lock();
        let named = |handle: &&Arc<Handle>| handle.is_named(namespace, name);
        pods.values().filter(named).min_by_key(|handle| handle.is_gone()).cloned()
    }
}

/// A node as the server sees it.
#[derive(Clone)]
pub struct NodeHandle {
    pub name: String,
    pub pods: Registry,
    pub runtime: Arc<dyn Runtime>,
    pub(crate) clock: base::clock::Clock,
    pub(crate) provider: &'static dyn Provider,
    pub layout: Layout,
    pub client: Client,
    pub cluster_dns: Option<ClusterDns>,
    pub capacity: Capacity,
    pub policy: Policy,
    pub eviction: crate::eviction::Policy,
    pub samples: Arc<History>,
    pub metrics: Arc<Metrics>,
    pub certificates: Certificates,
    /// `podLogsDir`.
    pub pod_logs: Option<std::path::PathBuf>,
    pub built_in: Option<Arc<dyn built_in::Parts>>,
    /// Parent directory of the provisioned volumes.
    pub local_volumes: Option<std::path::PathBuf>,
    pub(crate) disks: crate::volume::disks::Disks,
}

/// Clones are the same node, and one of them may run at a time.
#[derive(Clone)]
pub struct Kubelet {
    config: KubeletConfig,
    client: Client,
    registry: Registry,
    registered: tokio::sync::watch::Sender<bool>,
    metrics: Arc<Metrics>,
}

impl Kubelet {
    /// Does nothing before `run`. Must be called within a tokio runtime.
    pub fn new(config: KubeletConfig) -> Self {
        let client = (config.connector)(Identity::node(&config.node_name));
        let registered = tokio::sync::watch::Sender::new(false);
        Self { config, client, registry: Registry::default(), registered, metrics: Arc::default() }
    }

    pub fn handle(&self) -> NodeHandle {
        NodeHandle {
            name: self.config.node_name.clone(),
            pods: self.registry.clone(),
            runtime: self.config.runtime.clone(),
            clock: self.config.clock.clone(),
            provider: provider::of(&*self.config.runtime),
            layout: Layout::new(&self.config.root_dir),
            client: self.client.clone(),
            samples: Arc::default(),
            metrics: self.metrics.clone(),
            certificates: self.config.certificates.clone(),
            pod_logs: self.config.pod_logs.pods.clone(),
            built_in: self.config.built_in.clone(),
            local_volumes: self.config.local_volumes.clone(),
            disks: crate::volume::disks::Disks::new(&self.config),
            cluster_dns: self.config.cluster_dns.clone(),
            capacity: self.config.capacity.clone(),
            policy: self.config.policy.clone(),
            eviction: self.config.eviction.clone(),
        }
    }

    /// Becomes true once the Node is in the API.
    pub fn registered(&self) -> tokio::sync::watch::Receiver<bool> {
        self.registered.subscribe()
    }

    /// Runs until cancelled. Containers keep running: `Runtime::shutdown` stops them.
    ///
    /// When this has ended, panicked or been dropped, a clone may run in its place. It adopts the pods as
    /// the kubelet of a new process would, and [`Self::handle`] and [`Self::registered`] follow it.
    pub fn run(self, cancel: CancellationToken) -> BoxFuture<'static, ()> {
        Box::pin(self.run_until(cancel))
    }

    async fn run_until(self, cancel: CancellationToken) {
        let Self { config, client, registry, registered, metrics } = self;
        registry.lock().clear();
        registered.send_replace(false);
        // Background tasks end with this run, however it ends.
        let cancel = cancel.child_token();
        let _tasks = cancel.clone().drop_guard();
        let (name, rate) = (&config.node_name, config.policy.event_rate);
        let events =
            EventRecorder::start_at_rate(client.clone(), "kubelet", name, rate, cancel.clone())
                .with_clock(&config.clock);
        let (observed, own_node) = (watch::Sender::default(), watch::Sender::default());
        let registration = Registration::new(
            config.clone(),
            client.clone(),
            events.clone(),
            observed.subscribe(),
            own_node.clone(),
        );
        let version = config.runtime.version();
        let id_prefix = format!("{}://", version.split("://").next().unwrap_or(&version));
        let shared = Arc::new(Shared {
            provider: provider::of(&*config.runtime),
            references: ReferenceCache::new(client.clone()),
            pull_records: PullRecords::new(&config.root_dir),
            services: ServiceCache::new(client.clone(), cancel.clone()),
            layout: Layout::new(&config.root_dir),
            node_ips: Mutex::new(config.node_ips()),
            allocatable: config.allocatable().list(),
            pods: registry.clone(),
            pod_model: Model::default(),
            mirrors: watch::Sender::default(),
            resizing: tokio::sync::Mutex::default(),
            csi: csi::Csi::default(),
            devices: device::Devices::default(),
            observed,
            own_node,
            bin_sizes: Default::default(),
            metrics,
            id_prefix,
            client,
            events,
            config,
        });
        let manifests = watch::Sender::new(Manifests::new());
        let (source, node) = (&shared.config.static_pods, &shared.config.node_name);
        // Before the first search for orphans, which they would be taken for.
        manifests.send_replace(
            source
                .iter()
                .flat_map(|source| manifest::read(source, node, &Manifests::new()))
                .collect_map(),
        );
        let pods = Pods {
            shared: shared.clone(),
            manifests: manifests.subscribe(),
            registry,
            undecodable: HashSet::new(),
            workers: JoinSet::new(),
            cancel: cancel.clone(),
        };
        let upkeep = cancel.run_until_cancelled(Box::pin(keep_up(
            &shared,
            manifests,
            registered.subscribe(),
        )));
        // A box has its future once, where `join!` would have it twice, and only until it has ended.
        let parts = Box::pin(built_in::run(&shared, registered.subscribe(), &cancel));
        let registration = Box::pin(registration.run(cancel.clone(), registered));
        tokio::join!(registration, Box::pin(pods.run()), upkeep, parts);
    }
}

/// Static pods' files and mirrors, and the host.
async fn keep_up(
    shared: &Shared,
    manifests: watch::Sender<Manifests>,
    registered: watch::Receiver<bool>,
) {
    let files = async {
        if let Some(source) = &shared.config.static_pods {
            Box::pin(manifest::follow(source, &shared.config.node_name, &manifests)).await;
        }
    };
    let host = shared.provider.keep_up(shared, registered);
    let mirrors = mirror::run(shared, manifests.subscribe());
    tokio::join!(files, host, mirrors, crate::node::host::follow(shared));
}

struct Pods {
    manifests: watch::Receiver<Manifests>,
    shared: Arc<Shared>,
    registry: Registry,
    /// Uids of the pods that did not decode in the last list. They may lack a handle, but are no orphans.
    undecodable: HashSet<String>,
    /// Each returns its pod's uid.
    workers: JoinSet<String>,
    cancel: CancellationToken,
}

/// A list of pods that is under way.
#[derive(Default)]
struct Listed {
    pods: Vec<Pod>,
    /// Uids of the pods that did not decode.
    undecodable: HashSet<String>,
}

impl Pods {
    async fn run(mut self) {
        let api: Api<Pod> = Api::all(self.shared.client.clone());
        let selector = format!("spec.nodeName={}", self.shared.config.node_name);
        let mut stream = ApiWatch::new(api, Config::fields(&selector));
        let mut events = self.shared.config.runtime.subscribe();
        let first_relist = tokio::time::Instant::now() + RELIST_EVERY;
        let mut relist = tokio::time::interval_at(first_relist, RELIST_EVERY);
        relist.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        let cancel = self.cancel.clone();
        let mut listed = Listed::default();
        let mut synced = false;
        self.sync_static();
        loop {
            tokio::select! {
                () = cancel.cancelled() => break,
                event = stream.next() => match event {
                    None => break,
                    Some(event) => {
                        let first = !synced;
                        synced |= self.apply_event(event, &mut listed);
                        if first && synced {
                            Box::pin(self.end_orphans()).await;
                        }
                    }
                },
                Some(event) = events.recv() => {
                    if let Some(handle) = self.registry.get(&event.pod_uid) {
                        handle.wake();
                    }
                }
                Ok(()) = self.manifests.changed() => self.sync_static(),
                _ = relist.tick(), if synced && self.resyncs() => Box::pin(self.end_orphans()).await,
                Some(done) = self.workers.join_next() => self.finished(done),
            }
        }
        self.workers.shutdown().await;
    }

    /// False if nothing happens in the runtime without a worker's knowledge.
    fn resyncs(&self) -> bool {
        self.shared.provider.profile().resync_interval.is_some()
    }

    /// True at the end of a list, when every pod of the node is known.
    fn apply_event(&mut self, event: Result<Event<Pod>, Interrupted>, listed: &mut Listed) -> bool {
        match event {
            Ok(Event::ListStarted) => *listed = Listed::default(),
            Ok(Event::Listed(pod)) => listed.pods.push(pod),
            Ok(Event::ListedUndecodable(pod)) => _ = listed.undecodable.insert(pod.uid),
            Ok(Event::ListEnded) => {
                let Listed { pods, undecodable } = std::mem::take(listed);
                let mut listed = undecodable.clone();
                listed.extend(pods.iter().map(|pod| pod.uid().to_owned()));
                self.undecodable = undecodable;
                self.shared.provider.restore(&self.shared, &pods);
                pods.into_iter().for_each(|pod| self.upsert(pod));
                for (uid, handle) in self.registry.lock().iter() {
                    if !handle.is_static() && !listed.contains(uid) {
                        handle.mark_gone();
                    }
                }
                self.shared
                    .mirrors
                    .send_modify(|all| all.retain(|_, pod| listed.contains(pod.uid())));
                return true;
            }
            Ok(Event::Changed(pod)) => self.upsert(pod),
            Ok(Event::Deleted(pod)) => self.remove(&pod.key(), pod.uid()),
            Ok(Event::DeletedUndecodable(pod)) => self.remove(&pod.key.to_string(), &pod.uid),
            Ok(Event::ChangedUndecodable(_) | Event::Reached(_)) => {}
            Err(error) => {
                tracing::warn!(node = self.shared.config.node_name, %error, "watch of pods");
            }
        }
        false
    }

    fn remove(&mut self, key: &str, uid: &str) {
        self.undecodable.remove(uid);
        self.shared.mirrors.send_if_modified(|all| all.remove(key).is_some());
        if let Some(handle) = self.registry.get(uid) {
            handle.mark_gone();
        }
    }

    fn upsert(&mut self, mut pod: Pod) {
        if self.resyncs() {
            pod.source = None; // Its worker is never quiet.
        }
        let pod = Arc::new(pod);
        if pod.annotation(mirror::ANNOTATION).is_some() {
            return self.shared.mirrors.send_modify(|all| _ = all.insert(pod.key(), pod));
        }
        match self.registry.get(pod.uid()) {
            Some(handle) => handle.update_from_watch(pod),
            None => self.start(pod, false),
        }
    }

    /// A changed static pod starts once the old one has ended: they may need the same ports and files.
    fn sync_static(&mut self) {
        if self.shared.config.static_pods.is_none() {
            return;
        }
        let mut wanted = self.manifests.borrow().clone();
        for handle in self.registry.all().iter().filter(|handle| handle.is_static()) {
            let pod = handle.pod();
            if wanted.remove(&pod.key()).is_none_or(|manifest| manifest.pod.uid() != pod.uid()) {
                handle.mark_gone();
            }
        }
        for manifest in wanted.into_values() {
            if self.registry.get(manifest.pod.uid()).is_none() {
                self.start(manifest.pod, false);
            }
        }
    }

    fn start(&mut self, pod: Arc<Pod>, gone: bool) {
        let (uid, has_begun) = (pod.uid().to_owned(), pod.status.start_time.is_some());
        let handle = Arc::new(Handle::new(pod, gone));
        if let Some(seconds) = self.registry.halt.get() {
            handle.halt(*seconds);
        }
        if has_begun {
            // After a restart, all pods of a process wait for their first round at the same time.
            handle.pack(&self.shared.pod_model);
        }
        self.registry.lock().insert(uid.clone(), handle.clone());
        let scope = Scope { shared: self.shared.clone(), handle };
        self.workers.spawn(worker::run(scope).map(|()| uid));
    }

    fn finished(&mut self, done: Result<String, JoinError>) {
        let uid = match done.map_err(JoinError::try_into_panic) {
            Ok(uid) => uid,
            // Workers outlive their panics. Should one not, its pod must not stay without care.
            Err(Ok(panic)) => std::panic::resume_unwind(panic),
            Err(Err(_)) => return, // The process is ending.
        };
        let ended = self.registry.lock().remove(&uid);
        if let Some(pod) = ended.and_then(|handle| handle.take_successor()) {
            self.start(pod, false);
        }
        self.registry.lock().release_spare();
        self.sync_static();
    }

    fn is_orphan(&self, uid: &str) -> bool {
        self.registry.get(uid).is_none() && !self.undecodable.contains(uid)
    }

    /// Stops pods of the runtime that the API does not bind to this node, and removes directories of
    /// pods that neither knows.
    async fn end_orphans(&mut self) {
        let sandboxes = match self.shared.config.runtime.list_pod_sandboxes().await {
            Ok(sandboxes) => sandboxes,
            Err(error) => {
                tracing::warn!(%error, "sandboxes not listed");
                return;
            }
        };
        for sandbox in sandboxes {
            if self.is_orphan(&sandbox.uid) {
                tracing::info!(
                    pod = format!("{}/{}", sandbox.namespace, sandbox.name),
                    uid = sandbox.uid,
                    "stopping a pod that is not in the API"
                );
                self.start(orphan(&sandbox.namespace, &sandbox.name, &sandbox.uid), true);
            }
        }
        let pods = self.shared.provider.pods_with_files(&self.shared.layout).await;
        let pods =
            pods.inspect_err(|error| tracing::warn!(%error, "directories of pods not listed"));
        for pod in pods.unwrap_or_default() {
            if self.is_orphan(&pod.uid) {
                self.start(orphan(&pod.namespace, &pod.name, &pod.uid), true);
            }
        }
    }
}

/// A pod of which only the identity is known.
fn orphan(namespace: &str, name: &str, uid: &str) -> Arc<Pod> {
    let metadata = ObjectMeta {
        namespace: Some(namespace.to_owned()),
        name: Some(name.to_owned()),
        uid: Some(uid.to_owned()),
        ..ObjectMeta::default()
    };
    Arc::new(Pod { metadata, ..Pod::default() })
}
