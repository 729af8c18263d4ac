//! Controller that signs the ConfigMap `kube-public/cluster-info`.

use client::cache::Config as Selection;
use client::{Cache, Delta, ObjectKey, WorkQueue};
use k8s_openapi::api::core::v1::{ConfigMap, Secret};
use kube::Api;
use serde_json::json;
use tokio::sync::watch;

use super::signature::{FOLLOWS_AUTHORITY, plan};
use crate::context::{Context, reconcile_all};
use crate::error::failed;
use crate::write;

const NAMESPACE: &str = "kube-public";
const NAME: &str = "cluster-info";

/// Runs until cancelled.
pub async fn run(context: Context, authority: Option<watch::Receiver<String>>) {
    let client = context.client("bootstrap-signer");
    let selection = Selection::fields(&format!("metadata.name={NAME}"));
    let published =
        Cache::start(Api::namespaced(client.clone(), NAMESPACE), selection, context.cancel.clone());
    let (tokens, queue) = (&context.caches.bootstrap_tokens, WorkQueue::default());
    // A new authority shows as a change of the published root certificates.
    for maps in [&published, &context.caches.root_cas] {
        let changed = queue.clone();
        maps.on_change(move |_: &Delta<ConfigMap>| changed.add(ObjectKey::cluster(NAME)));
    }
    let changed = queue.clone();
    tokens.on_change(move |_: &Delta<Secret>| changed.add(ObjectKey::cluster(NAME)));
    context.cancel.run_until_cancelled(tokens.synced()).await;
    reconcile_all(queue, 1, context.cancel.clone(), |_| async {
        let Some(stored) = published.find(NAMESPACE, NAME) else { return Ok(()) };
        let follows = stored
            .metadata
            .annotations
            .as_ref()
            .is_some_and(|all| all.contains_key(FOLLOWS_AUTHORITY));
        let pem = authority.as_ref().filter(|_| follows).map(|pem| pem.borrow().clone());
        let data = stored
            .data
            .clone()
            .map(|data| plan(data, pem.as_deref(), &tokens.list(), context.clock.now()));
        if data == stored.data {
            return Ok(());
        }
        let signed = json!(ConfigMap { data, ..(*stored).clone() });
        let written = write::replace::<ConfigMap>(&client, NAMESPACE, NAME, None, &signed).await;
        written.map(drop).map_err(failed(|| format!("sign {NAME}")))
    })
    .await;
}
