//! The signer's authority: a TLS Secret, made for the first request, and its ClusterTrustBundle.

use certs::Authority;
use certs::x509::Issuer;
use k8s_openapi::api::core::v1::Secret;
use kube::Client;
use serde_json::json;

use super::SIGNER;
use crate::error::{Error, Result, failed};
use crate::objects::TrustBundle;
use crate::write;

const NAMESPACE: &str = "kube-system";
const NAME: &str = "pod-identity-ca";

fn unusable(error: impl std::fmt::Display) -> Error {
    let reason = format!("Secret {NAMESPACE}/{NAME}: {error}; delete it to get a new authority");
    Error::Sign { name: "certificates of pods".to_owned(), reason }
}

pub async fn current(client: &Client) -> Result<Issuer> {
    let found = write::get::<Secret>(client, NAMESPACE, NAME).await;
    let secret = match found.map_err(failed(|| format!("read Secret {NAME}")))? {
        Some(secret) => secret,
        None => create(client).await?,
    };
    let data = secret.data.unwrap_or_default();
    let pem =
        |key: &str| data.get(key).map(|pem| String::from_utf8_lossy(&pem.0)).unwrap_or_default();
    let issuer = Issuer::from_pem(&pem("tls.crt"), &pem("tls.key")).map_err(unusable)?;
    publish(client, &issuer).await.map_err(failed(|| "publish the authority of pods"))?;
    Ok(issuer)
}

async fn create(client: &Client) -> Result<Secret> {
    let pair = Authority::generate(NAME).map_err(unusable)?.pair().clone();
    let secret = json!({"metadata": {"name": NAME}, "type": "kubernetes.io/tls",
        "stringData": {"tls.crt": pair.certificate, "tls.key": pair.key}});
    write::create(client, NAMESPACE, &secret)
        .await
        .map_err(failed(|| format!("create Secret {NAME}")))
}

/// Each authority has a bundle of its own, so that pods trust both during a replacement.
async fn publish(client: &Client, issuer: &Issuer) -> kube::Result<()> {
    let [a, b, c, d, ..] = issuer.certificate().sha256();
    let name = format!("{}:{:08x}", SIGNER.replace('/', ":"), u32::from_be_bytes([a, b, c, d]));
    if write::get::<TrustBundle>(client, "", &name).await?.is_none() {
        let spec = json!({"signerName": SIGNER, "trustBundle": issuer.certificate().to_pem()});
        write::create::<TrustBundle>(
            client,
            "",
            &json!({"metadata": {"name": name}, "spec": spec}),
        )
        .await?;
    }
    Ok(())
}
