//! Construction and lifecycle of an apiserver.

use std::sync::Arc;

use api::resource::Resource;
use axum::Router;
use axum::body::Body;
use certs::{LiveServer, TokenKeys};
use http::Request;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::aggregation::Aggregator;
use crate::authz::Authorizers;
use crate::bootstrap::{self, BootstrapError};
use crate::cache::ReflectorError;
use crate::chain::handle;
use crate::config::Config;
use crate::definitions::Definitions;
use crate::kinds::service::ServiceNetwork;
use crate::logs::KubeletClient;
use crate::metrics::Metrics;
use crate::registry::Registry;
use crate::state::State;
use crate::{compaction, listener};

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Reflector(#[from] ReflectorError),
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    #[error("cannot make a key for service-account tokens: {0}")]
    TokenKey(#[from] certs::x509::Error),
    #[error("plain HTTP is served on loopback addresses only")]
    NotLoopback,
}

/// A running apiserver: its caches are filled and updated, and the bootstrap objects exist.
///
/// It answers through [`ApiServer::router`] without any socket, and over TLS while
/// [`ApiServer::serve`] runs. Dropping it ends its background tasks and all watches.
pub struct ApiServer {
    state: Arc<State>,
    tasks: TaskTracker,
}

impl ApiServer {
    pub async fn new(config: Config) -> Result<Self, Error> {
        let network =
            ServiceNetwork { cidr: config.service_cidr, node_ports: config.node_ports.clone() };
        let authorizer = Arc::new(Authorizers::default());
        let registry = Arc::new(Registry::new(
            &config.rows,
            config.store.clone(),
            network.clone(),
            config.sources.clone(),
            authorizer.clone(),
            config.advertise.to_string(),
            config.plugins.clone(),
        ));
        authorizer.start(&config.access.authorizers, &registry);
        let token_keys = match config.token_keys {
            Some(keys) => keys,
            None => TokenKeys::generate()?.into(),
        };
        let watcher = registry.reflector.start().await?;
        let stopping = CancellationToken::new();
        let tasks = TaskTracker::new();
        tasks.spawn(registry.reflector.clone().run(watcher, stopping.clone()));
        let compaction = config.compaction_interval;
        tasks.spawn(compaction::run(config.store.clone(), compaction, stopping.clone()));
        let state = Arc::new(State {
            registry,
            authorizer,
            metrics: Metrics::new(config.certificate_ends),
            kubelets: KubeletClient::new(config.kubelet_client_tls),
            token_keys,
            min_request_timeout: config.min_request_timeout,
            tasks: tasks.clone(),
            stopping,
        });
        let server = Self { state, tasks };
        let (registry, stopping) = (&server.state.registry, server.state.stopping.clone());
        tokio::try_join!(
            bootstrap::reconcile_roles(registry, &*config.store, config.access.default_roles),
            bootstrap::run(registry, config.advertise, &network),
        )?;
        let keep = bootstrap::keep(registry.clone(), config.advertise, network, stopping.clone());
        server.tasks.spawn(keep);
        let mut definitions = Definitions::new(registry.clone());
        definitions.serve().await?;
        if let Some(aggregator) = Aggregator::start(registry.clone(), config.proxy_client_tls).await
        {
            server.tasks.spawn(aggregator.run(stopping.clone()));
        }
        // Only now is it known which APIServices are for nothing.
        server.tasks.spawn(bootstrap::keep_api_services(registry.clone(), stopping));
        server.tasks.spawn(definitions.run(server.state.stopping.clone()));
        Ok(server)
    }

    /// The whole API as a service. The client is the `api::Identity` in the request's extensions;
    /// without one it is `system:anonymous`.
    pub fn router(&self) -> Router {
        let state = self.state.clone();
        Router::new().fallback(move |request: Request<Body>| handle(state.clone(), request))
    }

    /// Serves these resources from now on, and no others; discovery and OpenAPI follow.
    pub async fn set_resources(&self, rows: Vec<Arc<Resource>>) -> Result<(), Error> {
        Ok(self.state.registry.serve(rows).await?)
    }

    /// Serves over TLS until `cancel`; then watches end, running requests finish, and it returns.
    /// May be called several times, for several listeners.
    pub async fn serve(
        &self,
        listener: TcpListener,
        tls: impl Into<LiveServer>,
        cancel: CancellationToken,
    ) {
        let serving = listener::serve(listener, tls.into(), self.router(), cancel.clone());
        self.serve_until(serving, cancel).await;
    }

    /// Serves plain HTTP until `cancel`, like [`ApiServer::serve`]. Every client is an administrator, so
    /// the listener must be on loopback.
    pub async fn serve_insecure(
        &self,
        listener: TcpListener,
        cancel: CancellationToken,
    ) -> Result<(), Error> {
        if !listener.local_addr().is_ok_and(|address| address.ip().is_loopback()) {
            return Err(Error::NotLoopback);
        }
        let serving = listener::serve_insecure(listener, self.router(), cancel.clone());
        self.serve_until(serving, cancel).await;
        Ok(())
    }

    async fn serve_until(&self, serving: impl Future<Output = ()>, cancel: CancellationToken) {
        tokio::join!(serving, async move {
            cancel.cancelled().await;
            self.state.stopping.cancel();
        });
    }

    /// Ends watches and background tasks, and waits for the latter.
    pub async fn shutdown(&self) {
        self.state.stopping.cancel();
        self.tasks.close();
        self.tasks.wait().await;
    }
}

impl Drop for ApiServer {
    fn drop(&mut self) {
        self.state.stopping.cancel();
    }
}
