//! The resourceVersions at which quotas were last charged for each resource.
//!
//! A watch advances only with the changes of its own resource, so it need never reach the version of a quota. It does
//! reach that of a charge, which the charged object shares.

use std::collections::HashMap;

use client::ObjectKey;
use objects::quota::counted_resource;

use super::object::Quota;

#[derive(Default)]
pub struct Charges(HashMap<ObjectKey, History>);

#[derive(Default)]
struct History {
    /// The quota's version up to which `last` is complete.
    observed: u64,
    last: HashMap<String, u64>,
}

impl Charges {
    /// Takes every figure that has risen between two states of a quota for a charge.
    pub fn observe(&mut self, old: &Quota, new: &Quota) {
        let history = self.0.entry(ObjectKey::of(new)).or_default();
        history.observed = history.observed.max(new.version());
        let risen = new.status.used.keys().filter(|limit| new.used(limit) > old.used(limit));
        for resource in risen.filter_map(|limit| counted_resource(limit)) {
            history.last.insert(resource.to_owned(), history.observed);
        }
    }

    /// A version at or before which all charges for `resource` in this state of the quota were made.
    pub fn last(&self, quota: &Quota, resource: &str) -> u64 {
        match self.0.get(&ObjectKey::of(quota)) {
            Some(history) if history.observed >= quota.version() => {
                history.last.get(resource).map_or(0, |last| quota.version().min(*last))
            }
            _ => quota.version(),
        }
    }

    pub fn forget(&mut self, key: &ObjectKey) {
        self.0.remove(key);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn quota(version: u64, pods: u32, secrets: u32) -> Quota {
        let quota = json!({"metadata": {"name": "q", "resourceVersion": version.to_string()},
            "spec": {}, "status": {"used": {"pods": pods, "secrets": secrets}}});
        serde_json::from_value(quota).unwrap()
    }

    #[test]
    fn only_a_rise_is_a_charge_and_an_unseen_state_may_have_any() {
        let states =
            [Quota::default(), quota(2, 1, 1), quota(4, 2, 1), quota(6, 2, 2), quota(8, 1, 2)];
        let mut charges = Charges::default();
        states.windows(2).for_each(|pair| charges.observe(&pair[0], &pair[1]));
        let last = |quota: &Quota| ["pods", "secrets"].map(|it| charges.last(quota, it));
        assert_eq!(last(&states[4]), [4, 6]);
        assert_eq!(last(&states[1]), [2, 2]);
        assert_eq!(last(&quota(9, 1, 2)), [9, 9]);
    }
}
