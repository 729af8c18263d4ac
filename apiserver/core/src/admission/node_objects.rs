//! Further objects that a kubelet writes: the Node authorizer cannot see whom they speak for.

use objects::fields::{at, entry, flag, items, map, text};
use resources::resource::certificate_signing_request::{
    APISERVER_CLIENT_KUBELET, GROUP, KUBELET_SERVING, PLURAL,
};
use serde_json::Value;

use super::node_restriction::MIRROR_ANNOTATION;
use super::{Lister, Operation, Request};
use crate::kinds::certificate_request;

/// The parts of a claim's status that the expansion of its volume changes.
const EXPANSION: [&str; 4] =
    ["allocatedResourceStatuses", "allocatedResources", "capacity", "conditions"];

fn require(holds: bool, cause: impl Into<String>) -> Result<(), String> {
    if holds { Ok(()) } else { Err(cause.into()) }
}

pub fn admit(request: &Request<'_>, node: &str, lister: &dyn Lister) -> Result<(), String> {
    let Some(object) = request.object.as_deref().or(request.old) else { return Ok(()) };
    let creates = request.operation == Operation::Create;
    match (&*request.resource.group, &*request.resource.plural) {
        ("", "persistentvolumeclaims") => {
            require(request.subresource == "status", "may only update PVC status")?;
            admit_claim(object, request.old.unwrap_or(object), node)
        }
        ("storage.k8s.io", "csinodes") => require(
            text(object, "metadata.name") == node,
            "can only access CSINode with the same name as the requesting node",
        ),
        ("resource.k8s.io", "resourceslices") => {
            let verb = request.operation.as_str().to_lowercase();
            require(
                text(object, "spec.nodeName") == node,
                format!(
                    "can only {verb} ResourceSlice with the same NodeName as the requesting node"
                ),
            )
        }
        (GROUP, PLURAL) if creates => admit_signing_request(object, &request.identity.user),
        (GROUP, "podcertificaterequests") => {
            require(creates, format!("unexpected operation {}", request.operation.as_str()))?;
            admit_pod_certificate(&object["spec"], request.namespace, node, lister)
        }
        _ => Ok(()),
    }
}

/// A mirror pod belongs to its node, so that no controller takes it for one of its own.
pub fn admit_mirror_owner(pod: &Value, node: &str, lister: &dyn Lister) -> Result<(), String> {
    let only = |what: &str| {
        format!("node {node:?} can only create pods with {what} owner reference set to itself")
    };
    let owner = match items(pod, "metadata.ownerReferences") {
        [] => return Err(only("an")),
        [owner] => owner,
        _ => return Err(only("a single")),
    };
    let named = (text(owner, "apiVersion"), text(owner, "kind"), text(owner, "name"));
    require(named == ("v1", "Node", node), only("an"))?;
    require(flag(owner, "controller"), only("a controller"))?;
    require(
        !flag(owner, "blockOwnerDeletion"),
        format!("node {node:?} must not set blockOwnerDeletion on an owner reference"),
    )?;
    let stored = lister.get("", "nodes", "", node).unwrap_or_default();
    let (sent, stored) = (text(owner, "uid"), text(&stored, "metadata.uid"));
    require(sent == stored, format!("node {node} UID mismatch: expected {sent} got {stored}"))
}

fn admit_claim(claim: &Value, old: &Value, node: &str) -> Result<(), String> {
    let is_kept = |part: &str, free: &[&str]| {
        let mut fields = map(claim, part).into_iter().chain(map(old, part)).flatten();
        fields
            .all(|(name, _)| free.contains(&name.as_str()) || claim[part][name] == old[part][name])
    };
    require(
        is_kept("status", &EXPANSION) && is_kept("metadata", &["resourceVersion"]),
        format!(
            "node {node:?} may only update these fields of the status: {}",
            EXPANSION.join(", ")
        ),
    )
}

fn admit_signing_request(csr: &Value, user: &str) -> Result<(), String> {
    if ![APISERVER_CLIENT_KUBELET, KUBELET_SERVING].contains(&text(csr, "spec.signerName")) {
        return Ok(());
    }
    // Validation reports a request that cannot be parsed.
    let Ok(asked) = certificate_request(csr) else { return Ok(()) };
    let is_own = asked.subject().common_name() == Some(user);
    require(is_own, format!("can only create a node CSR with CN={user}"))
}

/// Signers take these fields as facts, so each must be true of a pod on this node.
fn admit_pod_certificate(
    spec: &Value,
    namespace: &str,
    node: &str,
    lister: &dyn Lister,
) -> Result<(), String> {
    let get = |plural: &str, namespace: &str, name: &str| {
        lister
            .get("", plural, namespace, name)
            .ok_or_else(|| format!("{plural} {name:?} not found"))
    };
    let (name, signer) = (text(spec, "podName"), text(spec, "signerName"));
    let pod = get("pods", namespace, name)?;
    require(
        text(&pod, "spec.nodeName") == node,
        format!("pod {name:?} is not running on node {node:?}"),
    )?;
    let is_mirror = entry(&pod, "metadata.annotations", MIRROR_ANNOTATION).is_some();
    require(!is_mirror, format!("pod {name:?} is a mirror pod"))?;
    let account_name = text(&pod, "spec.serviceAccountName");
    let (account, host) =
        (get("serviceaccounts", namespace, account_name)?, get("nodes", "", node)?);
    for (field, fact) in [
        ("nodeName", node),
        ("nodeUID", text(&host, "metadata.uid")),
        ("podUID", text(&pod, "metadata.uid")),
        ("serviceAccountName", account_name),
        ("serviceAccountUID", text(&account, "metadata.uid")),
    ] {
        require(
            text(spec, field) == fact,
            format!("spec.{field} must be {fact:?} for pod {name:?}"),
        )?;
    }
    let is_mounted = items(&pod, "spec.volumes")
        .iter()
        .flat_map(|volume| items(volume, "projected.sources"))
        .filter_map(|source| at(source, "podCertificate"))
        .any(|source| text(source, "signerName") == signer);
    require(
        is_mounted,
        format!("pod {name:?} does not mount a podCertificate volume for signer {signer:?}"),
    )
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    fn world() -> World {
        let pod = json!({"metadata": {"uid": "1"}, "spec": {"nodeName": "n",
            "serviceAccountName": "a",
            "volumes": [{"projected": {"sources": [{"podCertificate": {"signerName": "s"}}]}}]}});
        World::default()
            .namespace("default", "Active")
            .with("pods", "default", "p", pod)
            .with("nodes", "", "n", json!({"metadata": {"uid": "2"}}))
            .with("serviceaccounts", "default", "a", json!({"metadata": {"uid": "3"}}))
    }

    #[test]
    fn every_field_of_a_pod_certificate_request_must_be_true() {
        let spec = json!({"podName": "p", "podUID": "1", "nodeName": "n", "nodeUID": "2",
            "serviceAccountName": "a", "serviceAccountUID": "3", "signerName": "s"});
        let ask = |spec: &Value| {
            let case = Case::new(GROUP, "podcertificaterequests").by(Identity::node("n"));
            case.object(json!({"spec": spec})).outcome(&world())
        };
        assert_eq!(ask(&spec), "admitted");
        for field in spec.as_object().unwrap().keys() {
            let mut forged = spec.clone();
            forged[field] = "other".into();
            assert!(ask(&forged).starts_with("403"), "{field}");
        }
    }

    #[test]
    fn a_mirror_pod_is_owned_by_its_node() {
        let owner = json!({"apiVersion": "v1", "kind": "Node", "name": "n", "uid": "2",
            "controller": true});
        let ask = |owner: &Value| {
            admit_mirror_owner(&json!({"metadata": {"ownerReferences": [owner]}}), "n", &world())
        };
        assert_eq!(ask(&owner), Ok(()));
        for field in owner.as_object().unwrap().keys() {
            let mut forged = owner.clone();
            forged[field] = Value::Null;
            assert!(ask(&forged).is_err(), "{field}");
        }
    }

    #[test]
    fn a_node_reports_only_the_expansion_of_a_claim() {
        let old = json!({"status": {"phase": "Bound"}});
        let grown = json!({"status": {"phase": "Bound", "capacity": {"storage": "2Gi"}}});
        assert_eq!(admit_claim(&grown, &old, "n"), Ok(()));
        assert!(admit_claim(&json!({"status": {"phase": "Lost"}}), &old, "n").is_err());
    }
}
