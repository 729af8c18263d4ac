//! The certificate of a pod: the SPIFFE name of its ServiceAccount, for clients and servers.

use certs::x509::{ExtendedKeyUsage, Issuer, KeyUsage, Request, Subject, Template};
use jiff::Timestamp;
use serde_json::{Value, json};
use time::{Duration, OffsetDateTime};

use crate::objects::{Light, PodCertificateRequest};

/// Short, because nothing revokes these certificates.
const MAX_LIFETIME: Duration = Duration::DAY;
/// For slow clocks.
const BACKDATE: Duration = Duration::minutes(2);

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("the authority expires; replace Secret kube-system/pod-identity-ca")]
    AuthorityExpires,
    #[error(transparent)]
    Sign(#[from] certs::x509::Error),
}

/// The status of an answered request. Admission has held a node's request to the pod that it names.
pub fn answer(request: &PodCertificateRequest, issuer: &Issuer, now: Timestamp) -> Value {
    let now = OffsetDateTime::UNIX_EPOCH + Duration::seconds(now.as_second());
    let end = |mut status: Value, kind: &str, reason: &str, message: &str| {
        status["conditions"] = json!([{"type": kind, "status": "True", "reason": reason,
            "message": message, "lastTransitionTime": stamp(now)}]);
        status
    };
    if request.spec.unverified_user_annotations.is_some() {
        let message = "this signer takes no userAnnotations";
        return end(json!({}), "Denied", "InvalidUnverifiedUserAnnotations", message);
    }
    match issue(request, issuer, now) {
        Ok(status) => end(status, "Issued", "Signed", "signed for the pod's ServiceAccount"),
        Err(error) => end(json!({}), "Failed", "SigningFailed", &error.to_string()),
    }
}

fn issue(
    request: &PodCertificateRequest,
    issuer: &Issuer,
    now: OffsetDateTime,
) -> Result<Value, Failure> {
    let (spec, namespace) = (&request.spec, request.namespace());
    let lifetime =
        Duration::seconds(spec.max_expiration_seconds).clamp(Duration::ZERO, MAX_LIFETIME);
    let (start, account) = (now - BACKDATE, &spec.service_account_name);
    if issuer.certificate().not_after() < start + lifetime {
        return Err(Failure::AuthorityExpires);
    }
    // No common name: old clients would take it for a host name.
    let mut template = Template::new(Subject::new("", &["coracle:pods"]), start, start + lifetime);
    template.alternative_names.uris =
        vec![format!("spiffe://cluster.local/ns/{namespace}/sa/{account}")];
    template.key_usages = KeyUsage::DigitalSignature.into();
    template.extended_key_usages = vec![ExtendedKeyUsage::ClientAuth, ExtendedKeyUsage::ServerAuth];
    let certificate = Request::from_der(&spec.stub.0)
        .and_then(|stub| issuer.sign(&template, stub.public_key_der()))?;
    Ok(json!({"certificateChain": certificate.to_pem(), "notBefore": stamp(start),
        "beginRefreshAt": stamp(start + lifetime / 2_u8), "notAfter": stamp(start + lifetime)}))
}

fn stamp(time: OffsetDateTime) -> String {
    Timestamp::from_second(time.unix_timestamp()).unwrap_or_default().to_string()
}
