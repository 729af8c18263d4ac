//! ClusterTrustBundleAttest: a bundle in a signer's name takes the verb `attest` for that signer.

use objects::fields::{same_at, text};
use resources::Status;
use resources::resource::certificate_signing_request::GROUP;

use super::{Lister, Request};

/// The garbage collector changes none of these, and needs no permission.
const ATTESTED: [&str; 3] = ["spec", "metadata.labels", "metadata.annotations"];

pub fn admit(request: &mut Request<'_>, _lister: &dyn Lister) -> Result<(), Status> {
    let bundle = request.object.as_deref().filter(|_| request.is(GROUP, "clustertrustbundles"));
    let Some(bundle) = bundle else { return Ok(()) };
    let signer = text(bundle, "spec.signerName");
    let is_unchanged =
        request.old.is_some_and(|old| ATTESTED.iter().all(|path| same_at(bundle, old, path)));
    if signer.is_empty() || is_unchanged || request.may_for_signer("attest", signer) {
        return Ok(());
    }
    Err(request.forbid(&format!("user not permitted to attest for signerName {signer:?}")))
}

#[cfg(test)]
mod tests {
    use objects::Identity;
    use serde_json::json;

    use super::super::testing::{Case, World};
    use super::*;

    #[test]
    fn only_a_signers_bundle_takes_a_permission() {
        for (signer, group, is_admitted) in
            [("", "users", true), ("a.io/b", "users", false), ("a.io/b", "system:masters", true)]
        {
            let case = Case::new(GROUP, "clustertrustbundles").by(Identity::new("u", &[group]));
            let case = case.object(json!({"spec": {"signerName": signer}}));
            assert_eq!(case.run(&World::default()).is_ok(), is_admitted);
        }
    }
}
