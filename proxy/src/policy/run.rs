//! The task that keeps the policy table current.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use client::cache::Config as Selectors;
use client::{Cache, Delta, ObjectKey};
use network::Names;
use tokio::sync::Notify;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use super::pod::Pod;
use super::rules::{EGRESS, INGRESS, World};
use crate::model::Family;
use crate::nftables::{self, Script};
use crate::notices::{Fault, Reported};
use crate::objects::{NAMESPACE, NETWORK_POLICY, Object, POD, by_age};
use crate::settings::BRIDGE_NETFILTER;
use crate::{Embedding, Error, Notices, program};

/// Time between checks that the table is still there, and between attempts after a failure.
const CHECK_PERIOD: Duration = Duration::from_secs(10);
/// Time without the list of pods after which the policies get an event.
const LIST_TIMEOUT: Duration = Duration::from_secs(30);

type Pods = Arc<Mutex<HashMap<ObjectKey, Pod>>>;

struct Enforcer {
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    policies: Cache<Object>,
    wake: Arc<Notify>,
    reported: Reported,
}

/// Enforces the cluster's policies until `stop`. The table stays: pods may outlive this process.
pub async fn run(
    client: kube::Client,
    notices: Notices,
    cluster: Embedding,
    stop: CancellationToken,
) {
    let wake = Arc::default();
    let policies = NETWORK_POLICY.watch(&client, Selectors::default(), &wake, &stop);
    stop.run_until_cancelled(policies.synced()).await;
    let reported = Reported::default();
    let mut enforcer = Enforcer { client, notices, cluster, policies, wake, reported };
    while !stop.is_cancelled() {
        if !enforcer.policies.is_empty() {
            enforcer.enforce(stop.child_token()).await;
            continue;
        }
        let names = enforcer.cluster.names.clone();
        if let Err(error) = program::on_node(move || remove(&names)).await {
            tracing::warn!(%error, "deleted network policies stay in force");
        }
        stop.run_until_cancelled(enforcer.wake.notified()).await;
    }
}

fn table(names: &Names) -> String {
    format!("{}-policy", names.nft_table())
}

/// Idempotent.
pub fn remove(names: &Names) -> Result<(), Error> {
    let delete = |family| nftables::delete_table(family, &table(names));
    Family::ALL.into_iter().try_for_each(delete).map_err(Error::io("remove the policy table"))
}

impl Enforcer {
    /// Returns when there is no policy any more.
    async fn enforce(&mut self, stop: CancellationToken) {
        let _ends_the_caches = stop.clone().drop_guard();
        let namespaces = NAMESPACE.watch(&self.client, Selectors::default(), &self.wake, &stop);
        let (cache, pods) = self.watch_pods(&stop);
        let mut written = None;
        while !stop.is_cancelled() && !self.policies.is_empty() {
            let listed = async { tokio::join!(cache.synced(), namespaces.synced()) };
            match stop.run_until_cancelled(timeout(LIST_TIMEOUT, listed)).await {
                None => return,
                Some(Err(_)) => self.report(Some(
                    "it cannot list pods; bind the ClusterRole coracle:network-policy to it"
                        .to_owned(),
                )),
                Some(Ok(_)) => {
                    let (script, names) =
                        (self.script(&pods, &namespaces), self.cluster.names.clone());
                    let former = written.take();
                    let result = program::on_node(move || write(&names, script, former)).await;
                    self.report(result.as_ref().err().map(Error::to_string));
                    written = result.ok();
                }
            }
            stop.run_until_cancelled(timeout(CHECK_PERIOD, self.wake.notified())).await;
        }
    }

    fn watch_pods(&self, stop: &CancellationToken) -> (Cache<Object>, Pods) {
        let cache = POD.watch(&self.client, Selectors::default(), &Arc::default(), stop);
        let (pods, node) = (Pods::default(), self.notices.node_name().to_owned());
        let (shared, wake) = (pods.clone(), self.wake.clone());
        cache.on_change(move |delta| {
            let key = ObjectKey::of(&**delta.object());
            let mut pods = shared.lock().unwrap_or_else(PoisonError::into_inner);
            match (delta, Pod::of(delta.object(), &node)) {
                (Delta::Deleted(_), _) | (_, None) => pods.remove(&key),
                (_, Some(pod)) => pods.insert(key, pod),
            };
            wake.notify_one();
        });
        (cache, pods)
    }

    fn report(&mut self, failure: Option<String>) {
        let fault = |object| {
            let message =
                format!("not enforced on {}: {}", self.notices.node_name(), failure.as_ref()?);
            Some(Fault { object, reason: "NotEnforced", message })
        };
        let faults = self.policies.list().into_iter().filter_map(fault).collect();
        self.reported.update(&self.notices, NETWORK_POLICY, faults);
    }

    fn script(&self, pods: &Pods, namespaces: &Cache<Object>) -> String {
        let Embedding { names, pod_range, .. } = &self.cluster;
        let policies = &by_age(&self.policies);
        let pods = pods.lock().unwrap_or_else(PoisonError::into_inner);
        let world =
            World { policies, pods: pods.values().collect(), namespaces, pod_range: *pod_range };
        let [mut v4, mut v6] = Family::ALL.map(|family| {
            let mut script = Script::new(family, &table(names));
            script.reset();
            script.command("add chain", "postrouting { type filter hook postrouting priority 0; }");
            script
        });
        let passes = ["ct direction reply", "ct state related", "fib saddr type local", "oif lo"];
        let mut hook = passes.map(|condition| format!("{condition} accept")).to_vec();
        for direction in [EGRESS, INGRESS] {
            v4.chain(direction.name, &world.rules(&direction));
            hook.push(format!("jump {}", direction.name));
        }
        v4.chain("postrouting", &hook);
        // Pods have link-local IPv6 addresses, which would lead around every policy.
        v6.chain("postrouting", &[format!("oifname \"{}\" drop", names.bridge())]);
        v4.text + &v6.text
    }
}

/// Returns the script that is in force.
fn write(names: &Names, script: String, former: Option<String>) -> Result<String, Error> {
    if former.as_ref() != Some(&script) || !nftables::has_table(Family::V4, &table(names)) {
        program::run("nft", &["-f", "-"], &script)?;
        // Packets between pods of one bridge meet the table only this way.
        program::require_module("br_netfilter", BRIDGE_NETFILTER)?;
        program::set_sysctl(BRIDGE_NETFILTER, 1)?;
        program::set_sysctl("bridge/bridge-nf-call-ip6tables", 1)?;
    }
    Ok(script)
}
