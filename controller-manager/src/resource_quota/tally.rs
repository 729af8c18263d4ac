//! The running total of what the objects of one resource use of one quota.

use std::collections::HashMap;

use base::order::CollectOrdered;
use base::spare::Spare;
use jiff::Timestamp;
use objects::quantity::Quantity;
use objects::quota::{Amounts, counted_resource, in_scope, last_counted_second, usage};
use serde_json::{Value, json};

use super::object::{Quota, Spec};

/// An amount for each limit of the total, in its order.
type Share = Box<[Quantity]>;

/// A tally takes the changes of a watch from before its list begins. It holds them back until the list has ended, and
/// skips those that the list contains, so the watch may be ahead of the list or behind it.
pub struct Tally {
    resource: String,
    uid: Option<String>,
    spec: Spec,
    /// The spec, in the form that `in_scope` reads.
    scopes: Value,
    total: Amounts,
    /// Of the objects in scope, by name.
    shares: HashMap<Box<str>, Share>,
    endings: HashMap<Box<str>, Ending>,
    /// The resourceVersion of the list, once it has ended.
    listed_at: Option<u64>,
    /// The last change of each object during the list, with its resourceVersion.
    held_back: HashMap<Box<str>, (u64, Option<Usage>)>,
}

struct Usage {
    share: Share,
    ending: Option<Ending>,
}

/// The share that a deleted pod keeps when it has stopped counting by the clock.
struct Ending {
    after_second: i64,
    share: Share,
}

impl Tally {
    pub fn new(quota: &Quota, resource: &str) -> Self {
        let limits = quota.limits().filter(|limit| counted_resource(limit) == Some(resource));
        Self {
            resource: resource.to_owned(),
            uid: quota.metadata.uid.clone(),
            spec: quota.spec.clone(),
            scopes: json!({"spec": quota.spec}),
            total: limits.map(|limit| (limit.to_owned(), Quantity::ZERO)).collect_map(),
            shares: HashMap::new(),
            endings: HashMap::new(),
            listed_at: None,
            held_back: HashMap::new(),
        }
    }

    pub fn is_of(&self, quota: &Quota) -> bool {
        self.uid == quota.metadata.uid && self.spec == quota.spec
    }

    pub fn listed_at(&self) -> Option<u64> {
        self.listed_at
    }

    pub fn add_listed(&mut self, name: &str, object: &Value) {
        self.set(name, self.usage(object));
    }

    pub fn end_list(&mut self, list_version: u64) {
        self.listed_at = Some(list_version);
        for (name, (version, usage)) in std::mem::take(&mut self.held_back) {
            if version > list_version {
                self.set(&name, usage);
            }
        }
    }

    /// Takes a change, or without `object` a deletion. Returns true if the total may have changed.
    pub fn change(&mut self, name: &str, version: u64, object: Option<&Value>) -> bool {
        let usage = object.and_then(|object| self.usage(object));
        let Some(listed_at) = self.listed_at else {
            self.held_back.insert(name.into(), (version, usage));
            return false;
        };
        version > listed_at && self.set(name, usage)
    }

    pub fn total(&mut self, now: Timestamp) -> Amounts {
        let ended: Vec<_> =
            self.endings.extract_if(|_, ending| now.as_second() > ending.after_second).collect();
        for (name, Ending { share, .. }) in ended {
            self.set(&name, Some(Usage { share, ending: None }));
        }
        self.total.clone()
    }

    fn usage(&self, object: &Value) -> Option<Usage> {
        let share_at = |time| -> Share {
            let used = usage(&self.resource, object, time);
            self.total.keys().map(|limit| *used.get(limit).unwrap_or(&Quantity::ZERO)).collect()
        };
        let ending = |after_second| Ending { after_second, share: share_at(Timestamp::MAX) };
        in_scope(&self.scopes, &self.resource, object).then(|| Usage {
            share: share_at(Timestamp::MIN),
            ending: last_counted_second(object).map(ending),
        })
    }

    /// Returns true if the object's share has changed, or will by the clock.
    fn set(&mut self, name: &str, usage: Option<Usage>) -> bool {
        self.endings.remove(name);
        let old = self.shares.remove(name);
        for (sum, amount) in self.total.values_mut().zip(old.iter().flatten()) {
            *sum = *sum - *amount;
        }
        let Some(Usage { share, ending }) = usage else {
            self.shares.release_spare();
            self.endings.release_spare();
            return old.is_some();
        };
        for (sum, amount) in self.total.values_mut().zip(&share) {
            *sum = *sum + *amount;
        }
        let has_changed = old.as_ref() != Some(&share) || ending.is_some();
        self.shares.insert(name.into(), share);
        if let Some(ending) = ending {
            self.endings.insert(name.into(), ending);
        }
        has_changed
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fixtures::at;

    fn tally() -> Tally {
        let quota = json!({"metadata": {}, "status": {},
            "spec": {"hard": {"count/pods": 9, "cpu": 9, "secrets": 9}, "scopes": ["NotTerminating"]}});
        Tally::new(&serde_json::from_value(quota).unwrap(), "pods")
    }

    fn pod(cpu: &str) -> Value {
        json!({"spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]}})
    }

    fn shown(total: &Amounts) -> Vec<String> {
        total.values().map(Quantity::to_string).collect()
    }

    #[test]
    fn the_watch_may_be_ahead_of_the_list_or_behind_it() {
        let changes = [("gone", 9, Some(pod("1"))), ("a", 11, None), ("c", 12, Some(pod("2")))];
        for during_list in 0..=changes.len() {
            let apply = |tally: &mut Tally, changes: &[(&str, u64, Option<Value>)]| {
                for (name, version, object) in changes {
                    tally.change(name, *version, object.as_ref());
                }
            };
            let mut tally = tally();
            apply(&mut tally, &changes[..during_list]);
            tally.add_listed("a", &pod("4"));
            tally.add_listed("b", &pod("8"));
            tally.end_list(10);
            apply(&mut tally, &changes[during_list..]);
            assert_eq!(shown(&tally.total(at(0))), ["2", "10"], "{during_list}");
        }
    }

    #[test]
    fn a_pod_stops_counting_by_the_clock_or_by_leaving_the_scope() {
        let mut tally = tally();
        tally.end_list(1);
        let mut pod = pod("1");
        assert!(tally.change("a", 2, Some(&pod)));
        assert!(!tally.change("a", 3, Some(&pod)));
        pod["metadata"] =
            json!({"deletionTimestamp": at(10).to_string(), "deletionGracePeriodSeconds": 5});
        tally.change("a", 4, Some(&pod));
        assert_eq!(shown(&tally.total(at(15))), ["1", "1"]);
        assert_eq!(shown(&tally.total(at(16))), ["1", "0"]);
        pod["spec"]["activeDeadlineSeconds"] = 1.into();
        assert!(tally.change("a", 5, Some(&pod)));
        assert_eq!(shown(&tally.total(at(16))), ["0", "0"]);
    }
}
