//! The proxy's task. Changes that arrive during a sync go into the next one together.

use std::collections::{BTreeSet, HashMap};
use std::io::ErrorKind;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use base::task::BoxFuture;
use client::backoff::{Backoff, Bounds};
use client::cache::Config as Selectors;
use client::light::Node;
use client::{Cache, ObjectKey};
use network::firewall::Changes;
use tokio::sync::{Notify, watch};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::config::{Config, Mode};
use crate::health::{Health, Pages};
use crate::model::{
    Claims, Endpoint, Frontend, HostAddresses, Locality, MAX_PAIRS, Plan, is_relayed,
};
use crate::notices::{Fault, Reported};
use crate::objects::{self, addresses, label};
use crate::other_nodes::NodeWatch;
use crate::sources::Sources;
use crate::userspace::Listeners;
use crate::views::{Service, ServiceCidr};
use crate::{Dataplane, Embedding, Error, LocalDns, Notices, Settings, program};

/// The user that the proxy acts as.
pub const USER: &str = "system:kube-proxy";
/// Leaves out the Services of other proxies, and the slices of headless ones.
const PROXIED: &str = "!service.kubernetes.io/service-proxy-name,!service.kubernetes.io/headless";
const RETRY: Bounds = Bounds { base: Duration::from_millis(100), max: Duration::from_secs(30) };
/// Time without the lists from the API after which the log says so.
const SLOW_START: Duration = Duration::from_secs(30);
/// Time between looks for a change of the host's firewalls, which may have removed the rules.
const FIREWALL_PERIOD: Duration = Duration::from_secs(10);
/// Early attempts at a taken port of loopback: the built-in Ingress closes its own just after Traefik is ready.
const LOOPBACK_ATTEMPTS: u8 = 15;
const LOOPBACK_PAUSE: Duration = Duration::from_secs(1);

pub struct Options {
    pub client: kube::Client,
    pub notices: Notices,
    pub config: watch::Receiver<Config>,
    pub embedding: Option<Embedding>,
}

struct Proxy {
    options: Options,
    sources: Sources,
    node: Cache<Node>,
    all_nodes: NodeWatch,
    service_ranges: Cache<ServiceCidr>,
    settings: Settings,
    here: Locality,
    host: HostAddresses,
    claims: Claims,
    /// Frontends whose change has not been carried out.
    pending: BTreeSet<Frontend>,
    /// The Services that are served in part only.
    too_large: HashMap<ObjectKey, Reported>,
    dataplane: Arc<Mutex<Dataplane>>,
    listeners: Listeners,
    /// The rest of [`LOOPBACK_ATTEMPTS`].
    loopback_attempts: u8,
    health: Health,
}

struct Firewalls {
    changes: Changes,
    look_at: Instant,
}

impl Firewalls {
    /// Also returns for the proxy's own changes. Safe to cancel.
    async fn changed(&mut self) {
        if network::node_netns::is_separate() {
            return std::future::pending().await; // No other program writes rules there.
        }
        loop {
            tokio::time::sleep_until(self.look_at + FIREWALL_PERIOD).await;
            self.look_at = Instant::now();
            if self.changes.happened() {
                return;
            }
        }
    }
}

/// Serves the cluster's Services on this node until `stop`. The rules stay, so that traffic flows
/// during a restart.
pub fn run(options: Options, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(serve(options, Health::default(), stop))
}

/// As [`run`], but the caller serves the health port and the metrics port.
pub fn run_with_pages(
    options: Options,
    pages: Pages,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(serve(options, pages.into(), stop))
}

async fn serve(options: Options, health: Health, stop: CancellationToken) {
    // Its caches end with this call, also after a panic.
    let stop = stop.child_token();
    let _caches = stop.clone().drop_guard();
    let (services_changed, node_changed) = (Arc::default(), Arc::default());
    let mut proxy = Proxy::new(options, health, &services_changed, &node_changed, &stop);
    if stop.run_until_cancelled(proxy.listed()).await.is_none() {
        return;
    }
    proxy.read_settings().await;
    let dns = proxy.options.embedding.as_ref().map(|cluster| cluster.dns.clone());
    let mut dns = dns.unwrap_or_default().subscribe();
    let mut backoff = Backoff::new(RETRY);
    let mut check_at = Instant::now() + proxy.settings.config.sync_period;
    let mut firewalls = Firewalls { changes: Changes::default(), look_at: Instant::now() };
    // A sync is never cancelled: its blocking part would go on, and write after the rules were removed.
    while !stop.is_cancelled() {
        match proxy.sync().await {
            true => backoff.reset(),
            false => check_at = Instant::now() + backoff.next(1.0),
        }
        let Config { min_sync_period, sync_period, .. } = proxy.settings.config;
        check_at = check_at.min(Instant::now() + sync_period);
        if !min_sync_period.is_zero() {
            stop.run_until_cancelled(tokio::time::sleep(min_sync_period)).await;
        }
        tokio::select! {
            () = stop.cancelled() => {}
            () = services_changed.notified() => {}
            () = node_changed.notified() => proxy.read_settings().await,
            Ok(()) = proxy.options.config.changed() => proxy.read_settings().await,
            Ok(()) = dns.changed() => proxy.plan(LocalDns::service()),
            () = tokio::time::sleep(LOOPBACK_PAUSE), if proxy.loopback_attempts > 0 => {
                proxy.loopback_attempts -= 1;
                proxy.pending.extend(proxy.listeners.failed());
            }
            () = firewalls.changed() => proxy.check().await,
            () = tokio::time::sleep_until(check_at) => {
                check_at = Instant::now() + sync_period;
                proxy.check().await;
            }
        }
    }
    proxy.listeners.close_all().await;
}

impl Proxy {
    fn new(
        options: Options,
        health: Health,
        services_changed: &Arc<Notify>,
        node_changed: &Arc<Notify>,
        stop: &CancellationToken,
    ) -> Self {
        let client = &options.client;
        let own = Selectors::fields(&format!("metadata.name={}", options.notices.node_name()));
        let proxied = Selectors { label_selector: Some(PROXIED.to_owned()), field_selector: None };
        Self {
            sources: Sources::start(client, proxied, services_changed, stop),
            node: objects::watch(client, own, node_changed, stop),
            all_nodes: NodeWatch::new(client, node_changed, stop),
            service_ranges: match options.embedding {
                Some(_) => Cache::default(),
                None => objects::watch(client, Selectors::default(), node_changed, stop),
            },
            options,
            settings: Settings::default(),
            here: Locality::default(),
            host: HostAddresses::default(),
            claims: Claims::default(),
            pending: BTreeSet::new(),
            too_large: HashMap::new(),
            dataplane: Arc::default(),
            listeners: Listeners::default(),
            loopback_attempts: 0,
            health,
        }
    }

    /// Rules from a partial list would cut off Services that an earlier run serves.
    async fn listed(&self) {
        let all = || async { tokio::join!(self.sources.synced(), self.node.synced()) };
        while tokio::time::timeout(SLOW_START, all()).await.is_err() {
            tracing::warn!(
                "the proxy cannot list Services, EndpointSlices and Nodes: check that the API answers \
                 and that its user has the role system:node-proxier"
            );
        }
    }

    async fn in_kernel<T: Send + 'static>(
        &self,
        work: impl FnOnce(&mut Dataplane) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let shared = self.dataplane.clone();
        program::on_node(move || work(&mut shared.lock().unwrap_or_else(PoisonError::into_inner)))
            .await
    }

    async fn read_settings(&mut self) {
        let node = self.node.list().pop();
        let node = node.as_deref();
        self.health.state().node_eligible = !node.is_some_and(is_leaving);
        let zone = node.and_then(|node| label(node, "topology.kubernetes.io/zone")).unwrap_or("");
        let (name, further_nodes) =
            (self.options.notices.node_name(), self.here.further_nodes.clone());
        let here = Locality { node: name.into(), zone: zone.into(), further_nodes };
        let ranges = self.service_ranges.list();
        let ranges = ranges.iter().flat_map(|one| addresses(&one.spec.cidrs)).collect();
        let config = self.options.config.borrow_and_update().clone();
        let settings = Settings::new(config, self.options.embedding.clone(), node, ranges);
        let host = settings.host_addresses(node, self.all_nodes.others(&here.node));
        if host != self.host {
            self.host = host;
            self.sources.mark_all_changed();
        }
        if (&settings, &here) != (&self.settings, &self.here) {
            (self.settings, self.here) = (settings, here);
            self.sources.mark_all_changed();
            self.listeners.close_all().await;
        }
    }

    /// Periodic repair of what no event tells of: removed rules, freed ports, new addresses of the node.
    async fn check(&mut self) {
        self.read_settings().await;
        self.listeners.yield_to_published().await;
        self.pending.extend(self.listeners.failed());
        let maintain = |dataplane: &mut Dataplane| {
            dataplane.maintain();
            Ok(())
        };
        let _ = self.in_kernel(maintain).await; // The sync that follows fails alike, and reports.
    }

    /// False if it has to be repeated.
    async fn sync(&mut self) -> bool {
        let started = Instant::now();
        // A node is listed before it has endpoints, so no route depends on an older list.
        self.here.further_nodes =
            self.options.embedding.iter().flat_map(Embedding::further_nodes).collect();
        for service in self.sources.take_changed() {
            self.plan(service);
        }
        let result = self.carry_out().await;
        if let Err(error) = &result {
            self.options.notices.about_node("FailedSync", format!("Services are stale: {error}"));
        }
        self.health.state().synced(result.as_ref().ok().copied(), started.elapsed());
        self.health.listen(&self.settings, &self.options.notices).await;
        result.is_ok()
    }

    fn plan(&mut self, key: ObjectKey) {
        let mut endpoints = self.sources.endpoints(&key, &self.here);
        if let Some(api) = self.options.embedding.as_ref().and_then(|cluster| cluster.api)
            && (&*key.namespace, &*key.name) == ("default", "kubernetes")
        {
            endpoints = vec![Endpoint::on_node("https", api)];
        }
        if let Some(cluster) =
            self.options.embedding.as_ref().filter(|_| key == LocalDns::service())
        {
            cluster.dns.redirect(&mut endpoints, &self.sources.built_in_dns().0);
        }
        let service = self.sources.services.get(&key);
        let mut plan = service
            .as_ref()
            .map(|service| Plan::on_host(service, &endpoints, &self.host))
            .unwrap_or_default();
        plan.confine(&self.settings.config);
        if self.settings.exposes_external_addresses() {
            plan.retain_external(|ip| ip.is_loopback() || network::reach::gateways().contains(&ip));
        }
        if plan.routes.iter().any(|(_, route)| route.has_chosen_address()) {
            self.all_nodes.start();
        }
        self.report_size(&key, service, &plan);
        self.pending.extend(self.claims.set(&key, plan.routes));
        match plan.health_check {
            Some(check) => self.health.state().checks.insert(key, check),
            None => self.health.state().checks.remove(&key),
        };
    }

    fn report_size(&mut self, key: &ObjectKey, service: Option<Arc<Service>>, plan: &Plan) {
        let ports = plan.cut_at.map(|port| {
            format!("its ports from {port} on are not served; give it fewer ports, addresses, source ranges or endpoints")
        });
        let endpoints = self.sources.has_too_many_endpoints(key).then(|| {
            format!("only {MAX_PAIRS} pairs of a port and an endpoint get traffic; split it into several Services")
        });
        let fault = |message| Some(Fault { object: service.clone()?, reason: "TooLarge", message });
        let faults: Vec<_> = ports.into_iter().chain(endpoints).filter_map(fault).collect();
        if faults.is_empty() {
            self.too_large.remove(key);
        } else {
            self.too_large.entry(key.clone()).or_default().update(&self.options.notices, faults);
        }
    }

    /// Node ports are bound before they get rules; other addresses can be bound only once they exist.
    async fn carry_out(&mut self) -> Result<Mode, Error> {
        let reserves_node_ports = !self.settings.config.shares_node_ports;
        let mut routes = vec![];
        for frontend in self.pending.clone() {
            let mut route = self.claims.route(&frontend).cloned();
            if frontend.is_node_port() && reserves_node_ports {
                self.listen(frontend).await;
                // On a shared host, a rule must not take over another program's port.
                let is_shared = self.options.embedding.is_some();
                route.take_if(|_| is_shared && self.listeners.is_taken(&frontend));
            }
            route.take_if(|route| is_relayed(&frontend, route));
            routes.push((frontend, route));
        }
        let settings = self.settings.clone();
        let apply = move |dataplane: &mut Dataplane| {
            dataplane.configure(settings);
            Ok((dataplane.apply(routes)?, dataplane.take_warnings()))
        };
        let (mode, warnings) = self.in_kernel(apply).await?;
        for warning in warnings {
            self.options.notices.about_node("ProxyDegraded", warning);
        }
        for frontend in std::mem::take(&mut self.pending) {
            let has_socket = mode == Mode::Userspace
                || self.claims.route(&frontend).is_some_and(|route| is_relayed(&frontend, route));
            match (frontend.is_node_port() && reserves_node_ports, has_socket) {
                (true, _) => {}
                (false, true) => self.listen(frontend).await,
                (false, false) => _ = self.listeners.set(frontend, None, &self.settings).await,
            }
        }
        Ok(mode)
    }

    async fn listen(&mut self, frontend: Frontend) {
        let route = self.claims.route(&frontend);
        let Err(error) = self.listeners.set(frontend, route, &self.settings).await else { return };
        if frontend.address.ip().is_loopback() && error.kind() == ErrorKind::AddrInUse {
            tracing::info!("a load balancer leaves {frontend} to the program that has it");
            self.loopback_attempts = LOOPBACK_ATTEMPTS;
            return;
        }
        // That node serves the address.
        let is_elsewhere = route.is_some_and(|route| route.port.is_of_other_node);
        if is_elsewhere && error.kind() == ErrorKind::AddrNotAvailable {
            return;
        }
        let advice = match error.kind() {
            ErrorKind::AddrInUse => "; stop the program that has the port, or choose another",
            ErrorKind::PermissionDenied | ErrorKind::AddrNotAvailable => "; that needs root",
            _ => "",
        };
        let owner = self.claims.get(&frontend).and_then(|(key, _)| self.sources.services.get(key));
        if let Some(service) = owner {
            let message = format!("cannot listen on {frontend}: {error}{advice}");
            self.options.notices.about(&*service, "FailedToListen", message);
        }
    }
}

fn is_leaving(node: &Node) -> bool {
    node.metadata.deletion_timestamp.is_some()
        || node.spec.taints.iter().any(|one| one.key == "ToBeDeletedByClusterAutoscaler")
}
