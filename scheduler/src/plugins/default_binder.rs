//! The DefaultBinder plug-in.

use futures::FutureExt;
use futures::future::BoxFuture;
use kube::api::PostParams;
use kube::{Api, Client};

use crate::cluster::PodInfo;
use crate::framework::{Bind, BindError, Bound, Plugin};

/// Binds through `pods/binding`.
pub struct DefaultBinder(pub Client);

impl Plugin for DefaultBinder {
    fn name(&self) -> &'static str {
        "DefaultBinder"
    }
}

impl Bind for DefaultBinder {
    fn bind<'a>(
        &'a self,
        pod: &'a PodInfo,
        node: &'a str,
    ) -> BoxFuture<'a, Result<Bound, BindError>> {
        self.post(pod, node).boxed()
    }
}

impl DefaultBinder {
    /// Sends the pod's uid, so that a new pod of the same name is not bound instead.
    async fn post(&self, pod: &PodInfo, node: &str) -> Result<Bound, BindError> {
        let binding = serde_json::json!({
            "apiVersion": "v1",
            "kind": "Binding",
            "metadata": {"name": pod.key.name, "namespace": pod.key.namespace, "uid": pod.uid},
            "target": {"kind": "Node", "name": node},
        });
        let pods = Api::<client::light::Pod>::namespaced(self.0.clone(), &pod.key.namespace);
        // The response is a Status of success.
        let _: serde_json::Value = pods
            .create_subresource("binding", &pod.key.name, &PostParams::default(), &binding)
            .await?;
        Ok(Bound::Bound)
    }
}
