//! The control plane's part: a cluster of one node has no network between hosts, and no objects for it.

use ipnet::Ipv4Net;
use kube::Client;
use kube::api::{PostParams, Request};
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::kubernetes::{CONFIG_MAP, KEY, NAMESPACE, peer, watch_nodes};

/// Returns once a node other than `own` has published a lease.
pub async fn second_node(client: &Client, own: Option<String>) {
    let found = CancellationToken::new();
    let (_guard, signal) = (found.clone().drop_guard(), found.clone());
    watch_nodes(client, &found).on_change(move |delta| {
        if peer(delta.object()).is_some_and(|peer| Some(peer.name) != own) {
            signal.cancel();
        }
    });
    found.cancelled().await;
}

/// Creates the ConfigMap, unless it exists. It says what nodes do without one.
pub async fn create_config_map(client: &Client, network: Ipv4Net) -> kube::Result<()> {
    let conf = format!(
        "{{\n  \"Network\": \"{network}\",\n  \"Backend\": {{\n    \"Type\": \"vxlan\"\n  }}\n}}\n"
    );
    let namespace =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": NAMESPACE}});
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": CONFIG_MAP}, "data": {KEY: conf}});
    for (path, object) in [(String::new(), namespace), (format!("/{NAMESPACE}/configmaps"), map)] {
        let request = Request::new(format!("/api/v1/namespaces{path}"));
        let request = request.create(&PostParams::default(), object.to_string().into_bytes());
        match client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
            Err(kube::Error::Api(status)) if status.code == 409 => {}
            created => drop(created?),
        }
    }
    Ok(())
}
