//! Tells the joined nodes of revocations and of a CA's switch, in annotations of the ConfigMap from which they take
//! the CA.
//!
//! Every control plane only adds to the annotations, so they need no leader, and one that is behind undoes nothing.

use std::path::{Path, PathBuf};
use std::time::Duration;

use certs::cluster::AuthorityKind;
use certs::node::fingerprint;
use certs::rotation::REVOCATION_LISTS;
use certs::x509::Certificate;
use client::cache::Event;
use client::light::ConfigMap;
use controller_manager::Authority;
use futures::StreamExt;
use kubelet_lite::api_watch::ApiWatch;
use kubelet_lite::certificate::authority::{NAME, NAMESPACE, Published, REVOCATIONS, SIGNER};
use kubelet_lite::certificate::revocations;
use kubelet_lite::rest::{self, PatchKind};
use serde_json::{Map, Value, json};

use crate::api::authority::FilesAuthority;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
const PAUSE_AFTER_FAILURE: Duration = Duration::from_secs(5);

/// The certificate with which an authority signs; `None` if its key is not here.
pub fn signer(pki: &Path, kind: AuthorityKind) -> Option<Certificate> {
    let [certificates, key] = ["crt", "key"].map(|end| pki.join(format!("{}.{end}", kind.path())));
    let issuer = FilesAuthority { certificates, key }.current().ok()?;
    Some(issuer.certificate().clone())
}

/// The facts of this control plane's PKI that nodes need.
#[derive(Default, PartialEq)]
struct Notice {
    revocations: String,
    /// The fingerprint of the signing CA, while `ca.crt` has several.
    signer: Option<String>,
}

impl Notice {
    fn read(pki: &Path) -> Self {
        let text = |name: &str| base::textfile::read(&pki.join(name)).unwrap_or_default();
        let has_several = text("ca.crt").matches("BEGIN CERTIFICATE").count() > 1;
        let signer = has_several.then(|| signer(pki, AuthorityKind::Kubernetes)).flatten();
        let signer = signer.map(|signer| fingerprint(signer.der()));
        Self { revocations: text(REVOCATION_LISTS), signer }
    }

    /// The annotations that have to change.
    fn changes(&self, published: &Published<'_>) -> Map<String, Value> {
        let mut changes = Map::new();
        if !revocations::includes(published.revocations, &self.revocations) {
            let merged = revocations::merge(published.revocations, &self.revocations);
            changes.insert(REVOCATIONS.to_owned(), merged.into());
        }
        if self.signer.is_some() && self.signer == published.newest() && !published.is_switched() {
            changes.insert(SIGNER.to_owned(), json!(self.signer));
        }
        changes
    }

    /// Keeps the ConfigMap up to date until a request fails.
    async fn keep_published(&self, admin: &kube::Client) -> anyhow::Result<()> {
        let api = kube::Api::<ConfigMap>::namespaced(admin.clone(), NAMESPACE);
        let path = format!("/api/v1/namespaces/{NAMESPACE}/configmaps/{NAME}");
        let mut events = ApiWatch::named(api, NAME);
        while let Some(Ok(event)) = events.next().await {
            let (Event::Listed(map) | Event::Changed(map)) = event else {
                continue;
            };
            let changes = self.changes(&Published::from_config_map(&map));
            if changes.is_empty() {
                continue;
            }
            let version = &map.metadata.resource_version;
            let patch = json!({"metadata": {"resourceVersion": version, "annotations": changes}});
            // After a conflict, the watch brings the newer version.
            if let Err(error) = rest::patch::<Value>(admin, &path, PatchKind::Merge, &patch).await
                && rest::code(&error) != Some(409)
            {
                anyhow::bail!(rest::message(error));
            }
        }
        Ok(())
    }
}

/// Never returns. It makes no request in a cluster that has neither a revocation nor a rollover.
pub(super) async fn publish(pki: PathBuf, admin: kube::Client) {
    loop {
        let notice = Notice::read(&pki);
        let outdated = async {
            while Notice::read(&pki) == notice {
                tokio::time::sleep(CHECK_INTERVAL).await;
            }
        };
        tokio::select! {
            () = outdated => {}
            outcome = notice.keep_published(&admin), if notice != Notice::default() => {
                if let Err(error) = outcome {
                    tracing::warn!("cannot tell the nodes of a revocation or a new CA: {error}");
                }
                tokio::time::sleep(PAUSE_AFTER_FAILURE).await;
            }
        }
    }
}
