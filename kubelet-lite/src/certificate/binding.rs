//! The host key, and the annotation of the Node that binds the node's name to it.

use std::path::Path;
use std::time::Duration;

use base::task::BoxFuture;
use certs::node::{HOST_KEY, endorser, fingerprint};
use certs::x509::{AlternativeNames, KeyAlgorithm, PrivateKey, Request, Subject};
use client::cache::Event;
use client::light::Node;
use futures::StreamExt;
use kube::{Api, Client};
use serde::de::IgnoredAny;
use serde_json::json;

use super::error::Error;
use crate::api_watch::ApiWatch;
use crate::rest::{self, PatchKind};

const FILE: &str = "host.key";
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Organization in the subject of an endorsement that stands in for credentials.
const RETURNING: &str = "coracle:returning";

/// The key in the certificate directory, made at its first use.
pub fn open_key(directory: &Path) -> Result<PrivateKey, Error> {
    let path = directory.join(FILE);
    if path.exists() {
        let text = base::textfile::read(&path).map_err(Error::Read)?;
        return PrivateKey::from_pem(&text).map_err(|source| Error::HostKey { path, source });
    }
    let key = PrivateKey::generate(KeyAlgorithm::EcdsaP256)?;
    certs::write_private(&path, key.to_pem()?.as_bytes())?;
    Ok(key)
}

/// An endorsement that stands in for credentials. Those in the API must not: all nodes can read them.
pub(super) fn endorse_return(host_key: &PrivateKey, request: &Request) -> Result<String, Error> {
    let subject = Subject::new(&fingerprint(request.der()), &[RETURNING]);
    Ok(Request::new(host_key, &subject, &AlternativeNames::default(), &[])?.to_pem())
}

/// Fingerprint of the host key that has endorsed `request` in place of credentials.
pub fn returning_host(request: &Request, endorsement: &str) -> Option<String> {
    let is_return = Request::from_pem(endorsement).ok()?.subject().organizations() == [RETURNING];
    endorser(request, endorsement).filter(|_| is_return)
}

/// Binds the Node whenever it is unbound, as after its registration. Calls `on_bound` the first time that
/// it is bound to `key`. Never returns.
pub fn keep<'a>(
    client: Client,
    node: &'a str,
    key: &'a PrivateKey,
    on_bound: &'a (dyn Fn() + Send + Sync),
) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let own = fingerprint(key.public_key_der());
        let api: Api<Node> = Api::all(client.clone());
        let mut events = ApiWatch::named(api, node);
        let (mut was_bound, mut has_warned) = (false, false);
        while let Some(event) = events.next().await {
            let Ok(Event::Listed(found) | Event::Changed(found)) = event else {
                continue;
            };
            match found.metadata.annotations.as_ref().and_then(|all| all.get(HOST_KEY)) {
                None => bind(&client, node, &own).await,
                Some(bound) if *bound == own && !was_bound => {
                    was_bound = true;
                    on_bound();
                }
                Some(bound) if *bound != own && !has_warned => {
                    has_warned = true;
                    tracing::warn!(
                        "the name {node} is bound to another {FILE}; if this is its only host, run \
                     `kubectl annotate node {node} {HOST_KEY}-`"
                    );
                }
                Some(_) => {}
            }
        }
    })
}

/// Returns once the Node is bound or gone.
async fn bind(client: &Client, node: &str, fingerprint: &str) {
    let path = format!("/api/v1/nodes/{node}");
    let change = json!({"metadata": {"annotations": {HOST_KEY: fingerprint}}});
    loop {
        match rest::patch::<IgnoredAny>(client, &path, PatchKind::Merge, &change).await {
            Err(error) if rest::code(&error) != Some(404) => {
                tracing::warn!(%error, "cannot bind the node's name to this host; trying again");
            }
            _ => return,
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endorsement_from_the_api_brings_no_certificate_without_credentials() {
        let key = || PrivateKey::generate(KeyAlgorithm::EcdsaP256).expect("a key");
        let request = || {
            let subject = Subject::new("system:node:n", &["system:nodes"]);
            Request::new(&key(), &subject, &AlternativeNames::default(), &[]).expect("a request")
        };
        let (host, own) = (key(), request());
        let secret = endorse_return(&host, &own).expect("signed");
        assert_eq!(returning_host(&own, &secret), Some(fingerprint(host.public_key_der())));
        assert_eq!(returning_host(&request(), &secret), None);
        let public = certs::node::endorse(&host, &own).expect("signed");
        assert_eq!(returning_host(&own, &public), None);
    }

    #[test]
    fn a_host_keeps_its_key_and_a_damaged_one_is_not_replaced() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let public = || open_key(directory.path()).map(|key| key.public_key_der().to_vec());
        assert_eq!(public().expect("made"), public().expect("read"));
        std::fs::write(directory.path().join(FILE), "damaged").expect("written");
        assert!(public().expect_err("refused").to_string().contains(FILE));
    }
}
