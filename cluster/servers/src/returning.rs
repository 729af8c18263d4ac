//! The way back for an agent whose certificate has expired: a new one for the host key that its Node has.

use std::time::Duration;

use anyhow::Context;
use axum::http::Request as HttpRequest;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use certs::node::{HOST_KEY, fingerprint};
use certs::x509::Request;
use client::light::Node;
use kubelet_lite::certificate::returning_host;
use objects::fields::{items, text};
use objects::signing_request::{APISERVER_CLIENT_KUBELET, DENIED, FAILED};
use serde::Deserialize;
use serde_json::{Value, json};
use settings::flags::object_name;
use tokio::sync::Semaphore;

use crate::protocol::refused;

const REQUESTS: &str = "/apis/certificates.k8s.io/v1/certificatesigningrequests";
/// Time for the controllers to approve and sign, and the pause between looks.
const TIMEOUT: Duration = Duration::from_secs(15);
const PAUSE: Duration = Duration::from_millis(100);

/// Anybody can cause a check, which reads with the administrator's priority; further ones wait.
static CHECKS: Semaphore = Semaphore::const_new(4);

/// Both in PEM.
#[derive(Deserialize)]
pub struct Endorsed {
    request: String,
    endorsement: String,
}

/// Has the request signed as any other, so that the signer's rules and lifetime apply.
pub async fn certificate(admin: &kube::Client, endorsed: Endorsed) -> anyhow::Result<Value> {
    let turn = CHECKS.acquire().await?;
    let request = node_request(&endorsed.request)?;
    if !is_bound(admin, &request, &endorsed.endorsement).await? {
        return Err(refused(401, "no Node of this name is bound to this host"));
    }
    drop(turn);
    // Named by its content, so that a repeated message makes no further object.
    let name = format!("csr-{}", &fingerprint(request.der())[..16]);
    let object = json!({
        "apiVersion": "certificates.k8s.io/v1",
        "kind": "CertificateSigningRequest",
        "metadata": {"name": name},
        "spec": {
            "request": STANDARD.encode(request.to_pem()),
            "signerName": APISERVER_CLIENT_KUBELET,
            "usages": ["digital signature", "client auth"],
        },
    });
    let creation = HttpRequest::post(REQUESTS).header("content-type", "application/json");
    match admin.request_text(creation.body(object.to_string().into_bytes())?).await {
        Err(kube::Error::Api(status)) if status.code == 409 => {}
        created => drop(created.context("cannot create the request")?),
    }
    let issued = tokio::time::timeout(TIMEOUT, issued(admin, &name)).await;
    let pem = issued.with_context(|| format!("the request {name} was not signed in time"))??;
    Ok(json!({"certificate": pem}))
}

/// The administrator submits it, so it must ask for no more than a node has.
fn node_request(pem: &str) -> anyhow::Result<Request> {
    let request =
        Request::from_pem(pem).map_err(|error| refused(400, format!("request: {error}")))?;
    let subject = request.subject();
    let is_plain = subject.attributes().count() == 2
        && subject.organizations() == ["system:nodes"]
        && request.alternative_names().is_empty();
    if !is_plain {
        let expected = "request: O=system:nodes, CN=system:node:NAME and no other name is expected";
        return Err(refused(400, expected));
    }
    Ok(request)
}

async fn is_bound(
    admin: &kube::Client,
    request: &Request,
    endorsement: &str,
) -> anyhow::Result<bool> {
    let name = request.subject().common_name().and_then(|name| name.strip_prefix("system:node:"));
    let name = name.and_then(|name| object_name(name).ok());
    let host = returning_host(request, endorsement);
    let Some((name, host)) = name.zip(host) else { return Ok(false) };
    let node = kube::Api::<Node>::all(admin.clone()).get_opt(&name).await?;
    let annotations = node.and_then(|node| node.metadata.annotations).unwrap_or_default();
    Ok(annotations.get(HOST_KEY) == Some(&host))
}

async fn issued(admin: &kube::Client, name: &str) -> anyhow::Result<String> {
    loop {
        let read = HttpRequest::get(format!("{REQUESTS}/{name}")).body(Vec::new())?;
        let found: Value = admin.request(read).await?;
        if let Some(encoded) = found["status"]["certificate"].as_str() {
            return Ok(String::from_utf8(STANDARD.decode(encoded)?)?);
        }
        let is_refusal = |one: &&Value| [DENIED, FAILED].contains(&text(one, "type"));
        if let Some(refusal) = items(&found, "status.conditions").iter().find(is_refusal) {
            return Err(refused(403, format!("the request {name}: {}", text(refusal, "message"))));
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use certs::x509::{AlternativeNames, KeyAlgorithm, PrivateKey, Subject};

    use super::*;

    #[test]
    fn a_host_key_asks_for_a_node_and_nothing_more() {
        let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256).unwrap();
        let is_taken = |groups: &[&str], hosts: &[&str]| {
            let names = AlternativeNames::of_hosts(hosts).unwrap();
            let request = Request::new(&key, &Subject::new("system:node:n", groups), &names, &[]);
            node_request(&request.unwrap().to_pem()).is_ok()
        };
        assert!(is_taken(&["system:nodes"], &[]));
        assert!(!is_taken(&["system:masters"], &[]));
        assert!(!is_taken(&["system:nodes", "system:masters"], &[]));
        assert!(!is_taken(&["system:nodes"], &["kubernetes"]));
        assert!(node_request("no PEM").is_err());
    }
}
