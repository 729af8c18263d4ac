//! An authorizer for tests without a store.

use objects::Identity;

use super::default_roles::default_rules;
use crate::permission::{Authorizer, Decision, MASTERS, Rules};
use crate::request::Attributes;

/// Allows administrators everything, controllers what their default role says, and others nothing.
pub struct FixedRoles;

impl Authorizer for FixedRoles {
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        let rules = self.rules(attributes.identity, "").rules;
        if attributes.identity.is_in(MASTERS) || rules.iter().any(|rule| rule.allows(attributes)) {
            return Decision::Allow("".into());
        }
        Decision::NoOpinion(String::new())
    }

    fn rules(&self, identity: &Identity, _namespace: &str) -> Rules {
        let name = identity.user.strip_prefix("system:serviceaccount:kube-system:");
        let of = |owner| default_rules(&format!("{owner}:controller:{}", name.unwrap_or_default()));
        Rules { rules: [of("system"), of("coracle")].concat(), ..Rules::default() }
    }
}
