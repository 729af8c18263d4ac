//! Finalizers that keep claims, volumes and their attribute classes while they are in use. The
//! controllers remove them.

use objects::fields::{ensure, items};
use resources::Status;

use crate::admission::{Lister, Request};

const PROTECTED: [(&str, &str, &str); 3] = [
    ("", "persistentvolumeclaims", "kubernetes.io/pvc-protection"),
    ("", "persistentvolumes", "kubernetes.io/pv-protection"),
    ("storage.k8s.io", "volumeattributesclasses", "kubernetes.io/vac-protection"),
];

pub fn admit(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    let is_here = |(group, plural, _): &&(&str, &str, &str)| request.is(group, plural);
    let Some((group, plural, finalizer)) = PROTECTED.iter().find(is_here) else { return Ok(()) };
    let Some(object) = request.created_mut(group, plural) else { return Ok(()) };
    let mut finalizers = items(object, "metadata.finalizers").to_vec();
    if !finalizers.iter().any(|present| present == finalizer)
        && let Some(metadata) = ensure(object, "metadata")
    {
        finalizers.push((*finalizer).into());
        metadata.insert("finalizers".to_owned(), finalizers.into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use crate::admission::testing::{Case, World};

    #[test]
    fn a_new_claim_is_protected_once() {
        let world = World::default().namespace("default", "Active");
        let own = "kubernetes.io/pvc-protection";
        for (given, expected) in
            [(json!([]), json!([own])), (json!(["a.b/c", own]), json!(["a.b/c", own]))]
        {
            let claim = json!({"metadata": {"finalizers": given}, "spec": {}});
            let case = Case::new("", "persistentvolumeclaims").object(claim);
            assert_eq!(case.run(&world).unwrap()["metadata"]["finalizers"], expected);
        }
    }
}
