//! The RBAC authorizer, over indexes of the caches of roles and bindings.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use api::Identity;
use bytes::Bytes;

use super::bindings::{Bindings, Grant};
use super::compiled::CompiledRole;
use super::{GROUP, Rule};
use crate::authz::{Attributes, Authorizer, Decision, Rules};
use crate::cache::{Entry, Index, Indexed, ResourceCache};
use crate::chain::Path;
use crate::registry::Served;

/// Roles by key. Each is compiled when it is first needed: most default roles never are.
#[derive(Default)]
struct Roles(HashMap<Bytes, (Arc<Entry>, OnceLock<CompiledRole>)>);

impl Roles {
    fn get(&self, key: &str) -> Option<&CompiledRole> {
        let (entry, role) = self.0.get(key.as_bytes())?;
        let compile = || CompiledRole::new(&Rule::of_role(&entry.object().unwrap_or_default()));
        Some(role.get_or_init(compile))
    }
}

impl Indexed for Roles {
    fn insert(&mut self, _: &ResourceCache, key: &Bytes, entry: &Arc<Entry>) {
        self.0.insert(key.clone(), (entry.clone(), OnceLock::new()));
    }

    fn remove(&mut self, _: &ResourceCache, key: &Bytes, _: &Entry) {
        self.0.remove(key);
    }
}

/// Lock order: an index of bindings, then one of roles.
pub struct Rbac {
    cluster_bindings: Index<Bindings>,
    bindings: Index<Bindings>,
    cluster_roles: Index<Roles>,
    roles: Index<Roles>,
}

impl Rbac {
    pub fn new(served: &Served) -> Option<Self> {
        let cache = |plural| served.resource(GROUP, plural).map(|kind| kind.cache.clone());
        Some(Self {
            cluster_bindings: Index::new(cache("clusterrolebindings")?),
            bindings: Index::new(cache("rolebindings")?),
            cluster_roles: Index::new(cache("clusterroles")?),
            roles: Index::new(cache("roles")?),
        })
    }

    /// The reason of the first grant to a user whose role `accepts`; else the roles that are missing.
    fn find(
        &self,
        identity: &Identity,
        namespace: &str,
        accepts: &mut dyn FnMut(&CompiledRole) -> bool,
    ) -> Result<Arc<str>, Vec<String>> {
        let mut errors = Vec::new();
        let mut try_grant = |grant: &Grant| {
            let roles = if grant.is_cluster_role { &self.cluster_roles } else { &self.roles };
            let accepted = roles.with(|roles| roles.get(&grant.role).map(&mut *accepts));
            if accepted.is_none() {
                errors.push(missing_role(grant));
            }
            accepted?.then(|| grant.reason.clone())
        };
        let scopes = [(&self.cluster_bindings, ""), (&self.bindings, namespace)];
        let found = scopes.into_iter().find_map(|(bindings, namespace)| {
            bindings.with(|bindings| bindings.of(identity, namespace).find_map(&mut try_grant))
        });
        found.ok_or(errors)
    }
}

fn missing_role(grant: &Grant) -> String {
    let kind = if grant.is_cluster_role { "clusterrole" } else { "role" };
    let name = grant.role.rsplit('/').next().unwrap_or_default();
    format!("{kind}.{GROUP} {name:?} not found")
}

/// Several errors as one text, in upstream's form.
pub fn joined(errors: &[String]) -> String {
    if errors.len() > 1 { format!("[{}]", errors.join(", ")) } else { errors.concat() }
}

impl Authorizer for Rbac {
    fn decide(&self, attributes: &Attributes<'_>) -> Decision {
        let namespace = match attributes.path {
            Path::Resource(path) => &path.namespace,
            Path::Other => "",
        };
        let allows = &mut |role: &CompiledRole| role.allows(attributes);
        match self.find(attributes.identity, namespace, allows) {
            Ok(reason) => Decision::Allow(reason),
            Err(errors) if errors.is_empty() => Decision::NoOpinion(String::new()),
            Err(errors) => Decision::NoOpinion(format!("RBAC: {}", joined(&errors))),
        }
    }

    fn rules(&self, identity: &Identity, namespace: &str) -> Rules {
        let mut rules = Vec::new();
        let searched = self.find(identity, namespace, &mut |role| {
            rules.extend(role.rules());
            false
        });
        Rules { rules, incomplete: false, errors: searched.err().unwrap_or_default() }
    }
}
