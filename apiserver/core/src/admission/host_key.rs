//! The binding of a Node to a host key, which only that node and administrators may set.
//!
//! The key yields the node's certificate, and network plug-ins on every host may annotate all Nodes.

use certs::cluster::leaves::MASTERS;
use certs::node::HOST_KEY;
use objects::fields::entry;
use resources::Status;

use super::Request;

const ANNOTATIONS: &str = "metadata.annotations";

pub fn admit(request: &Request<'_>) -> Result<(), Status> {
    let node = request.object.as_deref().filter(|_| request.is_any("", "nodes"));
    let Some(node) = node else { return Ok(()) };
    let new = entry(node, ANNOTATIONS, HOST_KEY);
    let old = request.old.and_then(|old| entry(old, ANNOTATIONS, HOST_KEY));
    let client = request.identity;
    let is_own = client.is_in("system:nodes")
        && client.user.strip_prefix("system:node:") == Some(request.object_name());
    let is_release = new.is_none() && request.subresource.is_empty();
    if new == old || is_release || is_own || client.is_in(MASTERS) {
        return Ok(());
    }
    Err(request.forbid(&format!(
        "only the node itself or {MASTERS} may change the annotation {HOST_KEY}; leave it as it is"
    )))
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn only_a_node_and_administrators_bind_its_name() {
        let node = |key: Option<&str>| {
            let annotations = key.map_or(json!({}), |key| json!({HOST_KEY: key}));
            json!({"metadata": {"name": "n", "annotations": annotations}})
        };
        let plugin = Identity::service_account("kube-system", "network");
        let (own, admin) = (Identity::node("n"), Identity::new("admin", &[MASTERS]));
        for (by, subresource, old, new, is_admitted) in [
            (&own, "", None, Some("a"), true),
            (&admin, "", Some("a"), Some("b"), true),
            (&plugin, "status", Some("a"), Some("a"), true),
            (&plugin, "", Some("a"), None, true),
            (&plugin, "status", Some("a"), None, false),
            (&plugin, "status", Some("a"), Some("b"), false),
            (&plugin, "", None, Some("b"), false),
        ] {
            let case = Case::new("", "nodes").name("n").subresource(subresource).by(by.clone());
            let outcome = case.update(node(old), node(new)).outcome(&World::default());
            assert_eq!(outcome == "admitted", is_admitted, "{old:?} to {new:?}: {outcome}");
        }
        let creation = Case::new("", "nodes").by(plugin).object(node(Some("a")));
        assert!(creation.outcome(&World::default()).contains(HOST_KEY));
    }
}
