//! The two ConfigMaps that may have `net-conf.json`. Calico's wins, so flannel's can go before or after.

use client::Cache;
use client::cache::Config as Selection;
use client::light::ConfigMap;
use kube::api::{GetParams, Request};
use kube::{Api, Client};
use tokio_util::sync::CancellationToken;

pub const KEY: &str = "net-conf.json";
pub const FLANNEL: Place = Place { namespace: "kube-flannel", name: "kube-flannel-cfg" };
pub const CALICO: Place = Place { namespace: "kube-system", name: "calico-config" };

#[derive(Clone, Copy)]
pub struct Place {
    pub namespace: &'static str,
    pub name: &'static str,
}

impl Place {
    pub fn watch(self, client: &Client, cancel: &CancellationToken) -> Cache<ConfigMap> {
        let selection = Selection::fields(&format!("metadata.name={}", self.name));
        Cache::start(Api::namespaced(client.clone(), self.namespace), selection, cancel.clone())
    }

    /// The status code of reading it; `None` without an answer.
    pub async fn status(self, client: &Client) -> Option<u16> {
        let request = Request::new(format!("/api/v1/namespaces/{}/configmaps", self.namespace));
        match client.request_text(request.get(self.name, &GetParams::default()).ok()?).await {
            Ok(_) => Some(200),
            Err(kube::Error::Api(status)) => Some(status.code),
            Err(_) => None,
        }
    }
}

impl std::fmt::Display for Place {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}

/// `None` also for the ConfigMap of a stock Calico.
pub fn text(map: &ConfigMap) -> Option<String> {
    map.data.get(KEY).cloned()
}
