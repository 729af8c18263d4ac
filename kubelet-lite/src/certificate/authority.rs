//! Keeps the CA file up to date with the cluster's `kube-root-ca.crt`, so that this kubelet's
//! connections and listener trust a new CA before it is used.

use std::path::Path;
use std::time::Duration;

use certs::x509::Certificate;
use client::light::ConfigMap;
use futures::StreamExt;
use kube::runtime::{WatchStreamExt, watcher};
use kube::{Api, Client};

use crate::rest;

const NAMESPACE: &str = "kube-system";
const NAME: &str = "kube-root-ca.crt";
const FIELD: &str = "ca.crt";
/// Pause after a refusal. Upstream's Node authorizer lets a node read the ConfigMap only while one of
/// its pods mounts it.
const FORBIDDEN_PAUSE: Duration = Duration::from_secs(600);

/// Never returns. It reads over a connection that is verified with the present CA.
pub async fn follow(client: Client, path: &Path) {
    let api: Api<ConfigMap> = Api::namespaced(client, NAMESPACE);
    loop {
        watch(&api, path).await;
        tokio::time::sleep(FORBIDDEN_PAUSE).await;
    }
}

/// Asked by a plain read, because the watcher logs each refusal as a warning.
async fn is_forbidden(api: &Api<ConfigMap>) -> bool {
    api.get(NAME).await.is_err_and(|error| rest::code(&error) == Some(403))
}

/// Returns if the node may not read the ConfigMap.
async fn watch(api: &Api<ConfigMap>, path: &Path) {
    if is_forbidden(api).await {
        return;
    }
    let selected = rest::watch_of(&format!("metadata.name={NAME}"));
    let mut events = std::pin::pin!(watcher(api.clone(), selected).default_backoff());
    while let Some(event) = events.next().await {
        let map = match event {
            Ok(watcher::Event::InitApply(map) | watcher::Event::Apply(map)) => map,
            Ok(_) => continue,
            Err(_) if is_forbidden(api).await => return,
            Err(error) => {
                tracing::debug!(%error, "watch of kube-root-ca.crt");
                continue;
            }
        };
        let pem = map.data.get(FIELD).map_or("", String::as_str);
        match take(pem, path) {
            Ok(true) => tracing::info!(path = %path.display(), "the cluster's CA changed"),
            Ok(false) => {}
            Err(error) => tracing::warn!(error, "the cluster's new CA cannot be used"),
        }
    }
}

/// Writes the CA file. True if it changed.
fn take(pem: &str, path: &Path) -> Result<bool, String> {
    if std::fs::read_to_string(path).is_ok_and(|present| present == pem) {
        return Ok(false);
    }
    let certificates = Certificate::all_from_pem(pem).map_err(|error| error.to_string())?;
    if certificates.is_empty() || !certificates.iter().all(Certificate::is_authority) {
        return Err(format!("{NAME} holds a certificate that is not a CA"));
    }
    certs::write_public(path, pem.as_bytes()).map_err(|error| error.to_string())?;
    Ok(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_authorities_are_taken() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let path = directory.path().join("ca.crt");
        let authority = certs::Authority::generate("ca").expect("an authority");
        let leaf = authority.issue(&certs::Leaf::client("a", None)).expect("a leaf");
        assert_eq!(take(authority.certificate_pem(), &path), Ok(true));
        assert_eq!(take(authority.certificate_pem(), &path), Ok(false));
        for bad in ["", "words", &leaf.certificate] {
            assert!(take(bad, &path).is_err(), "{bad}");
        }
        let kept = std::fs::read_to_string(&path).expect("there");
        assert_eq!(kept, authority.certificate_pem());
    }
}
