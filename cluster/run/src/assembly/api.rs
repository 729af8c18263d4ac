//! The API server: its configuration, its start and its listeners.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Context;
use apiserver::{ApiServer, Config};
use axum::Router;
use certs::LiveServer;
use futures::future::LocalBoxFuture;
use run_process::supervisor::{Stage, Supervisor};
use settings::api::ApiSettings;
use tokio::net::TcpListener;

/// `own` has the role's store, addresses and keys, and `settings.access` opened with the role's authorities.
pub fn start<'a>(
    settings: &'a ApiSettings,
    supervisor: &'a Supervisor,
    own: Config,
) -> LocalBoxFuture<'a, anyhow::Result<Arc<ApiServer>>> {
    Box::pin(async move {
        settings.budget.warn_of_excess();
        settings.version.emulate();
        let config = Config {
            rows: ::resources::resource::builtin(),
            plugins: settings.admission.chosen()?,
            node_ports: settings.service_node_port_range.clone(),
            min_request_timeout: Duration::from_secs(settings.min_request_timeout.into()),
            request_timeout: settings.request_timeout,
            compaction_interval: settings.etcd_compaction_interval,
            history: settings.history.over(own.history.clone()),
            memory_budget: settings.budget.get(),
            parts: supervisor.health(),
            ..own
        };
        Ok(Arc::new(ApiServer::new(config).await.context("cannot start the API")?))
    })
}

/// Ends the process if the server fails, and serves `--insecure-port`.
pub fn supervise(stage: &Stage, server: Arc<ApiServer>, insecure: Option<TcpListener>) {
    let watched = server.clone();
    stage.vital("apiserver", |stop| {
        stop.run_until_cancelled_owned(async move { Err(watched.failed().await) })
    });
    if let Some(listener) = insecure {
        stage.vital("apiserver", async move |stop| server.serve_insecure(listener, stop).await);
    }
}

pub fn serve(stage: &Stage, server: Arc<ApiServer>, on: TcpListener, tls: LiveServer, all: Router) {
    stage.vital("apiserver", async move |stop| server.serve_router(on, tls, all, stop).await);
}
