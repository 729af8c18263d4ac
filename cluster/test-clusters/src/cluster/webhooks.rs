//! The certificate and the route of the webhooks of a controller that runs outside of the cluster.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::order::Order;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use objects::fields::text;
use serde_json::Value;
use settings::manifests::Manifest;

use super::credentials::Credentials;

/// Below the temporary directory, where controller-runtime looks by default.
const CERTIFICATES: &str = "k8s-webhook-server/serving-certs";

pub struct Webhooks {
    pub address: SocketAddr,
    /// The controller's `TMPDIR`.
    temporary: PathBuf,
}

impl Webhooks {
    /// Makes the webhooks that name a Service trust a new certificate. `None` if the manifests have none.
    pub fn prepare(
        manifests: &mut Vec<Manifest>,
        port: u16,
        credentials: &Credentials,
        directory: &Path,
    ) -> anyhow::Result<Option<Self>> {
        let names = trust(manifests, &credentials.keys.authority_certificate);
        if names.is_empty() {
            return Ok(None);
        }
        // This certificate takes the place of cert-manager's, unless the manifests bring its definitions.
        if !manifests
            .iter()
            .filter_map(Manifest::definition)
            .any(|name| name.ends_with(".cert-manager.io"))
        {
            manifests
                .retain(|one| !text(&one.object, "apiVersion").starts_with("cert-manager.io/"));
        }
        // The controller starts only after the other objects are applied.
        manifests.order_by_key(|one| text(&one.object, "kind").ends_with("WebhookConfiguration"));
        let temporary = directory.join("controller");
        let written =
            credentials.write_server(&temporary.join(CERTIFICATES), names.into_iter().collect());
        written.context("cannot write the certificate of the controller's webhooks")?;
        Ok(Some(Self { address: (Ipv4Addr::LOCALHOST, port).into(), temporary }))
    }

    pub fn environment(&self) -> [(&str, OsString); 2] {
        let certificates = self.temporary.join(CERTIFICATES);
        [
            ("TMPDIR", self.temporary.clone().into()),
            ("CORACLE_WEBHOOK_CERT_DIR", certificates.into()),
        ]
    }
}

/// Returns the DNS names of the Services.
fn trust(manifests: &mut [Manifest], authority: &str) -> BTreeSet<String> {
    let mut names = BTreeSet::new();
    for Manifest { object, .. } in manifests {
        let clients: Vec<&mut Value> = match text(object, "kind") {
            "CustomResourceDefinition" => {
                object.pointer_mut("/spec/conversion/webhook/clientConfig").into_iter().collect()
            }
            "MutatingWebhookConfiguration" | "ValidatingWebhookConfiguration" => {
                let webhooks =
                    object.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten();
                webhooks.filter_map(|webhook| webhook.get_mut("clientConfig")).collect()
            }
            _ => Vec::new(),
        };
        for client in clients.into_iter().filter(|client| client["service"].is_object()) {
            names.insert(format!(
                "{}.{}.svc",
                text(client, "service.name"),
                text(client, "service.namespace")
            ));
            client["caBundle"] = STANDARD.encode(authority).into();
        }
    }
    names
}
