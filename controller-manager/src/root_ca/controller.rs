//! Controller that publishes the root CA to every namespace.

use std::collections::BTreeMap;

use client::light::ConfigMap;
use serde_json::json;
use tokio::sync::watch;

use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{Light, Namespace, RootCa};

const NAME: &str = "kube-root-ca.crt";
const DESCRIPTION: &str =
    "Verifies the API server at its addresses inside the cluster, and nothing else.";

/// Publishes `pem` until cancelled, and again to all namespaces when it changes.
pub async fn run(context: Context, pem: watch::Receiver<String>) {
    // Listed beside the namespaces and not after them: the first Pod of a new cluster waits for it.
    context.caches.of::<RootCa>();
    Controller::new(&context, Publisher(pem.clone()))
        .watches::<RootCa>(|delta, api| api.queue("", delta.object().namespace()))
        .follows(Some(pem))
        .run()
        .await;
}

struct Publisher(watch::Receiver<String>);

impl Reconciler for Publisher {
    type Object = Namespace;
    const ACCOUNT: &'static str = "root-ca-cert-publisher";

    fn concerns(namespace: &Namespace) -> bool {
        !namespace.is_terminating()
    }

    async fn reconcile(&self, api: &Session, namespace: &Namespace) -> Result<Requeue> {
        let mut data = BTreeMap::new();
        data.insert("ca.crt".to_owned(), self.0.borrow().clone());
        match api.cache::<RootCa>().find(namespace.name(), NAME) {
            Some(existing) if existing.data == data => {}
            Some(existing) => {
                api.replace(&RootCa(ConfigMap { data, ..existing.0.clone() })).await?
            }
            None => {
                let annotations = json!({"kubernetes.io/description": DESCRIPTION});
                let metadata = json!({"name": NAME, "annotations": annotations});
                api.ensure::<RootCa>(namespace.name(), json!({"metadata": metadata, "data": data}))
                    .await?;
            }
        }
        Ok(None)
    }
}
