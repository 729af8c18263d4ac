//! The removal of a PersistentVolumeClaim from a full store, which cannot record that it is being deleted.
//!
//! The API server then decides what the controller of the claim's finalizer would.

use objects::fields::{items, text};
use resources::Status;
use serde_json::{Value, json};

use super::core::Registry;
use super::metadata::{finalizers, metadata_mut};

const FINALIZER: &str = "kubernetes.io/pvc-protection";

impl Registry {
    /// The claim without its protection, unless a pod uses it.
    pub(super) async fn unprotected(&self, claim: &Value) -> Result<Option<Value>, Status> {
        self.wait_for(self.storage.revision().await?).await?;
        let pods = self.resource("", "pods").ok_or_else(Status::no_such_resource)?;
        pods.cache.check_none_lost()?;
        for entry in pods.cached_in(text(claim, "metadata.namespace")) {
            if entry.object()?.is_none_or(|pod| mounts(&pod, text(claim, "metadata.name"))) {
                return Ok(None);
            }
        }
        let others = Vec::from_iter(finalizers(claim).into_iter().filter(|one| *one != FINALIZER));
        let mut unprotected = claim.clone();
        metadata_mut(&mut unprotected).insert("finalizers".into(), json!(others));
        Ok(Some(unprotected))
    }
}

/// A pod without a node mounts nothing, and no kubelet starts it without its claim.
fn mounts(pod: &Value, claim: &str) -> bool {
    let is_claim = |volume: &Value| match volume["ephemeral"].is_object() {
        true => format!("{}-{}", text(pod, "metadata.name"), text(volume, "name")) == claim,
        false => text(volume, "persistentVolumeClaim.claimName") == claim,
    };
    !text(pod, "spec.nodeName").is_empty() && items(pod, "spec.volumes").iter().any(is_claim)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pod_on_a_node_mounts_its_named_and_its_ephemeral_claims() {
        let named = json!({"name": "v", "persistentVolumeClaim": {"claimName": "web-data"}});
        for (node, volume, expected) in [
            ("n", &named, true),
            ("", &named, false),
            ("n", &json!({"name": "data", "ephemeral": {}}), true),
            ("n", &json!({"name": "data", "emptyDir": {}}), false),
        ] {
            let spec = json!({"nodeName": node, "volumes": [volume]});
            let pod = json!({"metadata": {"name": "web"}, "spec": spec});
            assert_eq!(mounts(&pod, "web-data"), expected, "{pod}");
        }
    }
}
