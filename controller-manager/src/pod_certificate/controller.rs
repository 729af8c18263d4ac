//! The signer and the cleaner.

use serde_json::json;

use super::{SIGNERS, authority, sign};
use crate::clock::until;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::PodCertificateRequest;

/// Age in seconds at which a request to any signer is deleted, as upstream.
const MAX_AGE: i64 = 15 * 60;

pub async fn run(context: Context) {
    let real = context.clone().with_real_clock();
    tokio::join!(Controller::new(&real, Signer).run(), Controller::new(&context, Cleaner).run());
}

struct Signer;

impl Reconciler for Signer {
    type Object = PodCertificateRequest;

    const ACCOUNT: &'static str = "pod-identity-signer";
    /// Several would race to make the authority.
    const WORKERS: usize = 1;

    fn concerns(request: &PodCertificateRequest) -> bool {
        SIGNERS.contains(&request.spec.signer_name.as_str()) && request.status.conditions.is_none()
    }

    async fn reconcile(&self, api: &Session, request: &PodCertificateRequest) -> Result<Requeue> {
        let status = sign::answer(request, &authority::current(api).await?, api.now());
        api.update(request, json!({"status": status})).await.map(|()| None)
    }
}

struct Cleaner;

impl Reconciler for Cleaner {
    type Object = PodCertificateRequest;

    const ACCOUNT: &'static str = "podcertificaterequestcleaner";

    async fn reconcile(&self, api: &Session, request: &PodCertificateRequest) -> Result<Requeue> {
        let Some(created) = &request.metadata.creation_timestamp else { return Ok(None) };
        if let Some(left) = until(created.0, MAX_AGE, api.now()) {
            return Ok(Some(left));
        }
        api.delete(request).await.map(|()| None)
    }
}
