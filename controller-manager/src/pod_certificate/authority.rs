//! The signer's authority: a TLS Secret, made for the first request, and its ClusterTrustBundle.

use certs::Authority;
use certs::x509::Issuer;
use client::light::Secret;
use serde_json::json;

use super::SIGNERS;
use crate::error::{Error, Result};
use crate::kit::Session;
use crate::objects::TrustBundle;

const NAMESPACE: &str = "kube-system";
const NAME: &str = "pod-identity-ca";

fn unusable(error: impl std::error::Error + Send + Sync + 'static) -> Error {
    Error::Authority { secret: format!("{NAMESPACE}/{NAME}"), source: error.into() }
}

pub async fn current(api: &Session) -> Result<Issuer> {
    let secret = match api.live::<Secret>(NAMESPACE, NAME).await? {
        Some(secret) => secret,
        None => create(api).await?,
    };
    let data = secret.data;
    let pem =
        |key: &str| data.get(key).map(|pem| String::from_utf8_lossy(&pem.0)).unwrap_or_default();
    let issuer = Issuer::from_pem(&pem("tls.crt"), &pem("tls.key")).map_err(unusable)?;
    for signer in SIGNERS {
        publish(api, signer, &issuer).await?;
    }
    Ok(issuer)
}

async fn create(api: &Session) -> Result<Secret> {
    let pair = Authority::generate(NAME).map_err(unusable)?.pair().clone();
    let secret = json!({"metadata": {"name": NAME}, "type": "kubernetes.io/tls",
        "stringData": {"tls.crt": pair.certificate, "tls.key": pair.key}});
    api.objects::<Secret>(NAMESPACE).create(&secret).await
}

/// Each authority has a bundle of its own, so that pods trust both during a replacement.
async fn publish(api: &Session, signer: &str, issuer: &Issuer) -> Result<()> {
    let [a, b, c, d, ..] = issuer.certificate().sha256();
    let name = format!("{}:{:08x}", signer.replace('/', ":"), u32::from_be_bytes([a, b, c, d]));
    if api.live::<TrustBundle>("", &name).await?.is_none() {
        let spec = json!({"signerName": signer, "trustBundle": issuer.certificate().to_pem()});
        api.objects::<TrustBundle>("")
            .create::<TrustBundle>(&json!({"metadata": {"name": name}, "spec": spec}))
            .await?;
    }
    Ok(())
}
