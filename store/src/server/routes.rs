//! Routes of the client port: every gRPC service and the HTTP endpoints, built once for all
//! listeners of a member, so that they share metrics and queues.

use std::sync::Arc;

use axum::Router;
use store_proto::etcdserverpb::auth_server::AuthServer;
use store_proto::etcdserverpb::cluster_server::ClusterServer;
use store_proto::etcdserverpb::kv_server::KvServer;
use store_proto::etcdserverpb::lease_server::LeaseServer;
use store_proto::etcdserverpb::maintenance_server::MaintenanceServer;
use store_proto::health::health_server::HealthServer;
use store_proto::v3electionpb::election_server::ElectionServer;
use store_proto::v3lockpb::lock_server::LockServer;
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
    origins: Origins,
    fast_path: FastPath,
}

impl ClientRoutes {
    /// `shutdown` ends long-lived streams, which would otherwise keep a listener's connections
    /// open.
    pub fn new(store: Arc<Embedded>, shutdown: CancellationToken) -> Self {
        let access = Access::new(store.clone());
        // The size limit is enforced by [`CallLayer`], with grpc-go's error text.
        let unlimited = usize::MAX;
        let routes = Routes::new(
            KvServer::new(KvService(access.clone())).max_decoding_message_size(unlimited),
        )
        .add_service(
            LeaseServer::new(LeaseService(access.clone())).max_decoding_message_size(unlimited),
        )
        .add_service(
            LockServer::new(LockService(access.clone())).max_decoding_message_size(unlimited),
        )
        .add_service(
            ElectionServer::new(ElectionService(access.clone()))
                .max_decoding_message_size(unlimited),
        )
        .add_service(
            AuthServer::new(AuthService::new(access.clone())).max_decoding_message_size(unlimited),
        )
        .add_service(
            ClusterServer::new(ClusterService(access.clone())).max_decoding_message_size(unlimited),
        )
        .add_service(
            MaintenanceServer::new(MaintenanceService(access.clone()))
                .max_decoding_message_size(unlimited),
        )
        .add_service(
            HealthServer::new(HealthService::new(store.clone(), shutdown.clone()))
                .max_decoding_message_size(unlimited),
        );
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
        let services = routes.into_axum_router().merge(watch::router(access.clone()));
        let grpc = services.layer(layer).fallback(unknown);
        Self {
            gateway: gateway::router(Front::new(fast_path.clone(), grpc.clone()), access),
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
        let routes = self.gateway.clone().merge(self.health.clone());
        http::allow_origins(routes, self.origins.clone())
    }

    /// For `--listen-metrics-urls`: metrics and health alone.
    pub fn metrics(&self) -> Router {
        self.health.clone().fallback(unknown)
    }
}
