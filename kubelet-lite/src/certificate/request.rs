//! One certificate request: a key, a CertificateSigningRequest, and the wait for its approval.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::node::{ENDORSEMENT, HAS_FALLBACK, endorse};
use certs::x509::{Certificate, KeyAlgorithm, PrivateKey, Request};
use client::cache::Event;
use futures::StreamExt;
use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::{Api, Client};
use objects::view::view;
use serde::Deserialize;
use serde_json::json;

use super::binding::endorse_return;
use super::error::Error;
use super::spec::CertificateSpec;
use crate::api_watch::ApiWatch;
use crate::rest;

const PATH: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";

/// The route of `coracle server` that needs a host key and no credentials.
const HOST_KEY_PATH: &str = "/coracle/v1/certificate";

/// Timeout of an approval, as upstream; it may have to be given by hand.
const TIMEOUT: Duration = Duration::from_secs(15 * 60);

/// The fields of a CertificateSigningRequest that are used here.
#[view("certificates.v1.CertificateSigningRequest")]
#[derive(Clone, Debug, Deserialize)]
struct SigningRequest {
    metadata: ObjectMeta,
    status: Status,
}

#[view("certificates.v1.CertificateSigningRequestStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Status {
    /// PEM in base64.
    certificate: String,
    conditions: Vec<Condition>,
}

#[view("certificates.v1.CertificateSigningRequestCondition")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Condition {
    #[serde(rename = "type")]
    kind: String,
    message: String,
}

/// Requests a certificate and waits for it. Returns it in PEM with its key.
pub async fn request_certificate(
    client: &Client,
    spec: &CertificateSpec,
    host_key: Option<&PrivateKey>,
) -> Result<(String, PrivateKey), Error> {
    let (request, key) = generate(spec)?;
    let mut annotations = json!({});
    if let Some(host_key) = host_key {
        annotations[ENDORSEMENT] = endorse(host_key, &request)?.into();
    }
    if spec.fallback().is_some() {
        annotations[HAS_FALLBACK] = "true".into();
    }
    let body = json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"generateName": "csr-", "annotations": annotations},
        "spec": {
            "request": STANDARD.encode(request.to_pem()),
            "signerName": spec.signer,
            "usages": spec.usages,
        },
    });
    let created: SigningRequest =
        rest::create(client, PATH, &body).await.map_err(Error::Request)?;
    let name = created.metadata.name.unwrap_or_default();
    tracing::info!(csr = name, signer = spec.signer, "certificate requested");
    let answered = tokio::time::timeout(TIMEOUT, wait_for_answer(client, &name)).await;
    let pem = answered.map_err(|_| Error::Unanswered { name })??;
    checked(pem, key)
}

/// Requests a client certificate for a node whose name is bound to `host_key`.
pub async fn request_by_host_key(
    client: &Client,
    spec: &CertificateSpec,
    host_key: &PrivateKey,
) -> Result<(String, PrivateKey), Error> {
    #[derive(Deserialize)]
    struct Issued {
        certificate: String,
    }

    let (request, key) = generate(spec)?;
    let endorsement = endorse_return(host_key, &request)?;
    let body = json!({"request": request.to_pem(), "endorsement": endorsement});
    match rest::create::<Issued>(client, HOST_KEY_PATH, &body).await {
        Ok(issued) => checked(issued.certificate, key),
        Err(kube::Error::Api(status)) if matches!(status.code, 400..=405) => {
            Err(Error::Unbound { message: status.message })
        }
        Err(error) => Err(Error::Request(error)),
    }
}

fn generate(spec: &CertificateSpec) -> Result<(Request, PrivateKey), Error> {
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256)?;
    Ok((Request::new(&key, &spec.subject, &spec.names, &[])?, key))
}

fn checked(pem: String, key: PrivateKey) -> Result<(String, PrivateKey), Error> {
    if !key.fits(&Certificate::from_pem(&pem)?) {
        return Err(certs::x509::Error::KeyMismatch.into());
    }
    Ok((pem, key))
}

async fn wait_for_answer(client: &Client, name: &str) -> Result<String, Error> {
    let api: Api<SigningRequest> = Api::all(client.clone());
    let mut events = ApiWatch::named(api, name);
    let mut listed = false;
    while let Some(event) = events.next().await {
        match event {
            Ok(Event::ListStarted) => listed = false,
            Ok(Event::Listed(created) | Event::Changed(created)) => {
                listed = true;
                if let Some(answer) = outcome(&created, name) {
                    return answer;
                }
            }
            Ok(Event::ListedUndecodable(_)) => listed = true,
            Ok(Event::ListEnded) if listed => {}
            Ok(Event::ListEnded | Event::Deleted(_) | Event::DeletedUndecodable(_)) => break,
            Ok(Event::ChangedUndecodable(_) | Event::Reached(_)) => {}
            Err(error) => tracing::debug!(csr = name, %error, "watch of a request"),
        }
    }
    Err(Error::Removed { name: name.to_owned() })
}

/// The certificate or the refusal; `None` while the request is pending.
fn outcome(created: &SigningRequest, name: &str) -> Option<Result<String, Error>> {
    let message = |kind: &str| {
        let found = created.status.conditions.iter().find(|condition| condition.kind == kind)?;
        Some((name.to_owned(), found.message.clone()))
    };
    if let Some((name, message)) = message("Denied") {
        return Some(Err(Error::Denied { name, message }));
    }
    if let Some((name, message)) = message("Failed") {
        return Some(Err(Error::Failed { name, message }));
    }
    message("Approved")?;
    if created.status.certificate.is_empty() {
        return None;
    }
    let pem = STANDARD.decode(&created.status.certificate).ok();
    let pem = pem.and_then(|bytes| String::from_utf8(bytes).ok());
    Some(pem.ok_or_else(|| {
        let message = "the issued certificate is not PEM".to_owned();
        Error::Failed { name: name.to_owned(), message }
    }))
}

client::light_resource!(
    SigningRequest,
    "certificates.k8s.io",
    "v1",
    "CertificateSigningRequest",
    "certificatesigningrequests",
    ClusterResourceScope
);

#[cfg(test)]
mod tests {
    use super::*;

    fn answer(status: serde_json::Value) -> String {
        let created = serde_json::from_value(json!({"metadata": {}, "status": status}));
        match outcome(&created.expect("an object"), "a") {
            None => "waits".to_owned(),
            Some(Ok(pem)) => pem,
            Some(Err(error)) => error.to_string(),
        }
    }

    #[test]
    fn answers() {
        let with = |kind: &str| json!([{"type": kind, "message": "because"}]);
        assert_eq!(answer(json!({})), "waits");
        assert_eq!(answer(json!({"conditions": with("Approved")})), "waits");
        assert_eq!(answer(json!({"conditions": with("Approved"), "certificate": "cGVt"})), "pem");
        assert!(answer(json!({"conditions": with("Denied")})).contains("denied: because"));
        assert!(answer(json!({"conditions": with("Failed")})).contains("not signed: because"));
        assert_eq!(answer(json!({"certificate": "cGVt"})), "waits");
    }
}
