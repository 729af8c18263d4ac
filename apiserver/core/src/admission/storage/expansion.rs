//! Growth of bound claims: only where their class allows it.

use objects::amounts::amount;
use objects::fields::{flag, text};
use resources::Status;
use serde_json::Value;

use super::{CLAIMS, CLASSES};
use crate::admission::{Lister, Operation, Request};

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let (Some(claim), Some(old)) = (request.object.as_deref(), request.old) else {
        return Ok(());
    };
    if request.operation != Operation::Update || !request.is(CLAIMS.0, CLAIMS.1) {
        return Ok(());
    }
    let size = |claim: &Value| amount(claim, "spec.resources.requests", "storage");
    if size(claim) <= size(old) {
        return Ok(());
    }
    if text(old, "status.phase") != "Bound" {
        // Validation refuses it with the other changes of the spec.
        return Ok(());
    }
    let class = text(old, "spec.storageClassName");
    let class = lister.get(CLASSES.0, CLASSES.1, "", class).filter(|_| !class.is_empty());
    if class.is_some_and(|class| flag(&class, "allowVolumeExpansion")) {
        return Ok(());
    }
    Err(request.forbid(
        "only dynamically provisioned pvc can be resized and the storageclass that provisions the \
         pvc must support resize",
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::admission::testing::{Case, World};

    #[test]
    fn a_claim_grows_where_its_class_allows_it() {
        let outcome = |class: &str, size: &str| {
            let world = World::default()
                .namespace("default", "Active")
                .with("storageclasses", "", "fast", json!({"allowVolumeExpansion": true}))
                .with("storageclasses", "", "fixed", json!({}));
            let claim = |size: &str| {
                json!({"metadata": {"name": "c"}, "status": {"phase": "Bound"},
                    "spec": {"storageClassName": class,
                        "resources": {"requests": {"storage": size}}}})
            };
            let case = Case::new("", "persistentvolumeclaims");
            case.update(claim("10Gi"), claim(size)).outcome(&world)
        };
        assert_eq!(outcome("fast", "20Gi"), "admitted");
        assert_eq!(outcome("fixed", "5Gi"), "admitted");
        for class in ["fixed", "gone", ""] {
            assert!(outcome(class, "20Gi").starts_with("403 "), "{class}");
        }
    }
}
