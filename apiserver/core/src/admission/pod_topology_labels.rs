//! PodTopologyLabels: a pod gets the zone and region of its node when it is placed.

use objects::fields::text;
use resources::Status;

use super::{Lister, Operation, Request};

const LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    if !request.is_any("", "pods") || request.operation != Operation::Create {
        return Ok(());
    }
    let Some(object) = request.object.as_deref_mut() else { return Ok(()) };
    // The labels of a Binding go to its pod.
    let path = if request.subresource == "binding" { "target.name" } else { "spec.nodeName" };
    if text(object, path).is_empty() {
        return Ok(());
    }
    for key in LABELS {
        if let Some(value) = lister.node_label(text(object, path), key) {
            object["metadata"]["labels"][key] = value.into();
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn a_binding_carries_the_zone() {
        let node = json!({"metadata": {"labels": {LABELS[0]: "a", "other": "b"}}});
        let world = World::default().namespace("default", "Active").with("nodes", "", "n", node);
        let case = Case::new("", "pods").subresource("binding");
        let admitted = case.object(json!({"target": {"name": "n"}})).run(&world).unwrap();
        assert_eq!(admitted["metadata"]["labels"], json!({LABELS[0]: "a"}));
    }
}
