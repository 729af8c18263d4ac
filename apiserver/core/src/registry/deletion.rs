//! Plan of a delete request, as a pure function.
//!
//! ```text
//! delete ─► preconditions ─► already waiting? ──────────────► Wait   (answer the object as it is)
//!                 │ finalizers by propagation policy
//!                 ├─ grace period left, or finalizers ──────► Mark   (write deletionTimestamp)
//!                 └─ else ──────────────────────────────────► Remove
//! ```

use jiff::Timestamp;
use objects::fields::{number, text};
use resources::resource::{Deletion, Resource};
use resources::status::{Status, Target};
use serde_json::{Value, json};

use super::metadata::{self, finalizers, is_deleting, mark_deleting, metadata_mut};
use crate::clock::{parse_time, time_text};

const ORPHAN: &str = "orphan";
const FOREGROUND: &str = "foregroundDeletion";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Propagation {
    Background,
    Foreground,
    Orphan,
}

/// Preconditions of a delete: uid and resourceVersion.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Preconditions {
    pub uid: Option<String>,
    pub resource_version: Option<String>,
}

impl Preconditions {
    pub fn check(
        &self,
        target: Target<'_>,
        object: &Value,
        resource_version: &str,
    ) -> Result<(), Status> {
        let uid = text(object, "metadata.uid");
        if let Some(wanted) = self.uid.as_deref().filter(|wanted| *wanted != uid) {
            let cause = format!(
                "the UID in the precondition ({wanted}) does not match the UID in record ({uid}). The object might have been deleted and then recreated"
            );
            return Err(Status::conflict(target, &cause));
        }
        match self.resource_version.as_deref() {
            Some(wanted) if wanted != resource_version => {
                let cause = format!(
                    "the ResourceVersion in the precondition ({wanted}) does not match the ResourceVersion in record ({resource_version}). The object might have been modified"
                );
                Err(Status::conflict(target, &cause))
            }
            _ => Ok(()),
        }
    }
}

/// The fields of `metav1.DeleteOptions` that affect the plan.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DeleteOptions {
    pub grace_period_seconds: Option<i64>,
    pub preconditions: Preconditions,
    pub propagation: Option<Propagation>,
    pub dry_run: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub enum DeletePlan {
    /// The object is already being deleted and this request changes nothing.
    Wait,
    /// Store this state; the object is removed later.
    Mark(Box<Value>),
    Remove,
}

/// Plans the delete. `object` is the stored object; preconditions have been checked.
pub fn plan(row: &Resource, object: &Value, options: &DeleteOptions, now: Timestamp) -> DeletePlan {
    let marked = row.strategy.mark_deleted(object, &time_text(now));
    if let Some(marked) = marked.filter(|_| !is_deleting(object)) {
        return DeletePlan::Mark(Box::new(marked));
    }
    let mut next = object.clone();
    set_collector_finalizers(row, &mut next, options.propagation);
    let deletion = row.strategy.deletion(object, options.grace_period_seconds);
    if let Deletion::Graceful { seconds } = deletion {
        if is_deleting(object) {
            return shorten(object, next, options.grace_period_seconds);
        }
        if seconds > 0 {
            mark_deleting(&mut next, now, seconds);
            return DeletePlan::Mark(Box::new(next));
        }
    }
    if is_held(&next) {
        if metadata::holds_namespace(&next) {
            next["status"]["phase"] = json!("Terminating");
        }
        if !is_deleting(&next) || number(&next, "metadata.deletionGracePeriodSeconds") > 0 {
            mark_deleting(&mut next, now, 0);
            if metadata::holds_namespace(&next) {
                // As upstream, a namespace has no grace period, not even zero.
                metadata_mut(&mut next).remove("deletionGracePeriodSeconds");
            }
        }
        return if next == *object { DeletePlan::Wait } else { DeletePlan::Mark(Box::new(next)) };
    }
    DeletePlan::Remove
}

fn is_held(object: &Value) -> bool {
    !finalizers(object).is_empty() || metadata::holds_namespace(object)
}

/// A running grace period can only become shorter; at zero the object is removed.
fn shorten(object: &Value, mut next: Value, grace: Option<i64>) -> DeletePlan {
    let running = number(object, "metadata.deletionGracePeriodSeconds");
    let Some(grace) = grace.map(|seconds| seconds.max(0)).filter(|grace| *grace < running) else {
        let nothing_left = running == 0 && !is_held(object);
        return if nothing_left { DeletePlan::Remove } else { DeletePlan::Wait };
    };
    if grace == 0 && !is_held(&next) {
        return DeletePlan::Remove;
    }
    let end = parse_time(text(object, "metadata.deletionTimestamp"))
        .map(|end| base::time::add_seconds(end, grace - running));
    let metadata = metadata_mut(&mut next);
    if let Some(end) = end {
        metadata.insert("deletionTimestamp".into(), json!(time_text(end)));
    }
    metadata.insert("deletionGracePeriodSeconds".into(), json!(grace));
    DeletePlan::Mark(Box::new(next))
}

/// Sets or clears the two finalizers that tell the garbage collector how to treat dependents.
/// Without an explicit policy the object's own finalizers, then the resource's default decide.
fn set_collector_finalizers(row: &Resource, object: &mut Value, policy: Option<Propagation>) {
    let present = finalizers(object);
    let wanted = policy.unwrap_or_else(|| {
        if present.contains(&ORPHAN) {
            Propagation::Orphan
        } else if present.contains(&FOREGROUND) {
            Propagation::Foreground
        } else {
            default_propagation(row)
        }
    });
    let mut next: Vec<String> = present
        .iter()
        .filter(|name| **name != ORPHAN && **name != FOREGROUND)
        .map(|name| (*name).to_owned())
        .collect();
    match wanted {
        Propagation::Background => {}
        Propagation::Foreground => next.push(FOREGROUND.to_owned()),
        Propagation::Orphan => next.push(ORPHAN.to_owned()),
    }
    let unchanged =
        next.len() == present.len() && next.iter().all(|name| present.contains(&name.as_str()));
    if unchanged {
        return;
    }
    let metadata = metadata_mut(object);
    if next.is_empty() {
        metadata.remove("finalizers");
    } else {
        metadata.insert("finalizers".into(), json!(next));
    }
}

fn default_propagation(row: &Resource) -> Propagation {
    if row.orphans_dependents { Propagation::Orphan } else { Propagation::Background }
}

#[cfg(test)]
mod tests {
    use resources::resource::{Plain, Strategy};

    use super::*;

    struct Graceful;
    impl Strategy for Graceful {
        fn deletion(&self, _: &Value, grace: Option<i64>) -> Deletion {
            Deletion::Graceful { seconds: grace.unwrap_or(30) }
        }
    }

    fn row(strategy: impl Strategy + 'static) -> Resource {
        Resource::row("Thing", "things", strategy)
    }

    fn now() -> Timestamp {
        "2026-01-02T03:04:05Z".parse().unwrap()
    }

    fn with(propagation: Option<Propagation>, grace: Option<i64>) -> DeleteOptions {
        DeleteOptions { propagation, grace_period_seconds: grace, ..Default::default() }
    }

    fn marked(plan: DeletePlan) -> Value {
        match plan {
            DeletePlan::Mark(object) => object["metadata"].clone(),
            other => panic!("expected a mark, got {other:?}"),
        }
    }

    #[test]
    fn without_grace_and_finalizers_an_object_goes_at_once() {
        let row = row(Plain);
        let object = json!({"metadata": {"name": "a"}});
        assert_eq!(plan(&row, &object, &with(None, None), now()), DeletePlan::Remove);
        let background = with(Some(Propagation::Background), None);
        assert_eq!(plan(&row, &object, &background, now()), DeletePlan::Remove);
    }

    #[test]
    fn propagation_adds_the_collectors_finalizers() {
        let row = row(Plain);
        let object = json!({"metadata": {"name": "a", "generation": 1}});
        for (policy, name) in [(Propagation::Foreground, FOREGROUND), (Propagation::Orphan, ORPHAN)]
        {
            let first = plan(&row, &object, &with(Some(policy), None), now());
            let metadata = marked(first.clone());
            assert_eq!(metadata["finalizers"], json!([name]));
            assert_eq!(metadata["deletionTimestamp"], "2026-01-02T03:04:05Z");
            assert_eq!(metadata["generation"], 2);
            let DeletePlan::Mark(stored) = first else { unreachable!() };
            assert_eq!(plan(&row, &stored, &with(None, None), now()), DeletePlan::Wait);
            let background = with(Some(Propagation::Background), None);
            assert_eq!(plan(&row, &stored, &background, now()), DeletePlan::Remove);
        }
    }

    #[test]
    fn grace_runs_once_and_only_gets_shorter() {
        let row = row(Graceful);
        let object = json!({"metadata": {"name": "a", "generation": 1}});
        let DeletePlan::Mark(stored) = plan(&row, &object, &with(None, None), now()) else {
            panic!("a graceful delete marks");
        };
        assert_eq!(stored["metadata"]["deletionTimestamp"], "2026-01-02T03:04:35Z");
        assert_eq!(stored["metadata"]["deletionGracePeriodSeconds"], 30);
        for grace in [None, Some(30), Some(60)] {
            assert_eq!(plan(&row, &stored, &with(None, grace), now()), DeletePlan::Wait);
        }
        let shorter = marked(plan(&row, &stored, &with(None, Some(10)), now()));
        assert_eq!(shorter["deletionTimestamp"], "2026-01-02T03:04:15Z");
        assert_eq!(shorter["generation"], 2);
        assert_eq!(plan(&row, &stored, &with(None, Some(0)), now()), DeletePlan::Remove);
        assert_eq!(plan(&row, &object, &with(None, Some(0)), now()), DeletePlan::Remove);
    }

    #[test]
    fn a_finalizer_outlasts_the_grace_period() {
        let row = row(Graceful);
        let object = json!({"metadata": {"name": "a", "finalizers": ["x/y"]}});
        let DeletePlan::Mark(stored) = plan(&row, &object, &with(None, None), now()) else {
            panic!("a graceful delete marks");
        };
        let ended = marked(plan(&row, &stored, &with(None, Some(0)), now()));
        assert_eq!(ended["deletionGracePeriodSeconds"], 0);
        assert_eq!(ended["finalizers"], json!(["x/y"]));
        let at_once = marked(plan(&row, &object, &with(None, Some(0)), now()));
        assert_eq!(at_once["deletionGracePeriodSeconds"], 0);
    }

    #[test]
    fn a_namespace_waits_for_its_own_finalizers() {
        let row = row(Plain);
        let object = json!({
            "apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "a"},
            "spec": {"finalizers": ["kubernetes"]}, "status": {"phase": "Active"},
        });
        let DeletePlan::Mark(stored) = plan(&row, &object, &with(None, None), now()) else {
            panic!("a namespace is marked first");
        };
        assert_eq!(stored["status"]["phase"], "Terminating");
        assert_eq!(plan(&row, &stored, &with(None, None), now()), DeletePlan::Wait);
        let mut finalized = *stored;
        finalized["spec"]["finalizers"] = json!([]);
        assert_eq!(plan(&row, &finalized, &with(None, None), now()), DeletePlan::Remove);
    }

    #[test]
    fn preconditions_compare_uid_and_version() {
        let resource = resources::status::ResourceName { group: "", plural: "pods" };
        let target = Target { resource, name: "a" };
        let object = json!({"metadata": {"uid": "u"}});
        let check = |uid: Option<&str>, version: Option<&str>| {
            Preconditions {
                uid: uid.map(str::to_owned),
                resource_version: version.map(str::to_owned),
            }
            .check(target, &object, "7")
            .map_err(|status| status.message)
        };
        assert_eq!(check(None, None), Ok(()));
        assert_eq!(check(Some("u"), Some("7")), Ok(()));
        assert_eq!(
            check(Some("v"), None).unwrap_err(),
            "Operation cannot be fulfilled on pods \"a\": the UID in the precondition (v) does not match the UID in record (u). The object might have been deleted and then recreated"
        );
        let stale = check(None, Some("8")).unwrap_err();
        assert!(stale.contains("the ResourceVersion in the precondition (8)"), "{stale}");
    }
}
