//! The default StorageClass of claims that name none.

use std::cmp::Reverse;
use std::sync::Arc;

use objects::fields::{entry, has, text};
use resources::Status;
use serde_json::Value;

use super::{CLAIMS, CLASSES};
use crate::admission::{Lister, Request};

const MARKS: [&str; 2] = [
    "storageclass.kubernetes.io/is-default-class",
    "storageclass.beta.kubernetes.io/is-default-class",
];

/// An empty class means a volume without one, so only an absent class is set.
pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let Some(claim) = request.created_mut(CLAIMS.0, CLAIMS.1) else { return Ok(()) };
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
    let defaults = classes.iter().filter(is_default);
    let ranks = defaults.map(|class| {
        (text(class, "metadata.creationTimestamp"), Reverse(text(class, "metadata.name")))
    });
    ranks.max().map(|(_, Reverse(name))| name)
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
