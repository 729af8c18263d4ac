//! The task that keeps the decision on Traefik's IngressClass.

use std::sync::Arc;
use std::time::Duration;

use base::task::BoxFuture;
use client::Cache;
use client::built_in::NAMESPACE;
use client::cache::Config as Selectors;
use client::light::Pod;
use http_ports::{ANNOTATION, Owner};
use kube::Api;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind};
use serde_json::json;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::decision::{Facts, decide};
use super::traefik::options;
use crate::edge::Config;
use crate::edge::writes::Write;
use crate::ingress::classes::{is_packaged, owner, traefik_class};
use crate::ingress::{Ingress, IngressClass};
use crate::objects::{annotation, by_age, waking, watch};
use crate::views::Service;

/// Least time between two passes.
const PASS_PAUSE: Duration = Duration::from_millis(100);
/// Follows a write. Servers disagree while the pod of one's proxy is out of date, and must not write in a tight loop.
const WRITE_PAUSE: Duration = Duration::from_secs(1);
/// Wait for Traefik's kinds, whose definitions may be missing.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
const TRAEFIK: (&str, &str) = ("traefik.io", "v1alpha1");
const WORKLOADS: [&str; 2] = ["Deployment", "DaemonSet"];
const ROUTES: [&str; 2] = ["IngressRoute", "IngressRouteTCP"];
const TLS: [&str; 2] = ["TLSOption", "TLSStore"];

/// The settings of this server. A decision may use only those that the pod of its proxy shows to the other servers.
#[derive(Clone)]
pub struct Server {
    pub node: String,
    /// `None` if it runs no proxy.
    pub proxy: Option<Config>,
}

/// Runs until `stop`. It watches only IngressClasses while the cluster has no Traefik.
pub fn keep(
    client: kube::Client,
    server: Server,
    stop: CancellationToken,
) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        // Its caches end with this call, also after a panic.
        let caches = stop.child_token().drop_guard();
        let wake = Arc::<Notify>::default();
        let classes = watch(&client, Selectors::default(), &wake, caches.token());
        let keeper = Keeper { client, server, classes, wake };
        let keeping = async {
            loop {
                if traefik_class(&keeper.classes).is_some() {
                    keeper.follow(caches.token().child_token()).await;
                } else {
                    keeper.wake.notified().await;
                }
            }
        };
        stop.run_until_cancelled(keeping).await;
    })
}

struct Keeper {
    client: kube::Client,
    server: Server,
    classes: Cache<IngressClass>,
    wake: Arc<Notify>,
}

impl Keeper {
    /// Returns when Traefik's class is gone.
    async fn follow(&self, stop: CancellationToken) {
        let _caches = stop.clone().drop_guard();
        let Self { client, server, classes, wake } = self;
        let of_system = || Selectors::fields(&format!("metadata.namespace={NAMESPACE}"));
        let ingresses: Cache<Ingress> = watch(client, Selectors::default(), wake, &stop);
        let services: Cache<Service> = watch(client, of_system(), wake, &stop);
        let pods: Cache<Pod> = watch(client, of_system(), wake, &stop);
        let workloads =
            WORKLOADS.map(|kind| self.watch_kind(("apps", "v1"), kind, of_system(), &stop));
        let routes = ROUTES.map(|kind| self.watch_kind(TRAEFIK, kind, Selectors::default(), &stop));
        let tls =
            TLS.map(|kind| (kind, self.watch_kind(TRAEFIK, kind, Selectors::default(), &stop)));
        tokio::join!(ingresses.synced(), services.synced(), pods.synced());
        for cache in &workloads {
            cache.synced().await;
        }
        let synced = async {
            for cache in &routes {
                cache.synced().await;
            }
            for (_, cache) in &tls {
                cache.synced().await;
            }
        };
        let _ = tokio::time::timeout(SYNC_TIMEOUT, synced).await;
        while let Some(class) = traefik_class(classes) {
            let mut proxies: Vec<Config> =
                pods.list().iter().filter_map(|pod| Config::from_pod(pod)).collect();
            proxies.retain(|proxy| proxy.node != server.node);
            proxies.extend(server.proxy.clone());
            let own = workloads.iter().flat_map(Cache::list).filter(|one| is_packaged(&**one));
            let options = own.flat_map(|one| options(&one.data)).collect();
            let mut facts = Facts {
                proxies,
                ingresses: by_age(&ingresses),
                classes: classes.clone(),
                services: services.list().into_iter().filter(|one| is_packaged(&**one)).collect(),
                pods: pods.list().into_iter().filter(|one| is_packaged(&**one)).collect(),
                options,
                routes: routes.iter().flat_map(Cache::list).collect(),
                tls: Vec::new(),
                is_built_in_alone: matches!(owner(classes), Owner::BuiltIn | Owner::Held(_)),
            };
            for (kind, cache) in &tls {
                facts.tls.extend(cache.list().into_iter().map(|object| (*kind, object)));
            }
            let decided = decide(&facts);
            drop(facts);
            if decided.annotation().as_deref() == annotation(&*class, ANNOTATION) {
                wake.notified().await;
                tokio::time::sleep(PASS_PAUSE).await;
            } else {
                self.write(&class, &decided).await;
                tokio::time::sleep(WRITE_PAUSE).await;
            }
        }
    }

    fn watch_kind(
        &self,
        (group, version): (&str, &str),
        kind: &str,
        selectors: Selectors,
        stop: &CancellationToken,
    ) -> Cache<DynamicObject> {
        let kind = GroupVersionKind::gvk(group, version, kind);
        let resource =
            ApiResource::from_gvk_with_plural(&kind, &format!("{}s", kind.kind.to_lowercase()));
        let prune = |object: &mut DynamicObject| {
            (object.metadata.managed_fields, object.metadata.annotations) = (None, None);
        };
        let api = Api::all_with(self.client.clone(), &resource);
        waking(Cache::start_pruned(api, selectors, stop.clone(), prune), &self.wake)
    }

    async fn write(&self, class: &IngressClass, decided: &Owner) {
        let change = json!({"metadata": {"annotations": {ANNOTATION: decided.annotation()}}});
        let former = Owner::from_annotation(annotation(class, ANNOTATION));
        match Write::patch(class, &(), change).send(&self.client).await {
            Ok(()) if former.to_string() != decided.to_string() => {
                tracing::info!("the ports 80 and 443 are for {decided}");
            }
            Ok(()) | Err(None) => {}
            Err(Some(error)) => tracing::warn!(error, "cannot record who has the ports 80 and 443"),
        }
    }
}
