//! The task that keeps the policy table current.

use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::Cache;
use client::cache::Config as Selectors;
use client::light::{Namespace, Node, Pod};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::dns::Dns;
use super::gate::Verdicts;
use super::proxies::Proxies;
use super::rules::{Chain, Direction};
use super::start::remember;
use super::table::{self, remove};
use super::views::Policy;
use super::world::{World, prune};
use crate::netlink::link;
use crate::notices::{Fault, Reported};
use crate::objects::{by_age, waking, watch};
use crate::{Embedding, Error, Notices, program};

/// Time between checks that the table is still there, and between attempts after a failure.
const CHECK_PERIOD: Duration = Duration::from_secs(10);
/// Time without the list of pods after which the policies get an event.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);
/// A pass reads all pods. One that takes longer than the first is followed by an equal rest, up to the second.
const SLOW_PASS: Duration = Duration::from_millis(20);
const MAX_REST: Duration = Duration::from_secs(1);
/// The ClusterRole that shows all pods and namespaces.
const ROLE: &str = "coracle:network-policy";
const TOO_LARGE: &str = "a rule allows nothing, because the policies of this namespace have too many pairs of \
                         peers and ports; use fewer peers, and ranges of ports";

struct Enforcer {
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    policies: Cache<Policy>,
    wake: Arc<Notify>,
    reported: Reported,
}

/// Enforces the cluster's policies until `stop`. The table stays: pods may outlive this process.
///
/// Coracle's API answers a node's lists of pods and namespaces with labels, addresses and named ports only.
pub fn run(
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(enforce_policies(client, notices, cluster, stop))
}

async fn enforce_policies(
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    stop: CancellationToken,
) {
    // Its caches end with this call, also after a panic.
    let stop = stop.child_token();
    let _caches = stop.clone().drop_guard();
    let wake = Arc::default();
    let policies = watch(&client, Selectors::default(), &wake, &stop);
    stop.run_until_cancelled(policies.synced()).await;
    let reported = Reported::default();
    let mut enforcer = Enforcer { client, notices, cluster, policies, wake, reported };
    while !stop.is_cancelled() {
        let has_policies = enforcer.has_policies();
        remember(&enforcer.cluster, has_policies);
        if has_policies {
            enforcer.enforce(stop.child_token()).await;
            continue;
        }
        lift(&enforcer.cluster).await;
        stop.run_until_cancelled(enforcer.wake.notified()).await;
    }
}

/// Removes the rules of all policies from this node.
pub async fn lift(cluster: &Embedding) {
    cluster.gate.set(Verdicts::default());
    let names = cluster.names.clone();
    if let Err(error) = program::on_node(move || remove(&names)).await {
        tracing::warn!(%error, "deleted network policies stay in force");
    }
}

impl Enforcer {
    fn has_policies(&self) -> bool {
        !self.policies.missing().is_empty() || !self.policies.is_empty()
    }

    /// Returns when there is no policy any more.
    async fn enforce(&mut self, stop: CancellationToken) {
        let _ends_the_caches = stop.clone().drop_guard();
        let namespaces = watch(&self.client, Selectors::default(), &self.wake, &stop);
        let api = kube::Api::all(self.client.clone());
        let pods =
            waking(Cache::start_pruned(api, Selectors::default(), stop.clone(), prune), &self.wake);
        let slices = watch(&self.client, Dns::selectors(), &self.wake, &stop);
        // Not awaited: without it, only the proxies of other nodes are kept out.
        let nodes: Cache<Node> = watch(&self.client, Selectors::default(), &self.wake, &stop);
        let (mut written, mut own_dns) = (None, self.cluster.dns.subscribe());
        while !stop.is_cancelled() && self.has_policies() {
            let listed =
                async { tokio::join!(pods.synced(), namespaces.synced(), slices.synced()) };
            let listed = stop.run_until_cancelled(timeout(LIST_TIMEOUT, listed)).await;
            let missing = [self.policies.missing(), pods.missing(), namespaces.missing()].concat();
            match listed {
                None => return,
                Some(Err(_)) => {
                    self.report(Some(format!(
                        "it cannot list pods, namespaces or EndpointSlices; bind the ClusterRoles {ROLE} and system:node-proxier to it"
                    )), vec![]);
                }
                // A table without that object could allow what the present one forbids.
                Some(Ok(_)) if !missing.is_empty() => {
                    let key = &missing[0];
                    let failure = format!(
                        "the former rules stay, because the policy, pod or namespace {key} does not parse; correct or delete it"
                    );
                    self.report(Some(failure), vec![]);
                }
                Some(Ok(_)) => {
                    let dns = Dns::read(&slices).with(*own_dns.borrow_and_update());
                    let cluster = self.cluster.clone();
                    let started = Instant::now();
                    let proxies = Proxies::from_nodes(&nodes.list());
                    let (chains, too_large) = self.chains(&pods, &namespaces, &dns, &proxies);
                    let took = started.elapsed();
                    let (content, former) = (table::content(&chains, &dns), written.take());
                    // Without root, the host's addresses are in another namespace than the bridge's.
                    let mut node = link::addresses_except(&[]);
                    let write = move || {
                        node.extend(link::addresses_except(&[]));
                        // The table comes first, because it translates the connections that the gate marks.
                        let written = table::write(&cluster.names, content, former);
                        cluster.gate.set(Verdicts { chains, node, dns });
                        written
                    };
                    let result = program::on_node(write).await;
                    self.report(result.as_ref().err().map(Error::to_string), too_large);
                    written = result.ok();
                    if took > SLOW_PASS {
                        stop.run_until_cancelled(sleep(took.min(MAX_REST))).await;
                    }
                }
            }
            tokio::select! {
                () = stop.cancelled() => {}
                _ = timeout(CHECK_PERIOD, self.wake.notified()) => {}
                Ok(()) = own_dns.changed() => {}
            }
        }
    }

    fn report(&mut self, failure: Option<String>, too_large: Vec<Arc<Policy>>) {
        let fault = |object| {
            let message =
                format!("not enforced on {}: {}", self.notices.node_name(), failure.as_ref()?);
            Some(Fault { object, reason: "NotEnforced", message })
        };
        let cut = |object| Fault { object, reason: "TooManyRules", message: TOO_LARGE.to_owned() };
        let faults = self.policies.list().into_iter().filter_map(fault);
        let faults = faults.chain(too_large.into_iter().map(cut)).collect();
        self.reported.update(&self.notices, faults);
    }

    /// Also returns the policies that are too large.
    fn chains(
        &self,
        pods: &Cache<Pod>,
        namespaces: &Cache<Namespace>,
        dns: &Dns,
        proxies: &Proxies,
    ) -> (Vec<Chain>, Vec<Arc<Policy>>) {
        let (policies, ranges) = (&by_age(&self.policies), self.cluster.node_ranges());
        let world = World {
            policies,
            pods: &pods.list(),
            namespaces,
            dns,
            proxies,
            node: self.notices.node_name(),
            ranges,
        };
        let (chains, too_large): (_, Vec<_>) =
            Direction::ALL.into_iter().map(|direction| world.chain(direction)).unzip();
        (chains, too_large.concat())
    }
}
