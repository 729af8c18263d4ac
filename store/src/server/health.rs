//! The `grpc.health.v1.Health` service.
//!
//! As in etcd, there is one service, with an empty name, that stands for all. Unlike etcd's it
//! stays `SERVING` during defragmentation, because requests are still served.

use std::sync::Arc;

use futures::{StreamExt, stream};
use store_proto::health as pb;
use store_proto::health::health_check_response::ServingStatus;
use store_proto::health::health_server::Health;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;
use tonic::{Request, Response, Status};

use super::access::{Answer, Messages};
use crate::{Embedded, Failure, Store};

pub(super) struct HealthService {
    store: Arc<Embedded>,
    shutdown: CancellationToken,
}

impl HealthService {
    pub(super) fn new(store: Arc<Embedded>, shutdown: CancellationToken) -> Self {
        Self { store, shutdown }
    }

    async fn serving(&self) -> ServingStatus {
        let failed = self.store.failed().borrow().is_some();
        match self.store.status().await {
            Ok(_) if !failed && !self.shutdown.is_cancelled() => ServingStatus::Serving,
            Ok(_) | Err(_) => ServingStatus::NotServing,
        }
    }
}

fn response(status: ServingStatus) -> pb::HealthCheckResponse {
    pb::HealthCheckResponse { status: status.into() }
}

#[tonic::async_trait]
impl Health for HealthService {
    async fn check(
        &self,
        request: Request<pb::HealthCheckRequest>,
    ) -> Answer<pb::HealthCheckResponse> {
        if !request.get_ref().service.is_empty() {
            return Err(Status::not_found("unknown service"));
        }
        Ok(Response::new(response(self.serving().await)))
    }

    type WatchStream = Messages<pb::HealthCheckResponse>;

    /// Sends the current status, then `NOT_SERVING` when the member fails or stops. An unknown
    /// service gets `SERVICE_UNKNOWN` and nothing more.
    async fn watch(&self, request: Request<pb::HealthCheckRequest>) -> Answer<Self::WatchStream> {
        if !request.get_ref().service.is_empty() {
            let unknown = stream::once(async { Ok(response(ServingStatus::ServiceUnknown)) });
            return Ok(Response::new(Box::pin(unknown.chain(stream::pending()))));
        }
        let now = self.serving().await;
        let first = stream::once(async move { Ok(response(now)) });
        if now != ServingStatus::Serving {
            return Ok(Response::new(Box::pin(first)));
        }
        let end = not_serving(self.store.failed(), self.shutdown.clone());
        let last = stream::once(async move {
            end.await;
            Ok(response(ServingStatus::NotServing))
        });
        Ok(Response::new(Box::pin(first.chain(last))))
    }
}

/// Waits until the member fails or stops.
async fn not_serving(mut failed: watch::Receiver<Option<Failure>>, shutdown: CancellationToken) {
    tokio::select! {
        // An error means that the member is gone.
        _ = failed.wait_for(Option::is_some) => {}
        () = shutdown.cancelled() => {}
    }
}
