//! Limits of the size of claims, from the LimitRanges of their namespace.

use objects::amounts::amount;
use objects::fields::{items, text};
use resources::Status;
use serde_json::Value;

use super::CLAIMS;
use crate::admission::{Lister, Operation, Request};

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let is_write = matches!(request.operation, Operation::Create | Operation::Update);
    let Some(claim) = request.object.as_deref() else { return Ok(()) };
    if !is_write || !request.is(CLAIMS.0, CLAIMS.1) {
        return Ok(());
    }
    for range in lister.list_in("limitranges", request.namespace) {
        for limit in items(&range, "spec.limits") {
            if text(limit, "type") == "PersistentVolumeClaim"
                && let Some(fault) = fault(claim, limit)
            {
                return Err(request.forbid(&fault));
            }
        }
    }
    Ok(())
}

fn fault(claim: &Value, limit: &Value) -> Option<String> {
    let asked = amount(claim, "spec.resources.requests", "storage")?;
    let (least, most) = (amount(limit, "min", "storage"), amount(limit, "max", "storage"));
    let (bound, word) = match (least, most) {
        (Some(least), _) if asked < least => (least, "minimum"),
        (_, Some(most)) if asked > most => (most, "maximum"),
        _ => return None,
    };
    Some(format!(
        "{word} storage usage per PersistentVolumeClaim is {bound}, but request is {asked}"
    ))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::admission::testing::{Case, World};

    #[test]
    fn a_claim_fits_the_limits_of_its_namespace() {
        let range = |namespace: &str| {
            json!({"metadata": {"name": "l", "namespace": namespace}, "spec": {"limits": [
                {"type": "PersistentVolumeClaim", "min": {"storage": "1Gi"},
                 "max": {"storage": "5Gi"}}]}})
        };
        let outcome = |namespace: &str, size: &str| {
            let world = World::default().namespace("default", "Active");
            let world = world.with("limitranges", namespace, "l", range(namespace));
            let claim = json!({"metadata": {"name": "c"},
                "spec": {"resources": {"requests": {"storage": size}}}});
            Case::new("", "persistentvolumeclaims").object(claim).outcome(&world)
        };
        assert_eq!(outcome("default", "2Gi"), "admitted");
        assert_eq!(outcome("elsewhere", "10Gi"), "admitted");
        let refused = "403 persistentvolumeclaims \"c\" is forbidden:";
        let rows = [
            ("10Gi", "maximum storage usage per PersistentVolumeClaim is 5Gi, but request is 10Gi"),
            ("1Mi", "minimum storage usage per PersistentVolumeClaim is 1Gi, but request is 1Mi"),
        ];
        for (size, expected) in rows {
            assert_eq!(outcome("default", size), format!("{refused} {expected}"));
        }
    }
}
