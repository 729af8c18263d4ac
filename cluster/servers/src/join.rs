//! The joining side of the protocol: from a token to the authority, and from there to the keys.

use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use certs::ServerTrust;
use client::https::Kubeconfig;
use run_process::control::Refusal;

use crate::protocol::{
    AUTHORITY, Accepted, Applicant, Authority, Keys, SHARED_FILES, call, refused,
};
use crate::token::Token;

/// Time for the first server to come up, where all hosts start together. A damaged server waits as long for a quorum
/// that rebuilds it, and then ends with its store intact.
pub const JOIN_TIMEOUT: Duration = Duration::from_secs(120);
/// At least a second, because the id of a new member depends on the time in seconds.
pub const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Repeats `attempt` at one server after the other, until it succeeds or is refused.
pub async fn retry<T>(
    servers: &[String],
    attempt: impl AsyncFn(&str) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let begun = Instant::now();
    for server in servers.iter().cycle() {
        match attempt(server).await {
            Err(error) if !error.is::<Refusal>() && begun.elapsed() < JOIN_TIMEOUT => {
                tracing::warn!("cannot join {server} yet: {error:#}");
                tokio::time::sleep(RETRY_PAUSE.mul_f64(1.0 + rand::random::<f64>())).await;
            }
            outcome => return outcome.with_context(|| format!("cannot join {server}")),
        }
    }
    anyhow::bail!("no server is known; name one with --server")
}

/// The cluster's authorities. The server proves that it knows the token, which is not sent.
pub async fn discover(server: &str, token: &Token) -> anyhow::Result<String> {
    let client = client(server, ServerTrust::Anyone, None)?;
    let answer = call(&client, "GET", &format!("authority/{}", token.id()), Vec::new()).await?;
    let Authority { pem, signature } = serde_json::from_str(&answer)?;
    if !token.has_signed(AUTHORITY, &pem, &signature) {
        return Err(refused(401, "it has another token of this id; check --token"));
    }
    token.trusted(&pem).map_err(|error| refused(401, error.to_string()))
}

pub async fn fetch_keys(server: &str, token: &Token, pki: &Path) -> anyhow::Result<()> {
    let authority = discover(server, token).await?;
    let client = client(server, ServerTrust::Pem(&authority), Some(&token.secret))?;
    let keys: Keys = serde_json::from_str(&call(&client, "GET", "keys", Vec::new()).await?)?;
    for name in SHARED_FILES {
        let Some(text) = keys.get(name) else { continue };
        let write = if name.ends_with(".crt") { certs::write_public } else { certs::write_private };
        write(&pki.join(name), text.as_bytes())?;
    }
    Ok(())
}

/// Applies with the administrator's certificate, which this server has issued to itself.
pub async fn apply(
    server: &str,
    kubeconfig: &Path,
    applicant: &Applicant,
) -> anyhow::Result<Accepted> {
    let mut admin = Kubeconfig::read(kubeconfig)?;
    server.clone_into(&mut admin.server);
    let answer =
        call(&admin.client("coracle")?, "POST", "servers", serde_json::to_vec(applicant)?).await?;
    Ok(serde_json::from_str(&answer)?)
}

/// Refuses a host whose authorities were copied without the key of service-account tokens.
pub async fn require_token_key(server: &str, kubeconfig: &Path, pki: &Path) -> anyhow::Result<()> {
    let mut admin = Kubeconfig::read(kubeconfig)?;
    server.clone_into(&mut admin.server);
    let known: serde_json::Value =
        kubelet_lite::rest::get(&admin.client("coracle")?, "/openid/v1/jwks").await?;
    let own = certs::LiveTokenKeys::open(pki)?.current();
    match objects::fields::items(&known, "keys").iter().any(|key| key["kid"] == own.signing().id())
    {
        true => Ok(()),
        false => Err(refused(
            409,
            "it has another sa.key; reset this host, and copy sa.key and sa.pub with the CAs",
        )),
    }
}

fn client(server: &str, trust: ServerTrust, token: Option<&str>) -> anyhow::Result<kube::Client> {
    let tls = Arc::new(certs::client_config_trusting(trust, None)?);
    client::https::client(server, tls.into(), token, "coracle").map_err(anyhow::Error::msg)
}
