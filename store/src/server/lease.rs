//! The `etcdserverpb.Lease` service.

use std::sync::Arc;

use futures::StreamExt;
use store_proto::etcdserverpb as pb;
use store_proto::etcdserverpb::lease_server::Lease;
use tonic::{Request, Response, Streaming};

use super::access::{Access, Answer, Caller, Messages};
use super::convert;

/// Renewals of one stream in flight at once.
const RENEWALS_IN_FLIGHT: usize = 64;

pub(super) struct LeaseService(pub Access);

#[tonic::async_trait]
impl Lease for LeaseService {
    async fn lease_grant(
        &self,
        request: Request<pb::LeaseGrantRequest>,
    ) -> Answer<pb::LeaseGrantResponse> {
        let (caller, request) = Caller::of(request);
        let granted = self.0.lease_grant(&caller, request.id, request.ttl).await?;
        Ok(Response::new(pb::LeaseGrantResponse {
            header: convert::header(granted.header),
            id: granted.id,
            ttl: granted.ttl,
            error: String::new(),
        }))
    }

    async fn lease_revoke(
        &self,
        request: Request<pb::LeaseRevokeRequest>,
    ) -> Answer<pb::LeaseRevokeResponse> {
        let (caller, request) = Caller::of(request);
        let header = self.0.lease_revoke(&caller, request.id).await?;
        Ok(Response::new(pb::LeaseRevokeResponse { header: convert::header(header) }))
    }

    type LeaseKeepAliveStream = Messages<pb::LeaseKeepAliveResponse>;

    /// Responds to each request in order; an unknown lease gets TTL 0, not an error.
    async fn lease_keep_alive(
        &self,
        request: Request<Streaming<pb::LeaseKeepAliveRequest>>,
    ) -> Answer<Self::LeaseKeepAliveStream> {
        let (caller, requests) = Caller::of(request);
        let shared = Arc::new((self.0.clone(), caller));
        let answers = requests.map(move |request| {
            let shared = Arc::clone(&shared);
            async move {
                let (access, caller) = &*shared;
                let id = request?.id;
                let kept = access.lease_keep_alive(caller, id).await?;
                Ok(pb::LeaseKeepAliveResponse {
                    header: convert::header(kept.header),
                    id,
                    ttl: kept.ttl,
                })
            }
        });
        // Responses stay in order. Concurrent renewals share one confirmation of leadership.
        Ok(Response::new(Box::pin(answers.buffered(RENEWALS_IN_FLIGHT))))
    }

    async fn lease_time_to_live(
        &self,
        request: Request<pb::LeaseTimeToLiveRequest>,
    ) -> Answer<pb::LeaseTimeToLiveResponse> {
        let (caller, request) = Caller::of(request);
        let lease = self.0.lease_time_to_live(&caller, request.id, request.keys).await?;
        Ok(Response::new(pb::LeaseTimeToLiveResponse {
            header: convert::header(lease.header),
            id: request.id,
            ttl: lease.ttl,
            granted_ttl: lease.granted_ttl,
            keys: lease.keys,
        }))
    }

    async fn lease_leases(
        &self,
        request: Request<pb::LeaseLeasesRequest>,
    ) -> Answer<pb::LeaseLeasesResponse> {
        let (caller, _) = Caller::of(request);
        let leases = self.0.leases(&caller).await?;
        Ok(Response::new(pb::LeaseLeasesResponse {
            header: self.0.header().await?,
            leases: leases.into_iter().map(|id| pb::LeaseStatus { id }).collect(),
        }))
    }
}
