//! The projected source `podCertificate`: a key that is made on the node, and a PodCertificateRequest.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::x509::{self, AlternativeNames, KeyAlgorithm, PrivateKey, Subject};
use client::light::{Node, ServiceAccount};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::Client;
use objects::view::view;
use serde::Deserialize;
use serde_json::json;

use super::issued::{Issue, account_path};
use super::spec::CertificateSource;
use crate::checkpoint::blocking;
use crate::pod::time::Time;
use crate::pod::types::Pod;
use crate::rest;

#[view("certificates.v1.PodCertificateRequest")]
#[derive(Default, Deserialize)]
struct Request {
    metadata: ObjectMeta,
    status: Status,
}

#[view("certificates.v1.PodCertificateRequestStatus")]
#[derive(Default, Deserialize)]
struct Status {
    certificate_chain: String,
    begin_refresh_at: Option<Time>,
    conditions: Vec<Condition>,
}

#[view("meta.v1.Condition")]
#[derive(Default, Deserialize)]
struct Condition {
    type_: String,
    message: String,
}

/// A request that waits for its signer.
pub(super) struct Pending {
    path: String,
    key: String,
}

/// Makes a request unless one is pending, and fails until it is answered. One that was denied stays
/// pending, so that it is not made again as long as it exists.
pub(super) async fn fetch(
    client: &Client,
    pod: &Pod,
    source: &CertificateSource,
    slot: &mut Option<Pending>,
) -> Result<Issue, String> {
    let pending = match slot {
        Some(pending) => pending,
        None => slot.insert(request(client, pod, source).await?),
    };
    let outcome = match rest::get(client, &pending.path).await {
        Ok(request) => Ok(issue(source, &pending.key, &request)?),
        Err(error) if rest::is_not_found(&error) => Err(rest::message(error)),
        Err(error) => return Err(rest::message(error)),
    };
    *slot = None;
    outcome
}

async fn request(
    client: &Client,
    pod: &Pod,
    source: &CertificateSource,
) -> Result<Pending, String> {
    let node_name = pod.spec.node_name.as_deref().unwrap_or_default();
    let node: Node = rest::object(client, &format!("/api/v1/nodes/{node_name}")).await?;
    let account: ServiceAccount = rest::object(client, &account_path(pod)).await?;
    let algorithm = algorithm(&source.key_type)?;
    let (key, stub) =
        blocking(move || generate(algorithm)).await.map_err(|error| error.to_string())?;
    let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()});
    let request = json!({
        "apiVersion": "certificates.k8s.io/v1", "kind": "PodCertificateRequest",
        "metadata": {"generateName": "req-", "ownerReferences": [owner]},
        "spec": {
            "signerName": source.signer_name,
            "podName": pod.name(), "podUID": pod.uid(),
            "serviceAccountName": account.metadata.name,
            "serviceAccountUID": account.metadata.uid,
            "nodeName": node_name, "nodeUID": node.metadata.uid,
            "maxExpirationSeconds": source.max_expiration_seconds,
            "stubPKCS10Request": stub,
            "unverifiedUserAnnotations": source.user_annotations,
        },
    });
    let namespace = pod.namespace();
    let path =
        format!("/apis/certificates.k8s.io/v1/namespaces/{namespace}/podcertificaterequests");
    let made: Request = rest::create(client, &path, &request).await.map_err(rest::message)?;
    Ok(Pending { path: format!("{path}/{}", made.metadata.name.unwrap_or_default()), key })
}

fn algorithm(key_type: &str) -> Result<KeyAlgorithm, String> {
    Ok(match key_type {
        "RSA3072" => KeyAlgorithm::Rsa(3072),
        "RSA4096" => KeyAlgorithm::Rsa(4096),
        "ECDSAP256" => KeyAlgorithm::EcdsaP256,
        "ECDSAP384" => KeyAlgorithm::EcdsaP384,
        "ECDSAP521" => KeyAlgorithm::EcdsaP521,
        "ED25519" => KeyAlgorithm::Ed25519,
        other => return Err(format!("podCertificate: keyType {other:?} is not supported")),
    })
}

/// A key as PEM, and in base64 the empty signing request that proves its possession.
fn generate(algorithm: KeyAlgorithm) -> Result<(String, String), x509::Error> {
    let key = PrivateKey::generate(algorithm)?;
    let stub = x509::Request::new(&key, &Subject::default(), &AlternativeNames::default(), &[])?;
    Ok((key.to_pkcs8_pem()?, STANDARD.encode(stub.der())))
}

fn issue(source: &CertificateSource, key: &str, request: &Request) -> Result<Issue, String> {
    let chain = &request.status.certificate_chain;
    let Some(refresh_at) = request.status.begin_refresh_at else {
        let name = request.metadata.name.as_deref().unwrap_or_default();
        return Err(match request.status.conditions.first() {
            Some(end) => format!("PodCertificateRequest {name}: {}: {}", end.type_, end.message),
            None => {
                format!("PodCertificateRequest {name} waits for the signer {}", source.signer_name)
            }
        });
    };
    let mut files = vec![
        (source.credential_bundle_path.clone(), format!("{key}{chain}")),
        (source.key_path.clone(), key.to_owned()),
        (source.certificate_chain_path.clone(), chain.to_owned()),
    ];
    files.retain(|(path, _)| !path.is_empty());
    Ok(Issue { files, user: source.user, refresh_at })
}
