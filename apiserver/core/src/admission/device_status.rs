//! Further rights for the status of a ResourceClaim, so that a driver neither allocates nor speaks for another.

use std::collections::BTreeSet;

use base::order::CollectOrdered;
use objects::fields::{at, has, items, text};
use objects::validation::FieldError;
use resources::Status;
use serde_json::{Value, json};

use super::Request;
use crate::request::{Attributes, Path, ResourcePath};

const GROUP: &str = "resource.k8s.io";
const PLURAL: &str = "resourceclaims";

/// A right that a change needs, with any of its verbs' prefixes.
#[derive(Debug, PartialEq)]
struct Right<'a> {
    field: &'static str,
    subresource: &'static str,
    /// Empty for a right that must hold in the whole cluster.
    driver: &'a str,
    prefixes: &'static [&'static str],
}

pub fn admit(request: &Request<'_>) -> Result<(), Status> {
    let is_status = request.is_any(GROUP, PLURAL) && request.subresource == "status";
    let (true, Some(old), Some(new)) = (is_status, request.old, request.object.as_deref()) else {
        return Ok(());
    };
    let identity = request.identity;
    let own_node = match identity.extra.get("authentication.kubernetes.io/node-name") {
        Some(nodes) if identity.user.starts_with("system:serviceaccount:") => nodes.first(),
        _ => None,
    };
    let is_granted = |right: &Right<'_>| {
        let namespace = if right.driver.is_empty() { "" } else { request.namespace };
        let mut path = ResourcePath::new(GROUP, "*", PLURAL, namespace, right.driver);
        path.subresource = right.subresource.to_owned();
        let path = Path::Resource(path);
        // Admission does not know which of the two the client has used.
        let verbs = |prefix| ["update", "patch"].map(|verb| format!("{prefix}{verb}"));
        right.prefixes.iter().flat_map(verbs).any(|verb| {
            request.authorizer.allows(&Attributes {
                identity,
                verb: &verb,
                path: &path,
                uri_path: "",
            })
        })
    };
    let refusal = |Right { field, subresource, driver, prefixes }: Right<'_>| {
        let detail = format!(
            "{PLURAL}.{GROUP} {driver:?} is forbidden: User {:?} cannot {}update resource \"{PLURAL}/{subresource}\" in API group \"{GROUP}\"",
            identity.user, prefixes[0]
        );
        FieldError::forbidden(field, detail)
    };
    let rights = rights(old, new, own_node.map(|node| &**node));
    let errors = Vec::from_iter(rights.into_iter().filter(|right| !is_granted(right)).map(refusal));
    if errors.is_empty() {
        return Ok(());
    }
    Err(Status::invalid(GROUP, &request.resource.kind, &request.shown_name(), &errors))
}

fn rights<'a>(old: &'a Value, new: &'a Value, own_node: Option<&str>) -> Vec<Right<'a>> {
    let mut rights = Vec::new();
    if at(old, "status.allocation") != at(new, "status.allocation")
        || items(old, "status.reservedFor") != items(new, "status.reservedFor")
    {
        let field = "status.allocation";
        rights.push(Right { field, subresource: "binding", driver: "", prefixes: &[""] });
    }
    // The statuses of devices go with the allocation.
    if !has(new, "status.allocation") {
        return rights;
    }
    let is_on_own_node = own_node.is_some_and(|node| {
        let named = json!({"key": "metadata.name", "operator": "In", "values": [node]});
        items(new, "status.allocation.nodeSelector.nodeSelectorTerms")
            == [json!({"matchFields": [named]})]
    });
    let prefixes: &[&str] = if is_on_own_node {
        &["associated-node:", "arbitrary-node:"]
    } else {
        &["arbitrary-node:"]
    };
    let (before, after) = (items(old, "status.devices"), items(new, "status.devices"));
    let changed =
        before.iter().chain(after).filter(|one| !before.contains(one) || !after.contains(one));
    let drivers: BTreeSet<&str> = changed.map(|device| text(device, "driver")).collect_set();
    rights.extend(drivers.into_iter().map(|driver| Right {
        field: "status.devices",
        subresource: "driver",
        driver,
        prefixes,
    }));
    rights
}

#[cfg(test)]
mod tests {
    use objects::Identity;

    use super::super::testing::{Case, World};
    use super::*;

    fn claim(devices: Value) -> Value {
        let node = json!({"key": "metadata.name", "operator": "In", "values": ["n"]});
        let allocation = json!({"nodeSelector": {"nodeSelectorTerms": [{"matchFields": [node]}]}});
        json!({"status": {"allocation": allocation, "devices": devices}})
    }

    #[test]
    fn each_changed_driver_needs_a_right_which_its_own_node_narrows() {
        let old = claim(json!([{"driver": "kept"}, {"driver": "gone"}]));
        let new = claim(json!([{"driver": "kept"}, {"driver": "new"}]));
        for (node, prefix) in [
            (Some("n"), "associated-node:"),
            (Some("m"), "arbitrary-node:"),
            (None, "arbitrary-node:"),
        ] {
            let found =
                rights(&old, &new, node).into_iter().map(|one| (one.driver, one.prefixes[0]));
            assert_eq!(Vec::from_iter(found), [("gone", prefix), ("new", prefix)]);
        }
        let freed = json!({});
        let found = rights(&old, &freed, None).into_iter().map(|one| one.subresource);
        assert_eq!(Vec::from_iter(found), ["binding"]);
    }

    #[test]
    fn a_user_without_the_right_does_not_allocate() {
        let allocate = |by| {
            let case = Case::new(GROUP, PLURAL).subresource("status").name("c");
            case.update(json!({}), claim(json!([]))).by(by).outcome(&World::ready())
        };
        assert_eq!(allocate(Identity::new("admin", &["system:masters"])), "admitted");
        assert!(allocate(Identity::new("jane", &[])).contains("resourceclaims/binding"));
    }
}
