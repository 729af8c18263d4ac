//! The default StorageClass of claims that name none.

use std::sync::Arc;

use objects::fields::{entry, has, text};
use resources::Status;
use serde_json::Value;

use super::{CLAIMS, CLASSES};
use crate::admission::{Lister, Operation, Request};

const MARKS: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];

/// An empty class means a volume without one, so only an absent class is set.
pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    if request.operation != Operation::Create || !request.is(CLAIMS.0, CLAIMS.1) {
        return Ok(());
    }
    let Some(claim) = request.object.as_deref_mut() else { return Ok(()) };
    let named = entry(claim, "metadata.annotations", "volume.beta.kubernetes.io/storage-class");
    if has(claim, "spec.storageClassName") || named.is_some() {
        return Ok(());
    }
    let classes = lister.list(CLASSES.0, CLASSES.1);
    if let Some(class) = default_class(&classes) {
        claim["spec"]["storageClassName"] = class.into();
    }
    Ok(())
}

/// The name of the newest default class; of equally old ones, the first by name.
fn default_class(classes: &[Arc<Value>]) -> Option<&str> {
    let is_default = |class: &&Arc<Value>| {
        MARKS.iter().any(|mark| entry(class, "metadata.annotations", mark) == Some("true"))
    };
    let age = |class: &&Arc<Value>| text(class, "metadata.creationTimestamp").to_owned();
    let name = |class: &Value| text(class, "metadata.name").to_owned();
    classes
        .iter()
        .filter(is_default)
        .max_by(|a, b| age(a).cmp(&age(b)).then_with(|| name(b).cmp(&name(a))))
        .map(|class| text(class, "metadata.name"))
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
