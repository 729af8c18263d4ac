//! The job that creates the HelmCharts of the packaged add-ons. It ends, with its watches, once Traefik has taken over,
//! unless it copies the objects of Traefik 2.

use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use base::task::BoxFuture;
use client::built_in::NAMESPACE;
use client::{Cache, cache};
use http_ports::{AWAITS, REPLACES};
use kube::Client;
use kube::api::{ApiResource, DynamicObject, GroupVersionKind, Patch, PatchParams, Request};
use kubelet_lite::rest;
use objects::fields::{entry, items, text};
use run_admin::manifests::{DEFINITIONS, until_served};
use run_process::endpoint::Fault;
use run_process::faults::Reporter;
use run_process::supervisor::Stage;
use serde_json::{Value, json};
use settings::cluster::{Settings, gateway_definitions};
use settings::cluster_file::k3s::places::CHARTS;
use settings::k3s_host::{K3sPart, K3sServer, PACKAGED_TRAEFIK};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::charts::{self, METRICS_SERVER, PACKAGED, TRAEFIK};
use super::demand::{self, KINDS, TRAEFIK_GROUP, VERSION};
use super::former_group::{self, FORMER_GROUP};
use super::handover::Handover;
use crate::definitions::{CONFIGS, GROUP};
use crate::release::path;

const PART: &str = "k3s-parts";
const METRICS_PART: &str = "k3s-metrics-server";
const COPIES: &str = "traefik-v2-kinds";
const RETRY_PAUSE: Duration = Duration::from_secs(10);
const REMOVAL_PAUSE: Duration = Duration::from_millis(500);
/// Time after which a start goes on without Traefik's kinds.
const START_TIMEOUT: Duration = Duration::from_secs(20);
/// Of k3s's RuntimeClasses, those whose programs the built-in runtime finds.
const HANDLERS: [&str; 3] = ["crun", "nvidia", "nvidia-experimental"];
const NETWORKING: &str = "/apis/networking.k8s.io/v1";
const BUILT_IN: &str = "Ingresses are built in, so there is no Deployment traefik; Traefik is installed once an object \
    configures it, or at once with `--k3s-parts traefik`";
const LEFT_OVER: &str = "Traefik stays from an earlier start; `kubectl -n kube-system delete helmchart traefik` removes it";
const PLACEHOLDERS: &str = "Traefik's kinds stay defined from an earlier start, without schemas; before you install your \
    own Traefik, `kubectl delete crd -l coracle.io/packaged` removes them with all their objects";
const REMOVED: &str =
    "Traefik is disabled, so its HelmChart is deleted; its kinds and their objects stay";

#[derive(Clone)]
pub struct Packaged {
    k3s: K3sServer,
    awaits_demand: bool,
    /// True with k3s's `disable: traefik`.
    is_disabled: bool,
    /// True if nothing installs or uninstalls HelmCharts.
    lacks_controller: bool,
    /// The registry of Traefik's image; empty for Docker Hub.
    registry: String,
}

impl Packaged {
    pub fn from_settings(settings: &Settings) -> anyhow::Result<Self> {
        let k3s: K3sServer = settings.record.values.part()?;
        let awaits_demand = k3s.has(K3sPart::TraefikOnDemand)
            && !k3s.has(K3sPart::Traefik)
            && settings.services.ingress
            && settings.preload.helm_charts;
        let registry = settings.preload.system_registry.clone().unwrap_or_default();
        let is_disabled =
            settings.preload.skip_manifest.iter().any(|name| name == PACKAGED_TRAEFIK)
                && !awaits_demand
                && !k3s.has(K3sPart::Traefik);
        let lacks_controller = settings.preload.no_helm_charts;
        Ok(Self { k3s, awaits_demand, is_disabled, lacks_controller, registry })
    }

    /// True if a flag asks for a chart, which then needs the controller.
    pub fn is_asked_for(&self) -> bool {
        self.k3s.has(K3sPart::Traefik) || self.k3s.has(K3sPart::MetricsServer)
    }

    /// Returns once manifests can have Traefik's kinds, with a note for the output of the start. `removed` is cancelled
    /// once a disabled Traefik has been uninstalled, which may be later.
    pub fn start(
        self,
        stage: &Stage,
        client: Client,
        reporter: Reporter,
        removed: CancellationToken,
    ) -> BoxFuture<'_, Option<String>> {
        Box::pin(async move {
            if !self.k3s.is_used() {
                return None;
            }
            let wants_traefik = self.awaits_demand || self.k3s.has(K3sPart::Traefik);
            let wants_metrics = self.k3s.has(K3sPart::MetricsServer);
            let note = match rest::optional::<Value>(&client, &path(NAMESPACE, TRAEFIK)).await {
                Ok(Some(chart)) if is_packaged_traefik(&chart) && self.is_disabled => Some(REMOVED),
                Ok(Some(chart)) if is_packaged_traefik(&chart) && !wants_traefik => Some(LEFT_OVER),
                Ok(None) if self.awaits_demand && !self.k3s.has(K3sPart::TraefikIfAvailable) => {
                    Some(BUILT_IN)
                }
                Ok(None) if !wants_traefik => {
                    has_placeholders(&client).await.then_some(PLACEHOLDERS)
                }
                _ => None,
            };
            if wants_traefik || wants_metrics || self.is_disabled || self.k3s.has(K3sPart::Runtimes)
            {
                let defined = CancellationToken::new();
                let installer = Installer {
                    packaged: self,
                    client,
                    reporter,
                    defined: defined.clone(),
                    has_kinds: CancellationToken::new(),
                    removed,
                };
                if wants_metrics {
                    stage.job(METRICS_PART, installer.clone(), |installer, stop| {
                        stop.run_until_cancelled_owned(installer.provide_metrics_server())
                    });
                }
                stage.job(PART, installer, |installer, stop| {
                    stop.run_until_cancelled_owned(installer.run())
                });
                let _ = tokio::time::timeout(START_TIMEOUT, defined.cancelled()).await;
            }
            note.map(str::to_owned)
        })
    }
}

#[derive(Clone)]
struct Installer {
    packaged: Packaged,
    client: Client,
    reporter: Reporter,
    /// Cancelled once the start need not wait any longer.
    defined: CancellationToken,
    /// Cancelled once Traefik's kinds are defined.
    has_kinds: CancellationToken,
    removed: CancellationToken,
}

impl Installer {
    async fn run(self) {
        tokio::join!(self.until_installed(), self.follow_former_group());
    }

    async fn follow_former_group(&self) {
        let Packaged { k3s, awaits_demand, .. } = &self.packaged;
        let wants_traefik = *awaits_demand || k3s.has(K3sPart::Traefik);
        if !wants_traefik || !k3s.has(K3sPart::TraefikV2Kinds) {
            return;
        }
        self.has_kinds.cancelled().await;
        while let Err(error) = self.copy_former_group().await {
            let fault = Fault::new(FORMER_GROUP, "NotCopied", &client::readable(&*error));
            self.reporter.report(COPIES, std::iter::once(fault));
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    }

    /// Returns only with an error. The kinds of a real Traefik 2 are left to it.
    async fn copy_former_group(&self) -> anyhow::Result<()> {
        let kinds = self.define(FORMER_GROUP).await?;
        let wake = Arc::<Notify>::default();
        let stop = CancellationToken::new().drop_guard();
        let mut caches = Vec::new();
        for kind in &kinds {
            for group in [FORMER_GROUP, TRAEFIK_GROUP] {
                let kind = GroupVersionKind::gvk(group, VERSION, kind);
                caches.push(self.watch(&kind, cache::Config::default(), &wake, stop.token()));
            }
        }
        loop {
            let mut faults = Vec::new();
            for kind in &kinds {
                faults.extend(former_group::copy_all(&self.client, kind).await?);
            }
            let has_faults = !faults.is_empty();
            self.reporter.report(COPIES, faults.into_iter());
            tokio::select! {
                () = wake.notified() => {}
                () = tokio::time::sleep(RETRY_PAUSE), if has_faults => {}
            }
        }
    }

    /// A job of its own, so that a failed download does not hold back Traefik.
    async fn provide_metrics_server(self) {
        while let Err(error) = self.install_metrics_server().await {
            let fault = Fault::new(METRICS_SERVER, "NotInstalled", &client::readable(&*error));
            self.reporter.report(METRICS_PART, std::iter::once(fault));
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        self.reporter.report(METRICS_PART, std::iter::empty());
    }

    async fn install_metrics_server(&self) -> anyhow::Result<()> {
        if self.get(&path(NAMESPACE, METRICS_SERVER)).await?.is_none() {
            let chart = charts::metrics_server().await?;
            self.create(&chart).await?;
        }
        Ok(())
    }

    async fn until_installed(&self) {
        while let Err(error) = self.install().await {
            let fault = Fault::new("a part of k3s", "NotInstalled", &client::readable(&*error));
            self.reporter.report(PART, std::iter::once(fault));
            self.defined.cancel();
            tokio::time::sleep(RETRY_PAUSE).await;
        }
        self.rest();
    }

    /// Tells that there is nothing to do, for now or for good.
    fn rest(&self) {
        self.reporter.report(PART, std::iter::empty());
        self.defined.cancel();
    }

    async fn install(&self) -> anyhow::Result<()> {
        let Packaged { k3s, awaits_demand, .. } = &self.packaged;
        if k3s.has(K3sPart::Runtimes) {
            for name in HANDLERS {
                let class = json!({"apiVersion": "node.k8s.io/v1", "kind": "RuntimeClass", "metadata": {"name": name}, "handler": name});
                self.create_in("/apis/node.k8s.io/v1/runtimeclasses", &class).await?;
            }
        }
        if *awaits_demand || k3s.has(K3sPart::Traefik) {
            self.install_traefik().await?;
            self.hand_over().await?;
        } else if self.packaged.is_disabled {
            self.remove_traefik().await?;
        }
        Ok(())
    }

    /// The chart of its kinds stays, because their removal would delete the user's routes.
    async fn remove_traefik(&self) -> kube::Result<()> {
        let path = path(NAMESPACE, TRAEFIK);
        while let Some(chart) = self.get(&path).await?.filter(is_packaged_traefik) {
            if text(&chart, "metadata.deletionTimestamp").is_empty() {
                rest::delete(&self.client, &path, &json!({})).await?;
            }
            if self.packaged.lacks_controller {
                break;
            }
            tokio::time::sleep(REMOVAL_PAUSE).await;
        }
        self.removed.cancel();
        Ok(())
    }

    async fn install_traefik(&self) -> anyhow::Result<()> {
        let Packaged { k3s, awaits_demand, .. } = &self.packaged;
        if self.has_traefik().await? {
            self.has_kinds.cancel();
            return Ok(());
        }
        let kinds = self.define(TRAEFIK_GROUP).await?;
        if k3s.has(K3sPart::TraefikV2Kinds) {
            self.define(FORMER_GROUP).await?;
        }
        let is_first_attempt = !self.has_kinds.is_cancelled();
        self.has_kinds.cancel();
        self.defined.cancel();
        if *awaits_demand {
            if is_first_attempt && k3s.has(K3sPart::TraefikIfAvailable) {
                let Err(error) = self.create_traefik(&kinds).await else { return Ok(()) };
                tracing::warn!("the built-in Ingress serves in Traefik's place: {error:#}");
            }
            self.until_demanded(&kinds).await;
            if self.has_traefik().await? {
                return Ok(());
            }
        }
        self.create_traefik(&kinds).await
    }

    async fn create_traefik(&self, kinds: &[&'static str]) -> anyhow::Result<()> {
        let Packaged { k3s, awaits_demand, registry, .. } = &self.packaged;
        if *awaits_demand {
            self.check_guards().await?;
        }
        let folder = k3s.directory.at(CHARTS);
        let mut definitions = charts::traefik_definitions(folder.as_deref());
        // Without this, helm 3 adopts a definition but leaves its schema. It must take none of the user's.
        let gateways = format!("{DEFINITIONS}/{}", gateway_definitions::main_definition());
        if kinds.len() == KINDS.len() && self.get(&gateways).await?.is_none() {
            definitions["spec"]["takeOwnership"] = true.into();
        }
        let label = if *awaits_demand { AWAITS } else { REPLACES };
        let mut traefik = charts::traefik(folder.as_deref(), label, registry);
        charts::fetch_archive(&mut definitions).await?;
        charts::fetch_archive(&mut traefik).await?;
        self.create(&definitions).await?;
        self.create(&traefik).await
    }

    /// Ends the wait of a Traefik that was installed on demand.
    async fn hand_over(&self) -> anyhow::Result<()> {
        let handover = Handover { client: &self.client };
        let chart = self.get(&path(NAMESPACE, TRAEFIK)).await?.unwrap_or_default();
        if !text(&chart, "spec.valuesContent").contains(AWAITS) || handover.is_done().await? {
            return Ok(());
        }
        handover.perform().await
    }

    async fn get(&self, path: &str) -> kube::Result<Option<Value>> {
        rest::optional(&self.client, path).await
    }

    /// True also for a Traefik that the user has installed.
    async fn has_traefik(&self) -> kube::Result<bool> {
        Ok(has_class(&self.client).await? || self.get(&path(NAMESPACE, TRAEFIK)).await?.is_some())
    }

    /// Creates the missing definitions. Returns the kinds whose definitions are not the user's.
    async fn define(&self, group: &str) -> anyhow::Result<Vec<&'static str>> {
        let mut kinds = Vec::new();
        for kind in KINDS {
            let definition = demand::definition(group, kind);
            let name = text(&definition, "metadata.name");
            match self.get(&format!("{DEFINITIONS}/{name}")).await? {
                Some(found) if !is_packaged(&found) => continue,
                Some(_) => {}
                None => {
                    // The server-side apply of helm 4 would conflict with any other manager.
                    let request = Request::new(DEFINITIONS).patch(
                        name,
                        &PatchParams::apply("helm"),
                        &Patch::Apply(&definition),
                    )?;
                    self.client.request_text(request).await?;
                    until_served(&self.client, name).await?;
                }
            }
            kinds.push(kind);
        }
        Ok(kinds)
    }

    fn watch(
        &self,
        kind: &GroupVersionKind,
        selectors: cache::Config,
        wake: &Arc<Notify>,
        stop: &CancellationToken,
    ) -> Cache<DynamicObject> {
        let resource = ApiResource::from_gvk_with_plural(kind, &demand::plural(&kind.kind));
        let api = kube::Api::all_with(self.client.clone(), &resource);
        let prune = |object: &mut DynamicObject| object.data = Value::Null;
        let cache = Cache::start_pruned(api, selectors, stop.clone(), prune);
        let wake = wake.clone();
        cache.on_change(move |_| wake.notify_one());
        cache
    }

    /// Waits for Traefik's HelmChartConfig, or for an object of one of these kinds.
    async fn until_demanded(&self, kinds: &[&'static str]) {
        let wake = Arc::<Notify>::default();
        let stop = CancellationToken::new().drop_guard();
        let watch = |kind: GroupVersionKind, selectors: cache::Config| {
            self.watch(&kind, selectors, &wake, stop.token())
        };
        let named = format!("metadata.namespace={NAMESPACE},metadata.name={TRAEFIK}");
        let mut caches: Vec<Cache<DynamicObject>> = vec![watch(
            GroupVersionKind::gvk(GROUP, "v1", CONFIGS.0),
            cache::Config::fields(&named),
        )];
        for kind in kinds {
            caches.push(watch(
                GroupVersionKind::gvk(TRAEFIK_GROUP, VERSION, kind),
                cache::Config::default(),
            ));
        }
        for cache in &caches {
            cache.synced().await;
        }
        while caches.iter().all(|cache| cache.list().is_empty()) {
            self.rest();
            wake.notified().await;
        }
    }

    /// Refuses while Traefik would open a guarded Ingress. It serves its class at the agents and at its node ports, whoever
    /// has the servers' ports.
    async fn check_guards(&self) -> anyhow::Result<()> {
        let ingresses: Value = rest::get(&self.client, &format!("{NETWORKING}/ingresses")).await?;
        for ingress in items(&ingresses, "items") {
            if let Some(guard) = demand::ignored_guard(ingress) {
                bail!(
                    "Traefik is configured, but would serve the Ingress {}/{} without its {guard}; set its \
                     spec.ingressClassName to nginx, which the built-in proxy serves beside Traefik",
                    text(ingress, "metadata.namespace"),
                    text(ingress, "metadata.name")
                );
            }
        }
        Ok(())
    }

    async fn create(&self, chart: &Value) -> anyhow::Result<()> {
        let list = format!("/apis/{GROUP}/v1/namespaces/{NAMESPACE}/helmcharts");
        self.create_in(&list, chart).await
    }

    async fn create_in(&self, list: &str, object: &Value) -> anyhow::Result<()> {
        let name = text(object, "metadata.name");
        // A full store refuses a creation before it looks for the object.
        if self.get(&format!("{list}/{name}")).await?.is_some() {
            return Ok(());
        }
        match rest::create::<Value>(&self.client, list, object).await {
            Ok(_) => tracing::info!("created the {} {name}", text(object, "kind")),
            Err(error) if rest::code(&error) == Some(409) => {}
            Err(error) => return Err(error.into()),
        }
        Ok(())
    }
}

async fn has_class(client: &Client) -> kube::Result<bool> {
    let classes: Value = rest::get(client, &format!("{NETWORKING}/ingressclasses")).await?;
    Ok(items(&classes, "items")
        .iter()
        .any(|class| text(class, "spec.controller").starts_with(TRAEFIK_GROUP)))
}

/// False while the user's own Traefik relies on them.
async fn has_placeholders(client: &Client) -> bool {
    let path = format!("{DEFINITIONS}/middlewares.{TRAEFIK_GROUP}");
    let found = rest::optional::<Value>(client, &path).await;
    found.ok().flatten().is_some_and(|definition| demand::is_placeholder(&definition))
        && matches!(has_class(client).await, Ok(false))
}

fn is_packaged(object: &Value) -> bool {
    entry(object, "metadata.annotations", PACKAGED).is_some()
}

/// False once a manifest has been applied over the chart, which keeps the annotation but replaces the values.
fn is_packaged_traefik(chart: &Value) -> bool {
    let values = text(chart, "spec.valuesContent");
    is_packaged(chart) && [AWAITS, REPLACES].iter().any(|label| values.contains(label))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chart_with_the_values_of_the_user_is_not_removed() {
        let mut chart = charts::traefik(None, AWAITS, "");
        assert!(is_packaged_traefik(&chart));
        chart["spec"]["valuesContent"] = "replicas: 2".into();
        assert!(!is_packaged_traefik(&chart));
    }
}
