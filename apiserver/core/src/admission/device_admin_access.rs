//! Access to devices that others use: only in namespaces whose label allows it.

use objects::fields::{entry, flag, has, items};
use objects::validation::FieldError;
use resources::Status;

use super::{Lister, Operation, Request};

const GROUP: &str = "resource.k8s.io";
const LABEL: &str = "resource.kubernetes.io/admin-access";

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let is_first_allocation = request.is_any(GROUP, "resourceclaims")
        && request.subresource == "status"
        && !request.old.is_some_and(|old| has(old, "status.allocation"));
    let path = match request.operation {
        Operation::Update if is_first_allocation => "status.allocation.devices.results",
        Operation::Create if request.is(GROUP, "resourceclaims") => "spec.devices.requests",
        Operation::Create if request.is(GROUP, "resourceclaimtemplates") => {
            "spec.spec.devices.requests"
        }
        _ => return Ok(()),
    };
    let Some(object) = request.object.as_deref() else { return Ok(()) };
    let asked: Vec<usize> = items(object, path)
        .iter()
        .enumerate()
        .filter(|(_, claimed)| flag(claimed, "exactly.adminAccess") || flag(claimed, "adminAccess"))
        .map(|(index, _)| index)
        .collect();
    if asked.is_empty() {
        return Ok(());
    }
    let namespace = lister.get_shared("namespaces", "", request.namespace);
    let is_allowed = namespace
        .is_some_and(|namespace| entry(&namespace, "metadata.labels", LABEL) == Some("true"));
    if is_allowed {
        return Ok(());
    }
    let detail = format!(
        "admin access to devices requires the `{LABEL}: true` label on the containing namespace"
    );
    let errors: Vec<FieldError> = asked
        .into_iter()
        .map(|index| FieldError::forbidden(format!("{path}[{index}].adminAccess"), &*detail))
        .collect();
    let row = request.resource;
    Err(Status::invalid(&row.group, &row.kind, &request.shown_name(), &errors))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn only_marked_namespaces_have_admin_access() {
        let claim = json!({"spec": {"devices": {"requests": [
            {"name": "a", "exactly": {"adminAccess": true}}]}}});
        let ask = |world: &World| {
            Case::new(GROUP, "resourceclaims").object(claim.clone()).name("c").outcome(world)
        };
        let plain = World::default().namespace("default", "Active");
        assert!(ask(&plain).contains("spec.devices.requests[0].adminAccess: Forbidden"));
        let marked = json!({"metadata": {"name": "default", "labels": {LABEL: "true"}},
            "status": {"phase": "Active"}});
        let marked = World::default().with("namespaces", "", "default", marked);
        assert_eq!(ask(&marked), "admitted");
    }
}
