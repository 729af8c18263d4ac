//! The RBAC authorizer.

use objects::Identity;

use super::compiled::ResourceBits;
use super::policy::Policy;
use crate::cache::Index;
use crate::permission::rule::GROUP;
use crate::permission::{Authorizer, Decision, Rules, joined};
use crate::registry::Served;
use crate::request::{Attributes, Path};

pub struct Rbac(Index<Policy>);

impl Rbac {
    pub fn new(served: &Served) -> Option<Self> {
        let caches = ["clusterrolebindings", "rolebindings", "clusterroles", "roles"]
            .map(|plural| served.resource(GROUP, plural).map(|kind| kind.cache.clone()));
        Some(Self(Index::over(caches.into_iter().collect::<Option<_>>()?)))
    }
}

impl Authorizer for Rbac {
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        let namespace = match attributes.path {
            Path::Resource(path) => &path.namespace,
            Path::Other => "",
        };
        let asked = ResourceBits::of_request(attributes);
        let found = self.0.with(|policy| {
            policy.find(attributes.identity, namespace, |role| role.allows(attributes, asked))
        });
        match found {
            Ok(reason) => Decision::Allow(reason),
            Err(errors) if errors.is_empty() => Decision::NoOpinion(String::new()),
            Err(errors) => Decision::NoOpinion(format!("RBAC: {}", joined(&errors))),
        }
    }

    fn rules(&self, identity: &Identity, namespace: &str) -> Rules {
        let mut rules = Vec::new();
        let searched = self.0.with(|policy| {
            policy.find(identity, namespace, |role| {
                rules.extend(role.rules());
                false
            })
        });
        Rules { rules, incomplete: false, errors: searched.err().unwrap_or_default() }
    }
}
