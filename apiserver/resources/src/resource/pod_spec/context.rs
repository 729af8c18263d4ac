//! The pod around a container that is validated.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use objects::fields::{at, items, text};

pub(super) struct Context<'a> {
    pub spec: &'a Value,
    /// Valid volumes by name: as upstream, a faulty one cannot be mounted.
    pub volumes: BTreeMap<&'a str, &'a Value>,
    /// Names of the pod's resource claims.
    pub claims: BTreeSet<&'a str>,
}

impl<'a> Context<'a> {
    pub fn new(spec: &'a Value, volumes: BTreeMap<&'a str, &'a Value>) -> Self {
        let claims = items(spec, "resourceClaims").iter().map(|claim| text(claim, "name"));
        Self { spec, volumes, claims: claims.filter(|name| !name.is_empty()).collect() }
    }

    /// True if the users of the pod are not those of the node.
    pub fn has_own_users(&self) -> bool {
        at(self.spec, "hostUsers") == Some(&Value::Bool(false))
    }

    pub fn grace_seconds(&self) -> Option<i64> {
        at(self.spec, "terminationGracePeriodSeconds")?.as_i64()
    }
}
