//! The ConfigMap `kube-system/kube-proxy`, whose edits take effect while the proxy runs.

use std::sync::Arc;

use base::task::BoxFuture;
use client::{Cache, light};
use findings::{Findings, Ignored, Refusals};
use serde_json::json;
use tokio::sync::{Notify, watch};
use tokio_util::sync::CancellationToken;

use super::Config;
use crate::Notices;
use crate::objects::{ensure, waking};

const KEY: &str = "config.conf";
const INITIAL: &str = "\
apiVersion: kubeproxy.config.k8s.io/v1alpha1
kind: KubeProxyConfiguration
# nftables (if empty), iptables, ipvs or userspace. A change takes effect at once.
mode: \"\"
ipvs:
  scheduler: \"\"
  strictARP: false
";

pub struct ConfigMap {
    cache: Cache<light::ConfigMap>,
    changed: Arc<Notify>,
    notices: Notices,
    config: watch::Sender<Config>,
}

impl ConfigMap {
    /// Creates the ConfigMap unless it exists.
    pub async fn create(client: &kube::Client) {
        let initial = json!({
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": {"namespace": "kube-system", "name": "kube-proxy"},
            "data": {KEY: INITIAL},
        });
        if let Err(error) =
            ensure(client, "/api/v1/namespaces/kube-system/configmaps", &initial).await
        {
            tracing::warn!(%error, "cannot create the ConfigMap kube-proxy");
        }
    }

    /// Waits until the ConfigMap is read or known to be missing. Does not return after `stop`.
    pub fn open<'a>(
        client: &'a kube::Client,
        notices: Notices,
        stop: &'a CancellationToken,
    ) -> BoxFuture<'a, Self> {
        Box::pin(async move {
            let api = kube::Api::<light::ConfigMap>::namespaced(client.clone(), "kube-system");
            let own = client::cache::Config::fields("metadata.name=kube-proxy");
            let changed = Arc::default();
            let cache = waking(Cache::start(api, own, stop.clone()), &changed);
            cache.synced().await;
            let first = cache.list().pop().and_then(|object| read(&object).ok());
            let config = first.map(|(config, _)| config).unwrap_or_default();
            Self { cache, changed, notices, config: watch::Sender::new(config) }
        })
    }

    pub fn subscribe(&self) -> watch::Receiver<Config> {
        self.config.subscribe()
    }

    /// Never returns. A fault, or the ConfigMap's deletion, leaves the configuration as it is.
    pub async fn follow(self) {
        loop {
            self.changed.notified().await;
            let Some(object) = self.cache.list().pop() else { continue };
            match read(&object) {
                Ok((config, ignored)) => {
                    if let Some(warning) = ignored.warning() {
                        tracing::warn!("ConfigMap kube-proxy: {warning}");
                    }
                    self.config.send_replace(config);
                }
                Err(error) => {
                    let message = format!("{KEY} is not applied: {error}");
                    self.notices.about(&*object, "InvalidConfiguration", message);
                }
            }
        }
    }
}

fn read(object: &light::ConfigMap) -> Result<(Config, Ignored), Refusals> {
    let mut findings = Findings::default();
    let config = Config::of_nodes(object.data.get(KEY).map_or("", String::as_str), &mut findings);
    Ok((config, findings.finish()?))
}
