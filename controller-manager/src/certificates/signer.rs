//! Controller that signs approved certificate requests.

use jiff::Timestamp;
use k8s_openapi::ByteString;
use objects::signing_request::{APPROVED, DENIED, FAILED};
use serde_json::json;
use time::OffsetDateTime;

use super::authority::Signing;
use super::request::{ParsedRequest, SigningRequest};
use super::sign::{Refusal, check, is_ours, template};
use crate::context::Context;
use crate::error::{Error, Result};
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::Light;

/// Runs until cancelled.
pub async fn run(context: Context, signing: Signing) {
    Controller::new(&context, Signer(signing)).run().await;
}

struct Signer(Signing);

impl Reconciler for Signer {
    type Object = SigningRequest;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const WORKERS: usize = 2;

    /// True if the request is approved, has no certificate or failure yet, and names one of our signers.
    fn concerns(csr: &SigningRequest) -> bool {
        let is = |kind| csr.condition(kind).is_some_and(|condition| condition.status == "True");
        is_ours(&csr.spec.signer_name)
            && csr.certificate().is_none()
            && is(APPROVED)
            && !is(DENIED)
            && !is(FAILED)
    }

    async fn reconcile(&self, api: &Session, csr: &SigningRequest) -> Result<Requeue> {
        let parsed = ParsedRequest::read(csr).map_err(Refusal::from);
        let change = match parsed.and_then(|parsed| check(&parsed).map(|()| parsed)) {
            Err(refusal) => {
                tracing::info!(%refusal, "a certificate request violates its signer's rules");
                csr.with_condition(FAILED, "SignerValidationFailure", &refusal.to_string())
            }
            Ok(parsed) => {
                let signed = self.sign(&parsed, api.now());
                let pem =
                    signed.map_err(|source| Error::Sign { name: csr.name().into(), source })?;
                json!({"status": {"certificate": ByteString(pem.into_bytes())}})
            }
        };
        api.update(csr, change).await.map(|()| None)
    }
}

impl Signer {
    fn sign(
        &self,
        parsed: &ParsedRequest<'_>,
        now: Timestamp,
    ) -> Result<String, Box<dyn std::error::Error + Send + Sync>> {
        let authority = self.0.authority.current()?;
        let now = OffsetDateTime::from_unix_timestamp(now.as_second())?;
        let template = template(parsed, self.0.duration, authority.certificate().not_after(), now)?;
        Ok(authority.sign(&template, parsed.request.public_key_der())?.to_pem())
    }
}
