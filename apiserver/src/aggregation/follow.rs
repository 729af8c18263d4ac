//! The loops that follow APIServices: what is served of each, and its condition `Available`.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::api_service::{Remote, is_remote};
use apiserver_core::cache::{Interest, Objects, Subscription};
use apiserver_core::metrics::Outages;
use apiserver_core::registry::{Kind, Registry};
use base::order::CollectOrdered;
use certs::LiveClient;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use resources::resource::apiregistration::{GROUP, api_service};
use serde_json::Value;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::probe::probe;
use crate::bootstrap::report_availability;

/// Interval of probes, as upstream.
const INTERVAL: Duration = Duration::from_secs(30);
/// Shortest pause between probes. After each failure it doubles, up to `MAX_RETRY`.
const MIN_PAUSE: Duration = Duration::from_millis(200);
const MAX_RETRY: Duration = Duration::from_secs(5);

pub struct Aggregator {
    registry: Arc<Registry>,
    /// APIServices.
    kind: Arc<Kind>,
    client: Option<LiveClient>,
    outages: Outages,
}

impl Aggregator {
    /// Serves the stored APIs as unavailable: a 404 before the first probe would tell controllers that
    /// their objects are gone. `None` if the server has no APIServices.
    pub async fn start(
        registry: Arc<Registry>,
        client: Option<LiveClient>,
        outages: Outages,
    ) -> Option<Self> {
        let kind = registry.resource(GROUP, api_service::PLURAL)?;
        let aggregator = Self { registry, kind, client, outages };
        for name in aggregator.new_names(&mut Objects::new()) {
            let remote = aggregator.stored(&name).map(|api| Remote::read(&api, None));
            aggregator.registry.serve_remote(&name, remote).await;
        }
        Some(aggregator)
    }

    pub async fn run(self, stopping: CancellationToken) {
        let changed = self.kind.cache.subscribe(Interest::Everything);
        let mut followed: BTreeSet<String> =
            self.registry.served().remotes().keys().cloned().collect_set();
        let mut loops: FuturesUnordered<_> =
            followed.iter().map(|name| self.follow(name.clone())).collect();
        let mut seen = Objects::new();
        loop {
            for name in self.new_names(&mut seen) {
                if followed.insert(name.clone()) {
                    loops.push(self.follow(name));
                }
            }
            tokio::select! {
                () = stopping.cancelled() => return,
                () = changed.woken() => {}
                Some(name) = loops.next() => {
                    followed.remove(&name);
                    // It may have come back while its loop ended.
                    seen.remove(name.as_bytes());
                }
            }
        }
    }

    /// The remote APIServices among those that differ from `seen`, which is brought up to date.
    fn new_names(&self, seen: &mut Objects) -> Vec<String> {
        let before = std::mem::replace(seen, self.kind.cache.snapshot(0).objects);
        let remote = seen
            .iter()
            .filter(|(key, entry)| before.get(*key).is_none_or(|known| !Arc::ptr_eq(known, entry)))
            .map(|(_, entry)| entry)
            .filter(|entry| entry.resident_object().is_some_and(|api| is_remote(&api)));
        remote.map(|entry| entry.name().to_owned()).collect()
    }

    fn stored(&self, name: &str) -> Option<Value> {
        self.kind.cache.get(name.as_bytes())?.resident_object().filter(is_remote)
    }

    /// Follows an APIService until it is gone or local; returns its name.
    async fn follow(&self, name: String) -> String {
        let changed = self.kind.cache.subscribe(Interest::Name(name.as_str().into()));
        let identity = |api: &Value| (api["metadata"]["uid"].clone(), api["spec"].clone());
        while let Some(api) = self.stored(&name) {
            let replaced = async {
                while self.stored(&name).is_some_and(|now| identity(&now) == identity(&api)) {
                    changed.woken().await;
                }
            };
            tokio::select! {
                () = replaced => {}
                () = self.keep_probing(&name, Remote::read(&api, self.client.clone())) => {}
            }
        }
        self.registry.serve_remote(&name, None).await;
        name
    }

    async fn keep_probing(&self, name: &str, mut remote: Remote) {
        let service =
            self.subscribe("", "services", Interest::Name(remote.service.name.as_str().into()));
        let namespace = Interest::Namespace(remote.service.namespace.as_str().into());
        let endpoints = self.subscribe("discovery.k8s.io", "endpointslices", namespace);
        // A change of the spec is no outage until a probe says so.
        remote.offer = self.registry.served().remotes().get(name).and_then(|old| old.offer.clone());
        self.registry.serve_remote(name, Some(remote.clone())).await;
        let mut retry = MIN_PAUSE;
        loop {
            let passed = self.check(name, &mut remote).await;
            retry = if passed { MIN_PAUSE } else { (retry * 2).min(MAX_RETRY) };
            sleep(MIN_PAUSE).await;
            tokio::select! {
                () = sleep(if passed { INTERVAL } else { retry }) => {}
                () = woken(service.as_ref()) => {}
                () = woken(endpoints.as_ref()) => {}
            }
        }
    }

    /// Probes, serves the result, and then reports it. False if that should be done again soon.
    async fn check(&self, name: &str, remote: &mut Remote) -> bool {
        let probed = probe(&self.registry, remote).await;
        if let (Some(_), Err(fault)) = (&remote.offer, &probed) {
            self.outages.count(name, fault.reason);
        }
        if remote.offer.as_ref() != probed.as_ref().ok() {
            remote.offer = probed.as_ref().ok().cloned();
            self.registry.serve_remote(name, Some(remote.clone())).await;
        }
        let verdict = match &probed {
            Ok(_) => ("True", "Passed", "all checks passed"),
            Err(fault) => ("False", fault.reason, fault.message.as_str()),
        };
        let reported = report_availability(&self.registry, &self.kind, name, verdict).await;
        if let Err(error) = &reported {
            tracing::warn!(name, %error, "the availability of an APIService cannot be written");
        }
        probed.is_ok() && reported.is_ok()
    }

    fn subscribe(&self, group: &str, plural: &str, interest: Interest) -> Option<Subscription> {
        Some(self.registry.resource(group, plural)?.cache.subscribe(interest))
    }
}

async fn woken(subscription: Option<&Subscription>) {
    match subscription {
        Some(subscription) => subscription.woken().await,
        None => std::future::pending().await,
    }
}
