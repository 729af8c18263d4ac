//! The control plane's part: a cluster of one node has no network between hosts, and no objects for it.

use base::task::BoxFuture;
use ipnet::{Ipv4Net, Ipv6Net};
use kube::Client;
use kube::api::{PostParams, Request};
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::config_maps::{self, CALICO, FLANNEL, KEY};
use crate::kubernetes::{peer, watch_nodes};

/// Returns once a node other than `own` has published a lease, or Calico's way is asked for.
pub fn needed(client: &Client, own: Option<String>) -> BoxFuture<'_, ()> {
    Box::pin(async move {
        let found = CancellationToken::new();
        let (_guard, signal) = (found.clone().drop_guard(), found.clone());
        watch_nodes(client, &found).on_change(move |delta| {
            if peer(delta.object()).is_some_and(|peer| Some(peer.name) != own) {
                signal.cancel();
            }
        });
        let signal = found.clone();
        CALICO.watch(client, &found).on_change(move |delta| {
            if config_maps::text(delta.object()).is_some() {
                signal.cancel();
            }
        });
        found.cancelled().await;
    })
}

/// Keeps the way through a NAT open for the peers of a node behind it.
const KEEPALIVE_SECONDS: u16 = 25;

fn backend(name: &str) -> Value {
    match name {
        "wireguard" => json!({"Type": name, "PersistentKeepaliveInterval": KEEPALIVE_SECONDS}),
        _ => json!({"Type": name}),
    }
}

/// Gives flannel's ConfigMap this backend. One that it has already keeps its options.
pub fn choose_backend<'a>(client: &'a Client, name: &'a str) -> BoxFuture<'a, kube::Result<()>> {
    Box::pin(async move {
        let maps =
            kube::Api::<client::light::ConfigMap>::namespaced(client.clone(), FLANNEL.namespace);
        let text = maps.get_opt(FLANNEL.name).await?.and_then(|map| config_maps::text(&map));
        let conf = text.and_then(|text| serde_json::from_str::<Value>(&text).ok());
        let Some(mut conf) =
            conf.filter(|conf| conf.is_object() && conf["Backend"]["Type"] != name)
        else {
            return Ok(());
        };
        conf["Backend"] = backend(name);
        let patch = kube::api::Patch::Merge(json!({"data": {KEY: format!("{conf:#}\n")}}));
        maps.patch(FLANNEL.name, &Default::default(), &patch).await.map(drop)
    })
}

/// Creates flannel's ConfigMap, unless it or Calico's exists. Without `chosen` it says what nodes do without one.
pub fn create_config_map<'a>(
    client: &'a Client,
    network: Ipv4Net,
    ipv6: Option<Ipv6Net>,
    chosen: Option<&'a str>,
) -> BoxFuture<'a, kube::Result<()>> {
    Box::pin(async move {
        if CALICO.status(client).await == Some(200) {
            return Ok(());
        }
        let ipv6 =
            ipv6.map(|range| format!("  \"EnableIPv6\": true,\n  \"IPv6Network\": \"{range}\",\n"));
        let ipv6 = ipv6.unwrap_or_default();
        // Isolated nodes are on one link, and routes need no module of the kernel.
        let usual = if network::isolation::is_inside() { "host-gw" } else { "vxlan" };
        let backend = format!("{:#}", backend(chosen.unwrap_or(usual))).replace('\n', "\n  ");
        let conf =
            format!("{{\n  \"Network\": \"{network}\",\n{ipv6}  \"Backend\": {backend}\n}}\n");
        let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": FLANNEL.namespace}});
        let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": FLANNEL.name}, "data": {KEY: conf}});
        for (path, object) in
            [(String::new(), namespace), (format!("/{}/configmaps", FLANNEL.namespace), map)]
        {
            let request = Request::new(format!("/api/v1/namespaces{path}"));
            let request = request.create(&PostParams::default(), object.to_string().into_bytes());
            match client.request_text(request.map_err(kube::Error::BuildRequest)?).await {
                Err(kube::Error::Api(status)) if status.code == 409 => {}
                created => drop(created?),
            }
        }
        Ok(())
    })
}
