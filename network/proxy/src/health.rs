//! kube-proxy's HTTP endpoints: its own health, metrics, and the health check node ports of Services.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::response::{IntoResponse, Response};
use axum::{Json, Router};
use base::metrics::{CONTENT_TYPE, Slis, common_page};
use client::ObjectKey;
use http::{Request, StatusCode, Uri};
use http_server::budget::Purpose;
use http_server::{Limits, Security};
use hyper::body::Incoming;
use jiff::Timestamp;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::metrics::histogram::{Histogram, exponential_buckets};
use prometheus_client::registry::Registry;
use serde_json::json;
use tokio::net::TcpListener;
use tokio::sync::watch;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::config::Mode;
use crate::model::HealthCheck;
use crate::{Notices, Settings};

const LIMITS: Limits = Limits { purpose: Purpose::Node, ..Limits::DEFAULT };

#[derive(Default)]
pub struct Health {
    state: Arc<Mutex<State>>,
    /// `None` for an address that could not be bound.
    listeners: HashMap<SocketAddr, Option<DropGuard>>,
}

/// The pages of a proxy's health port and metrics port, for a process that has the listeners itself.
#[derive(Clone)]
pub struct Pages(Arc<Mutex<State>>);

impl Default for Pages {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(State { has_own_ports: false, ..State::default() })))
    }
}

impl Pages {
    pub fn health(&self) -> Router {
        self.router(Site::Health)
    }

    pub fn metrics(&self) -> Router {
        self.router(Site::Metrics)
    }

    /// True while the latest sync has succeeded.
    pub fn is_healthy(&self) -> watch::Receiver<bool> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).is_healthy.subscribe()
    }

    fn router(&self, site: Site) -> Router {
        let state = self.0.clone();
        Router::new().fallback(move |uri: Uri| {
            let state = state.lock().unwrap_or_else(PoisonError::into_inner);
            std::future::ready(state.answer(Some(&site), uri.path()))
        })
    }
}

impl From<Pages> for Health {
    fn from(pages: Pages) -> Self {
        Self { state: pages.0, listeners: HashMap::new() }
    }
}

pub struct State {
    pub checks: HashMap<ObjectKey, HealthCheck>,
    /// False while the node is being deleted, so that load balancers drain it.
    pub node_eligible: bool,
    /// `None` unless the latest sync succeeded.
    mode: Option<Mode>,
    updated: Timestamp,
    durations: Histogram,
    failures: Counter,
    slis: Slis,
    sites: HashMap<SocketAddr, Site>,
    is_healthy: watch::Sender<bool>,
    /// False if [`Pages`] are served in their place.
    has_own_ports: bool,
}

#[derive(Clone)]
enum Site {
    Health,
    Metrics,
    Service(ObjectKey, usize),
}

impl Health {
    pub fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Opens and closes listeners to match the state.
    pub async fn listen(&mut self, settings: &Settings, notices: &Notices) {
        let mut former = std::mem::take(&mut self.listeners);
        let addresses = self.state().plan_sites(settings);
        for address in addresses {
            let listener = match former.remove(&address) {
                Some(Some(listener)) if !listener.token().is_cancelled() => Some(listener),
                Some(_) => self.open(address).await.ok(),
                None => {
                    let report = |error| {
                        let message =
                            format!("cannot serve health or metrics on {address}: {error}");
                        notices.about_node("FailedToListen", message);
                    };
                    self.open(address).await.map_err(report).ok()
                }
            };
            self.listeners.insert(address, listener);
        }
    }

    async fn open(&self, address: SocketAddr) -> std::io::Result<DropGuard> {
        let (listener, state) = (TcpListener::bind(address).await?, self.state.clone());
        let service = tower::service_fn(move |request: Request<Incoming>| {
            let state = state.lock().unwrap_or_else(PoisonError::into_inner);
            std::future::ready(Ok(state.answer(state.sites.get(&address), request.uri().path())))
        });
        let stop = CancellationToken::new();
        let (ended, served) = (stop.clone().drop_guard(), stop.clone());
        base::task::spawn(async move {
            let _ended = ended; // Has the next sync open it again.
            http_server::serve(listener, Security::Plain, LIMITS, move |_| service.clone(), served)
                .await;
        });
        Ok(stop.drop_guard())
    }
}

impl Default for State {
    fn default() -> Self {
        let durations = Histogram::new(exponential_buckets(0.001, 2.0, 15));
        let (checks, updated, failures, slis, sites, is_healthy) = Default::default();
        Self {
            checks,
            node_eligible: true,
            mode: None,
            updated,
            durations,
            failures,
            slis,
            sites,
            is_healthy,
            has_own_ports: true,
        }
    }
}

impl State {
    /// Records a sync; `mode` is `None` if it failed.
    pub fn synced(&mut self, mode: Option<Mode>, took: Duration) {
        self.mode = mode;
        self.is_healthy
            .send_if_modified(|is| std::mem::replace(is, mode.is_some()) != mode.is_some());
        self.durations.observe(took.as_secs_f64());
        match mode {
            Some(_) => self.updated = Timestamp::now(),
            None => _ = self.failures.inc(),
        }
    }

    fn plan_sites(&mut self, settings: &Settings) -> Vec<SocketAddr> {
        self.sites.clear();
        for ip in settings.health_addresses() {
            for (service, check) in &self.checks {
                let site = Site::Service(service.clone(), check.local_endpoints);
                self.sites.insert((ip, check.port).into(), site);
            }
        }
        if self.has_own_ports {
            self.sites.extend(settings.config.healthz.map(|address| (address, Site::Health)));
            self.sites.extend(settings.config.metrics.map(|address| (address, Site::Metrics)));
        }
        self.sites.keys().copied().collect()
    }

    fn answer(&self, site: Option<&Site>, path: &str) -> Response {
        let healthy = self.mode.is_some();
        let status =
            |ok| if healthy && ok { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        let mut health = json!({
            "lastUpdated": self.updated.to_string(),
            "currentTime": Timestamp::now().to_string(),
            "healthy": healthy,
        });
        match (site, path) {
            (Some(Site::Health), "/livez") => (status(true), Json(health)).into_response(),
            (Some(Site::Health), "/healthz") => {
                health["nodeEligible"] = self.node_eligible.into();
                (status(self.node_eligible), Json(health)).into_response()
            }
            (Some(Site::Metrics), "/healthz") => "ok".into_response(),
            (Some(Site::Metrics), "/proxyMode") => self.mode.map_or("", Mode::name).into_response(),
            (Some(Site::Metrics), "/metrics") => {
                ([("content-type", CONTENT_TYPE)], self.metrics()).into_response()
            }
            (Some(Site::Metrics), "/metrics/slis") => {
                self.slis.record("livez", "sync", healthy);
                ([("content-type", CONTENT_TYPE)], self.slis.page()).into_response()
            }
            (Some(Site::Service(service, endpoints)), _) => {
                let body = json!({
                    "service": {"namespace": service.namespace, "name": service.name},
                    "localEndpoints": endpoints,
                    "serviceProxyHealthy": healthy,
                });
                let weight = [("x-load-balancing-endpoint-weight", *endpoints)];
                (status(*endpoints > 0), weight, Json(body)).into_response()
            }
            _ => StatusCode::NOT_FOUND.into_response(),
        }
    }

    fn metrics(&self) -> String {
        let mut registry = Registry::with_prefix("kubeproxy_sync_proxy_rules");
        let updated = ConstGauge::new(self.updated.as_second());
        registry.register("duration_seconds", "Time of a sync", self.durations.clone());
        registry.register("last_timestamp_seconds", "End of the latest good sync", updated);
        registry.register("failures", "Syncs that failed", self.failures.clone());
        let requests = client::metrics::page("kube-proxy").text();
        base::metrics::page(&registry) + &requests + &common_page()
    }
}
