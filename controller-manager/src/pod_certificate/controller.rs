//! The signer and the cleaner.

use jiff::SignedDuration;
use serde_json::json;

use super::{SIGNER, authority, sign};
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::PodCertificateRequest;

/// Age at which a request to any signer is deleted, as upstream.
const MAX_AGE: SignedDuration = SignedDuration::from_mins(15);

pub async fn run(context: Context) {
    tokio::join!(Controller::new(&context, Signer).run(), Controller::new(&context, Cleaner).run());
}

struct Signer;

impl Reconciler for Signer {
    type Object = PodCertificateRequest;

    const ACCOUNT: &'static str = "pod-identity-signer";
    /// Several would race to make the authority.
    const WORKERS: usize = 1;

    fn concerns(request: &PodCertificateRequest) -> bool {
        request.spec.signer_name == SIGNER && request.status.conditions.is_none()
    }

    async fn reconcile(&self, api: &Session, request: &PodCertificateRequest) -> Result<Requeue> {
        if Self::concerns(request) {
            let issuer = authority::current(&api.client).await?;
            let status = sign::answer(request, &issuer, api.now());
            api.update(request, json!({"status": status})).await?;
        }
        Ok(None)
    }
}

struct Cleaner;

impl Reconciler for Cleaner {
    type Object = PodCertificateRequest;

    const ACCOUNT: &'static str = "podcertificaterequestcleaner";

    async fn reconcile(&self, api: &Session, request: &PodCertificateRequest) -> Result<Requeue> {
        let Some(created) = &request.metadata.creation_timestamp else { return Ok(None) };
        let left = MAX_AGE - api.now().duration_since(created.0);
        if left.is_positive() {
            return Ok(Some(left.unsigned_abs()));
        }
        api.delete(request).await.map(|()| None)
    }
}
