//! Tokens that a kubelet may request: for its own pods, and for audiences that they name.

use objects::fields::{at, items, text};
use serde_json::Value;

use super::{Lister, Request};
use crate::request::{Attributes, Path, ResourcePath};

const VERB: &str = "request-serviceaccounts-token-audience";

pub fn admit(request: &Request<'_>, node: &str, lister: &dyn Lister) -> Result<(), String> {
    let none = Value::Null;
    let token = request.object.as_deref().unwrap_or(&none);
    let bound = at(token, "spec.boundObjectRef").unwrap_or(&none);
    let part = |field| text(bound, field);
    if (part("apiVersion"), part("kind")) != ("v1", "Pod") || part("name").is_empty() {
        return Err("node requested token not bound to a pod".to_owned());
    }
    let uid = part("uid");
    if uid.is_empty() {
        return Err("node requested token with a pod binding without a uid".to_owned());
    }
    let Some(pod) = lister.get("", "pods", request.namespace, part("name")) else {
        return Ok(()); // The handler answers 404.
    };
    if text(&pod, "metadata.uid") != uid {
        return Err(format!(
            "the UID in the bound object reference ({uid}) does not match the UID in record. The \
             object might have been deleted and then recreated"
        ));
    }
    if text(&pod, "spec.nodeName") != node {
        return Err("node requested token bound to a pod scheduled on a different node".to_owned());
    }
    match items(token, "spec.audiences") {
        [] => Ok(()),
        [audience] => admit_audience(request, &pod, text(audience, "")),
        _ => Err("node may only request 0 or 1 audiences".to_owned()),
    }
}

/// An audience is one that a volume of the pod names, or that the authorizer allows.
fn admit_audience(request: &Request<'_>, pod: &Value, audience: &str) -> Result<(), String> {
    let named = items(pod, "spec.volumes")
        .iter()
        .flat_map(|volume| items(volume, "projected.sources"))
        .filter_map(|source| at(source, "serviceAccountToken"))
        .any(|token| text(token, "audience") == audience);
    let path =
        Path::Resource(ResourcePath::new("", "v1", audience, request.namespace, request.name));
    let identity = request.identity;
    let attributes = Attributes { identity, verb: VERB, path: &path, uri_path: "" };
    if named || request.authorizer.allows(&attributes) {
        return Ok(());
    }
    let user = &identity.user;
    Err(format!("{user} is not authorized to request tokens for audience \"{audience}\""))
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    fn ask(change: impl FnOnce(&mut Value)) -> String {
        let pod = |node: &str| {
            json!({"metadata": {"name": "p", "uid": "1"}, "spec": {"nodeName": node, "volumes": [
                {"name": "t", "projected": {"sources": [
                    {"serviceAccountToken": {"path": "t", "audience": "vault"}}]}}]}})
        };
        let world = World::default()
            .namespace("default", "Active")
            .with("pods", "default", "p", pod("n"))
            .with("pods", "default", "other", pod("m"));
        let mut token = json!({"spec": {
            "boundObjectRef": {"apiVersion": "v1", "kind": "Pod", "name": "p", "uid": "1"}}});
        change(&mut token["spec"]);
        let case = Case::new("", "serviceaccounts").subresource("token").name("default");
        let outcome = case.by(Identity::node("n")).object(token).outcome(&world);
        outcome.replace("403 serviceaccounts \"default\" is forbidden: ", "")
    }

    #[test]
    fn a_node_asks_for_its_own_pods() {
        assert_eq!(ask(|_| {}), "admitted");
        assert_eq!(ask(|spec| spec["audiences"] = json!(["vault"])), "admitted");
        for (outcome, wanted) in [
            (
                ask(|spec| spec["boundObjectRef"] = Value::Null),
                "node requested token not bound to a pod",
            ),
            (
                ask(|spec| spec["boundObjectRef"]["uid"] = Value::Null),
                "node requested token with a pod binding without a uid",
            ),
            (
                ask(|spec| spec["boundObjectRef"]["uid"] = json!("2")),
                "the UID in the bound object reference (2) does not match the UID in record. The \
                 object might have been deleted and then recreated",
            ),
            (
                ask(|spec| spec["boundObjectRef"]["name"] = json!("other")),
                "node requested token bound to a pod scheduled on a different node",
            ),
            (
                ask(|spec| spec["audiences"] = json!(["other"])),
                "system:node:n is not authorized to request tokens for audience \"other\"",
            ),
            (
                ask(|spec| spec["audiences"] = json!(["vault", "other"])),
                "node may only request 0 or 1 audiences",
            ),
        ] {
            assert_eq!(outcome, wanted);
        }
    }
}
