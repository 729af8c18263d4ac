//! The default StorageClass of claims that name none.

use objects::fields::{entry, has};
use resources::Status;
use resources::resource::default_storage_class;

use super::{CLAIMS, CLASSES};
use crate::admission::{Lister, Request};

/// An empty class means a volume without one, so only an absent class is set.
pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(claim) = request.created_mut(CLAIMS.0, CLAIMS.1) else { return Ok(()) };
    let named = entry(claim, "metadata.annotations", "volume.beta.kubernetes.io/storage-class");
    if has(claim, "spec.storageClassName") || named.is_some() {
        return Ok(());
    }
    let classes = lister.list(CLASSES.0, CLASSES.1);
    if let Some(class) = default_storage_class(classes.iter().map(|class| &**class)) {
        claim["spec"]["storageClassName"] = class.into();
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::admission::testing::{Case, World};

    fn world() -> World {
        let class = |created: &str, is_default: &str| {
            json!({"metadata": {"name": created, "creationTimestamp": created,
                "annotations": {"storageclass.kubernetes.io/is-default-class": is_default}}})
        };
        let mut world = World::default().namespace("default", "Active");
        for (created, is_default) in [("2024", "true"), ("2025", "true"), ("2026", "false")] {
            world = world.with("storageclasses", "", created, class(created, is_default));
        }
        world
    }

    #[test]
    fn a_claim_without_a_class_gets_the_newest_default() {
        let claim = |spec| Case::new("", "persistentvolumeclaims").object(json!({"spec": spec}));
        let given = claim(json!({})).run(&world()).unwrap();
        assert_eq!(given["spec"]["storageClassName"], "2025");
        let given = claim(json!({"storageClassName": ""})).run(&world()).unwrap();
        assert_eq!(given["spec"]["storageClassName"], "");
        let bare = World::default().namespace("default", "Active");
        assert_eq!(claim(json!({})).run(&bare).unwrap()["spec"], json!({}));
    }
}
