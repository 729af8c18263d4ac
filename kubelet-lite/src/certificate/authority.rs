//! Follows the cluster's `kube-root-ca.crt`, so that this kubelet trusts a new CA before it is used, learns when
//! that CA begins to sign, and rejects revoked certificates.

use std::path::{Path, PathBuf};
use std::time::Duration;

use base::task::BoxFuture;
use certs::node::fingerprint;
use certs::rotation::REVOCATION_LISTS;
use certs::x509::Certificate;
use client::backoff::{Backoff, Bounds};
use client::cache::Event;
use client::light::ConfigMap;
use futures::StreamExt;
use kube::{Api, Client};
use tokio::sync::watch;

use super::revocations;
use crate::api_watch::ApiWatch;
use crate::rest;

pub const NAMESPACE: &str = "kube-system";
pub const NAME: &str = "kube-root-ca.crt";
/// The annotation with the revocation lists in PEM.
pub const REVOCATIONS: &str = "coracle.dev/revocations";
/// The annotation with the fingerprint of the CA to which the cluster has last switched.
pub const SIGNER: &str = "coracle.dev/signer";
const FIELD: &str = "ca.crt";
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Short, because the kubelet's listener waits for the first answer.
const RETRY_PAUSE: Duration = Duration::from_secs(2);
/// Backoff after a refusal. Upstream's Node authorizer lets a node read the ConfigMap only while one of
/// its pods mounts it.
const FORBIDDEN: Bounds = Bounds { base: RETRY_PAUSE, max: Duration::from_secs(600) };

/// The content of the ConfigMap. A missing part is empty.
pub struct Published<'a> {
    authorities: &'a str,
    pub revocations: &'a str,
    signer: &'a str,
}

impl<'a> Published<'a> {
    pub fn from_config_map(map: &'a ConfigMap) -> Self {
        let annotations = map.metadata.annotations.as_ref();
        let [revocations, signer] = [REVOCATIONS, SIGNER]
            .map(|name| annotations.and_then(|all| all.get(name)).map_or("", String::as_str));
        Self { authorities: map.data.get(FIELD).map_or("", String::as_str), revocations, signer }
    }

    /// The fingerprint of the newest CA.
    pub fn newest(&self) -> Option<String> {
        let newest = Certificate::all_from_pem(self.authorities).ok()?.pop()?;
        Some(fingerprint(newest.der()))
    }

    pub fn is_switched(&self) -> bool {
        self.newest().is_some_and(|newest| newest == self.signer)
    }
}

/// Keeps the node's CA file and the revocation lists beside it up to date.
#[derive(Clone)]
pub struct Follower {
    authority: PathBuf,
    informed: watch::Sender<bool>,
    switched: watch::Sender<bool>,
}

impl Follower {
    pub fn new(authority: PathBuf) -> Self {
        Self { authority, informed: watch::Sender::new(false), switched: watch::Sender::new(false) }
    }

    /// Becomes true once the files have what the node has missed while it was down, or the cluster offers nothing.
    pub fn informed(&self) -> watch::Receiver<bool> {
        self.informed.subscribe()
    }

    /// True while the newest CA is known to sign.
    pub fn switched(&self) -> watch::Receiver<bool> {
        self.switched.subscribe()
    }

    /// Never returns. It reads over a connection that is verified with the present CA.
    pub fn run(self, client: Client) -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let api: Api<ConfigMap> = Api::namespaced(client, NAMESPACE);
            let mut refusals = Backoff::new(FORBIDDEN);
            let mut has_warned = false;
            loop {
                // A plain read comes first, because a refusal needs a longer pause than other failures.
                match tokio::time::timeout(READ_TIMEOUT, api.get_opt(NAME)).await {
                    Ok(Ok(found)) => {
                        refusals.reset();
                        if let Err(error) = self.follow(&api, found).await {
                            let error = base::error::chain(&error);
                            tracing::error!("cannot keep the cluster's revocations: {error}");
                        }
                    }
                    Ok(Err(error)) if rest::code(&error) == Some(403) => {
                        self.informed.send_replace(true);
                        tokio::time::sleep(refusals.next(rand::random())).await;
                    }
                    Ok(Err(_)) | Err(_) => {}
                }
                if !has_warned && !*self.informed.borrow() {
                    has_warned = true;
                    tracing::warn!(
                        "the kubelet's port waits for the cluster's revocations from the API"
                    );
                }
                tokio::time::sleep(RETRY_PAUSE).await;
            }
        })
    }

    /// Returns when the watch fails.
    async fn follow(
        &self,
        api: &Api<ConfigMap>,
        found: Option<ConfigMap>,
    ) -> Result<(), certs::Error> {
        if let Some(map) = found {
            self.apply(&map)?;
        }
        self.informed.send_replace(true);
        let mut events = ApiWatch::named(api.clone(), NAME);
        while let Some(Ok(event)) = events.next().await {
            if let Event::Listed(map) | Event::Changed(map) = event {
                self.apply(&map)?;
            }
        }
        Ok(())
    }

    fn apply(&self, map: &ConfigMap) -> Result<(), certs::Error> {
        let published = Published::from_config_map(map);
        match take(published.authorities, &self.authority) {
            Ok(true) => {
                tracing::info!(path = %self.authority.display(), "the cluster's CA changed")
            }
            Ok(false) => {}
            Err(error) => tracing::warn!(error, "the cluster's new CA cannot be used"),
        }
        self.switched.send_replace(published.is_switched());
        let path = self.authority.with_file_name(REVOCATION_LISTS);
        let known = std::fs::read_to_string(&path).unwrap_or_default();
        let merged = revocations::merge(&known, published.revocations);
        if merged != known {
            certs::write_public(&path, merged.as_bytes())?;
        }
        Ok(())
    }
}

/// Writes the CA file. True if it changed.
fn take(pem: &str, path: &Path) -> Result<bool, String> {
    let present = std::fs::read_to_string(path).unwrap_or_default();
    if present == pem {
        return Ok(false);
    }
    let certificates = Certificate::all_from_pem(pem).map_err(|error| error.to_string())?;
    if certificates.is_empty() || !certificates.iter().all(Certificate::is_authority) {
        return Err(format!("{NAME} holds a certificate that is not a CA"));
    }
    // A restored store has such a ConfigMap for a moment. With its CA, the node could not connect to learn better.
    let trusted = Certificate::all_from_pem(&present).unwrap_or_default();
    if certificates.iter().all(|one| is_retired(one, &trusted)) {
        return Err(format!("{NAME} holds only a retired CA"));
    }
    certs::write_public(path, pem.as_bytes()).map_err(|error| error.to_string())?;
    Ok(true)
}

/// True if `trusted` has a successor of `authority`, and no longer its key.
fn is_retired(authority: &Certificate, trusted: &[Certificate]) -> bool {
    let is_successor = |one: &Certificate| {
        one.subject() == authority.subject() && one.not_before() >= authority.not_before()
    };
    trusted.iter().any(is_successor)
        && trusted.iter().all(|one| one.public_key_der() != authority.public_key_der())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_present_authorities_are_taken() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path().join("ca.crt");
        let retired = certs::Authority::generate("ca").expect("an authority");
        let authority = certs::Authority::generate("ca").expect("an authority");
        let leaf = authority.issue(&certs::Leaf::client("a", None)).expect("a leaf");
        assert_eq!(take(authority.certificate_pem(), &path), Ok(true));
        assert_eq!(take(authority.certificate_pem(), &path), Ok(false));
        for bad in ["", "words", &leaf.certificate, retired.certificate_pem()] {
            assert!(take(bad, &path).is_err(), "{bad}");
        }
        let kept = std::fs::read_to_string(&path).expect("there");
        assert_eq!(kept, authority.certificate_pem());
    }
}
