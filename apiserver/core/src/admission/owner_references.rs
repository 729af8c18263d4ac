//! OwnerReferencesPermissionEnforcement: owner references take the rights that their effects need.
//!
//! A new owner can have the object collected, so changing the owners takes the verb `delete`. A reference with
//! `blockOwnerDeletion` can delay its owner's deletion, so it takes `update` on the owner's finalizers.

use objects::fields::{flag, items, text};
use resources::Status;
use serde_json::Value;

use super::{Lister, Operation, Request};
use crate::permission::Decision;
use crate::request::{Attributes, Path, ResourcePath};

pub fn admit(request: &mut Request<'_>, lister: &dyn Lister) -> Result<(), Status> {
    let (new, old) = (owners(request.object.as_deref()), owners(request.old));
    if new == old || request.operation == Operation::Delete {
        return Ok(());
    }
    if request.operation == Operation::Update {
        check_deletion(request)?;
    }
    let blocks = |owner: &&Value| flag(owner, "blockOwnerDeletion");
    let blocked_before =
        |owner: &Value| old.iter().filter(blocks).any(|known| known["uid"] == owner["uid"]);
    let mut blocking = new.iter().filter(blocks).filter(|owner| !blocked_before(owner));
    blocking.try_for_each(|owner| check_finalizers(request, owner, lister))
}

fn owners(object: Option<&Value>) -> &[Value] {
    object.map(|object| items(object, "metadata.ownerReferences")).unwrap_or_default()
}

fn check_deletion(request: &Request<'_>) -> Result<(), Status> {
    let row = request.resource;
    let path =
        ResourcePath::new(&row.group, &row.version, &row.plural, request.namespace, request.name);
    let decision = decide(request, "delete", path, request.subresource);
    require(request, &decision, "cannot set an ownerRef on a resource you can't delete")
}

fn check_finalizers(
    request: &Request<'_>,
    owner: &Value,
    lister: &dyn Lister,
) -> Result<(), Status> {
    let (api_version, kind) = (text(owner, "apiVersion"), text(owner, "kind"));
    let (path, refusal) = match lister.resource_of(api_version, kind) {
        Some(row) => {
            let namespace = if row.namespaced { request.namespace } else { "" };
            let name = text(owner, "name");
            (
                ResourcePath::new(&row.group, &row.version, &row.plural, namespace, name),
                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you \
                 can't set finalizers on"
                    .to_owned(),
            )
        }
        // An unknown kind may be any resource.
        None => (
            ResourcePath::new("*", "*", "*", "", "*"),
            format!(
                "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for \
                 APIVersion {api_version} Kind {kind}"
            ),
        ),
    };
    require(request, &decide(request, "update", path, "finalizers"), &refusal)
}

fn decide(request: &Request<'_>, verb: &str, path: ResourcePath, subresource: &str) -> Decision {
    let path = Path::Resource(ResourcePath { subresource: subresource.to_owned(), ..path });
    let identity = request.identity;
    request.authorizer.decide_further(&Attributes { identity, verb, path: &path, uri_path: "" })
}

/// The text is upstream's, which ends with the authorizer's reason and Go's empty error.
fn require(request: &Request<'_>, decision: &Decision, refusal: &str) -> Result<(), Status> {
    if decision.is_allowed() {
        return Ok(());
    }
    Err(request.forbid(&format!("{refusal}: {}, <nil>", decision.reason())))
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::Plugins;
    use super::super::testing::{Case, World};
    use super::*;

    fn owned_by(owners: &[&Value]) -> Value {
        json!({"metadata": {"name": "a", "ownerReferences": owners}, "spec": {}})
    }

    #[test]
    fn owners_take_the_rights_of_their_effects() {
        let owner = |kind: &str| json!({"apiVersion": "apps/v1", "kind": kind, "name": "o", "uid": kind, "blockOwnerDeletion": true});
        let (set, deployment, unknown) = (owner("ReplicaSet"), owner("Deployment"), owner("Kite"));
        let mut loose = deployment.clone();
        loose["blockOwnerDeletion"] = false.into();
        // It may delete pods, and set the finalizers of ReplicaSets.
        let sets = Identity::controller("replicaset-controller");
        let (jane, admin) = (Identity::new("jane", &[]), Identity::new("a", &["system:masters"]));
        for (by, old, new, expected) in [
            (&jane, None, vec![&loose], "admitted"),
            (&jane, None, vec![&set], "can't set finalizers on"),
            (&jane, Some(vec![&set]), vec![&set], "admitted"),
            (&jane, Some(vec![]), vec![&loose], "a resource you can't delete"),
            (&jane, Some(vec![&set]), vec![], "a resource you can't delete"),
            (&sets, Some(vec![]), vec![&set], "admitted"),
            (&sets, Some(vec![&deployment]), vec![&deployment, &set], "admitted"),
            (&sets, Some(vec![&loose]), vec![&deployment], "can't set finalizers on"),
            (&sets, None, vec![&unknown], "RESTMapping for APIVersion apps/v1 Kind Kite"),
            (&admin, None, vec![&unknown], "admitted"),
        ] {
            let case = || match &old {
                Some(old) => Case::new("", "pods").name("a").update(owned_by(old), owned_by(&new)),
                None => Case::new("", "configmaps").object(owned_by(&new)),
            };
            let enabled = ["OwnerReferencesPermissionEnforcement".to_owned()];
            let plugins = Plugins::choose(&enabled, &[]).expect("implemented");
            let outcome = case().by(by.clone()).plugins(plugins).outcome(&World::ready());
            assert!(outcome.contains(expected), "{} {old:?} {new:?}: {outcome}", by.user);
            assert_eq!(
                case().by(by.clone()).outcome(&World::ready()),
                "admitted",
                "off by default"
            );
        }
    }
}
