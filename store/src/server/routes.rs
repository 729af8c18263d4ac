//! Routes of the client port: every gRPC service and the HTTP endpoints, built once for all
//! listeners of a member, so that they share metrics and queues.

use std::sync::Arc;

use axum::Router;
use store_proto::etcdserverpb::{
    auth_server, cluster_server, kv_server, lease_server, maintenance_server,
};
use store_proto::health::health_server;
use store_proto::v3electionpb::election_server;
use store_proto::v3lockpb::lock_server;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;

use super::access::Access;
use super::auth::AuthService;
use super::calls::{CallCounts, CallLayer, unknown};
use super::cluster::ClusterService;
use super::concurrency::{ElectionService, LockService};
use super::fast_path::{FastPath, Front};
use super::gateway;
use super::health::HealthService;
use super::http::{self, HealthCounts, Origins};
use super::kv::KvService;
use super::lease::LeaseService;
use super::maintenance::MaintenanceService;
use super::metrics::Meters;
use super::watch;
use crate::Embedded;

/// The routes of the client port, by kind of traffic.
#[derive(Clone)]
pub struct ClientRoutes {
    grpc: Router,
    gateway: Router,
    health: Router,
    vars: Router,
    origins: Origins,
    fast_path: FastPath,
}

impl ClientRoutes {
    /// `shutdown` ends long-lived streams, which would otherwise keep a listener's connections
    /// open.
    pub fn new(store: Arc<Embedded>, shutdown: CancellationToken) -> Self {
        let access = Access::new(store.clone());
        let servers = [
            kv_server::server(KvService(access.clone())),
            lease_server::server(LeaseService(access.clone())),
            lock_server::server(LockService(access.clone())),
            election_server::server(ElectionService(access.clone())),
            auth_server::server(AuthService::new(access.clone())),
            cluster_server::server(ClusterService(access.clone())),
            maintenance_server::server(MaintenanceService(access.clone())),
            health_server::server(HealthService::new(store.clone(), shutdown.clone())),
        ];
        let mut routes = Routes::default().into_axum_router();
        for server in servers {
            // The size limit is enforced by [`CallLayer`], with grpc-go's error text.
            let server = server.max_decoding_message_size(usize::MAX);
            routes = routes.route_service(&server.route(), server);
        }
        let message_bytes = access.message_bytes();
        let meters = Meters {
            calls: Arc::new(CallCounts::new(
                store.config.maintenance.warning_unary_request_duration,
            )),
            health: Arc::new(HealthCounts::default()),
            access: access.clone(),
        };
        let layer = CallLayer::new(store.clone(), meters.calls.clone(), message_bytes, shutdown);
        let fast_path = FastPath::new(access.clone(), layer.clone());
        let services = routes.merge(watch::router(access.clone()));
        let grpc = services.layer(layer).fallback(unknown);
        Self {
            gateway: gateway::router(Front::new(fast_path.clone(), grpc.clone()), access),
            vars: http::vars_router(store.clone()),
            health: http::health_router(store, meters),
            grpc,
            fast_path,
            origins: Origins::default(),
        }
    }

    /// Restricts cross-origin HTTP requests to these origins: etcd's `--cors`.
    #[must_use]
    pub fn with_origins(mut self, origins: Origins) -> Self {
        self.origins = origins;
        self
    }

    /// Disables the JSON gateway: etcd's `--enable-grpc-gateway=false`.
    #[must_use]
    pub fn without_gateway(mut self) -> Self {
        self.gateway = Router::new();
        self
    }

    /// gRPC and HTTP on one socket.
    pub fn all(&self) -> Front {
        Front::new(self.fast_path.clone(), self.grpc.clone().merge(self.http_routes()))
    }

    /// As [`ClientRoutes::all`] without the fast path, for calls without a socket.
    #[cfg(test)]
    pub(super) fn general(&self) -> Router {
        self.grpc.clone().merge(self.http_routes())
    }

    /// For `--listen-client-urls` beside `--listen-client-http-urls`.
    pub fn grpc(&self) -> Front {
        Front::new(self.fast_path.clone(), self.grpc.clone())
    }

    /// For `--listen-client-http-urls`.
    pub fn http(&self) -> Router {
        self.http_routes().fallback(unknown)
    }

    fn http_routes(&self) -> Router {
        let routes = self.gateway.clone().merge(self.health.clone()).merge(self.vars.clone());
        http::allow_origins(routes, self.origins.clone())
    }

    /// For `--listen-metrics-urls`: metrics and health alone.
    pub fn metrics(&self) -> Router {
        self.health.clone().fallback(unknown)
    }
}
