//! The ConfigMap from which extension servers, schedulers and controller managers learn how to
//! authenticate their clients.

use std::sync::Arc;
use std::time::Duration;

use apiserver_core::authn::Authentication;
use apiserver_core::state::State;
use serde_json::{Value, json};

use super::write::{Existing, ensure};

const NAMESPACE: &str = "kube-system";
const NAME: &str = "extension-apiserver-authentication";
/// Interval at which changed authorities are published, as upstream.
const CHECK_EVERY: Duration = Duration::from_secs(60);

/// Keeps the ConfigMap up to date until the server stops. Without authorities there is none.
pub async fn publish(state: Arc<State>) {
    let Some(kind) = state.registry.resource("", "configmaps") else { return };
    while let data @ Value::Object(_) = data(&state.gate.authentication) {
        if let Ok(stored) = kind.cached(NAMESPACE, NAME)
            && stored.is_none_or(|stored| stored["data"] != data)
        {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": data,
                "metadata": {"namespace": NAMESPACE, "name": NAME}});
            let written = ensure(&state.registry, "", "configmaps", object, Existing::Replace);
            if let Some(Err(error)) = state.stopping.run_until_cancelled(written).await {
                tracing::warn!(%error, "extension servers may not know this cluster's authorities");
            }
        }
        state.stopping.run_until_cancelled(announce_tracking(&state)).await;
        if state.stopping.run_until_cancelled(tokio::time::sleep(CHECK_EVERY)).await.is_none() {
            return;
        }
    }
}

/// Tells kube-controller-manager since when a token Secret without a date of use has been unused.
async fn announce_tracking(state: &State) {
    let since = state.registry.sources.now().strftime("%F").to_string();
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"since": since},
        "metadata": {"namespace": NAMESPACE, "name": "kube-apiserver-legacy-service-account-token-tracking"}});
    if let Err(error) = ensure(&state.registry, "", "configmaps", object, Existing::Keep).await {
        tracing::warn!(%error, "unused token Secrets cannot be cleaned up yet");
    }
}

fn data(settings: &Authentication) -> Value {
    let mut data = Value::Null;
    if let Some(clients) = &settings.clients {
        data["client-ca-file"] = clients.pem().into();
    }
    let Some(proxy) = &settings.front_proxy else { return data };
    data["requestheader-client-ca-file"] = proxy.authority.pem().into();
    for (key, list) in [
        ("allowed-names", &proxy.allowed_names),
        ("username-headers", &proxy.username_headers),
        ("uid-headers", &proxy.uid_headers),
        ("group-headers", &proxy.group_headers),
        ("extra-headers-prefix", &proxy.extra_prefixes),
    ] {
        data[format!("requestheader-{key}")] = json!(list).to_string().into();
    }
    data
}
