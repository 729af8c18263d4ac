//! The node's part of an expansion, which follows that of the driver's controller.

use client::EventType::Normal;
use objects::quantity::Quantity;
use serde_json::{Value, json};

use super::messages::Expand;
use super::publish::Operation;
use super::source::secrets;
use crate::pod::time::Time;
use crate::rest::{self, PatchKind};
use crate::runtime::grpc::Code;
use crate::volume::Fault;
use crate::volume::views::Claim;

const PENDING: &str = "FileSystemResizePending";
const ERROR: &str = "NodeResizeError";

impl Operation<'_> {
    pub async fn expand(&self) -> Result<(), Fault> {
        let shared = self.shared;
        let size = self.source.spec.capacity.get("storage").map_or("", String::as_str);
        let Some(claim) = &self.source.claim else { return Ok(()) };
        let Some(bytes) = due(claim, size).filter(|_| !self.source.read_only) else {
            return Ok(());
        };
        let secret = &self.source.csi.node_expand_secret_ref;
        let request = Expand {
            volume_id: self.record.volume_handle.clone(),
            volume_path: self.driver.path(&self.record.target()),
            required_bytes: Some(bytes),
            staging_path: self.staging_path(),
            capability: self.capability(),
            secrets: secrets(&shared.client, "nodeExpandSecretRef", secret).await?,
        };
        let _turn = shared.csi.lock(self.record.unique_name()).await;
        let begun = json!({"allocatedResourceStatuses": {"storage": "NodeResizeInProgress"}});
        let claim = self.set_status(claim, begun).await?;
        let result = self.driver.call("NodeExpandVolume", &request).await;
        self.set_status(&claim, outcome(&result, size, Time::from_nanos(shared.now()))).await?;
        result?;
        let (name, node) = (&self.record.name, &shared.config.node_name);
        let message = format!("MountVolume.NodeExpandVolume succeeded for volume {name:?} {node}");
        shared.event(self.pod, Normal, "FileSystemResizeSuccessful", message);
        Ok(())
    }

    async fn set_status(&self, claim: &Claim, status: Value) -> kube::Result<Claim> {
        let (namespace, name) =
            (self.pod.namespace(), claim.metadata.name.as_deref().unwrap_or_default());
        let path = format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims/{name}/status");
        let version = &claim.metadata.resource_version;
        let patch = json!({"metadata": {"resourceVersion": version}, "status": status});
        rest::patch(&self.shared.client, &path, PatchKind::Strategic, &patch).await
    }
}

/// The bytes to grow to, if it is the node's turn. `size` is that of the PersistentVolume.
fn due(claim: &Claim, size: &str) -> Option<i64> {
    let is_turn =
        match claim.status.allocated_resource_statuses.get("storage").map_or("", String::as_str) {
            // Older resizers only set the condition.
            "" => claim.status.conditions.iter().any(|condition| condition.type_ == PENDING),
            state => matches!(state, "NodeResizePending" | "NodeResizeInProgress"),
        };
    Quantity::parse(size).ok().filter(|_| is_turn).map(|size| size.value())
}

/// The patch of the claim's status after the call.
fn outcome(result: &Result<(), Fault>, size: &str, now: Time) -> Value {
    let Err(error) = result else {
        let ended = [PENDING, ERROR, "Resizing", "ControllerResizeError"];
        let conditions = ended.map(|kind| json!({"type": kind, "$patch": "delete"}));
        return json!({"capacity": {"storage": size}, "allocatedResourceStatuses": null, "conditions": conditions});
    };
    let mut status = json!({});
    if error.is_final() {
        let message = format!("failed to expand pvc with {error}");
        status["conditions"] = json!([{"type": ERROR, "status": "True", "message": message, "lastTransitionTime": now}]);
    }
    if matches!(error.code(), Some(Code::InvalidArgument | Code::OutOfRange | Code::NotFound)) {
        status["allocatedResourceStatuses"] = json!({"storage": "NodeResizeInfeasible"});
    }
    status
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_node_expands_only_in_its_turn() {
        for (state, condition, wanted) in [
            ("", "Resizing", None),
            ("", PENDING, Some(1024)),
            ("NodeResizeInProgress", PENDING, Some(1024)),
            ("ControllerResizeInProgress", PENDING, None),
            ("NodeResizeInfeasible", PENDING, None),
        ] {
            let status = json!({"allocatedResourceStatuses": {"storage": state}, "conditions": [{"type": condition}]});
            let claim = serde_json::from_value(json!({"status": status})).expect("a claim");
            assert_eq!(due(&claim, "1Ki"), wanted, "{state} {condition}");
        }
    }
}
