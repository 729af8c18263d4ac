//! Decision about an object, given the live state of its owners. No IO.

use kube::api::PropagationPolicy;

use super::graph::Snapshot;
use super::{FOREGROUND, ORPHAN};
use crate::kit::dynamic::Item;

/// State of the owner that a reference names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OwnerState {
    /// The owner exists and keeps its dependents.
    Present,
    /// The owner does not exist.
    Absent,
    /// The owner is being deleted in the foreground and waits for its dependents.
    WaitingForDependents,
}

#[derive(Debug, PartialEq)]
pub enum Decision {
    Keep,
    /// Keep the object, but remove its references to these owners.
    DropOwners(Vec<String>),
    Delete {
        policy: PropagationPolicy,
        /// The object is in a cycle of foreground deletions: its references must stop blocking
        /// first.
        unblock: bool,
    },
}

/// Decides about an object. `owners` are the states of its owners, by uid.
pub fn decide(item: &Item, snapshot: &Snapshot, owners: &[(String, OwnerState)]) -> Decision {
    let of = |state: OwnerState| owners.iter().filter(move |(_, other)| *other == state);
    if owners.is_empty() {
        return Decision::Keep;
    }
    if of(OwnerState::Present).next().is_some() {
        let lost = owners.iter().filter(|(_, state)| *state != OwnerState::Present);
        let lost: Vec<String> = lost.map(|(uid, _)| uid.clone()).collect();
        return if lost.is_empty() { Decision::Keep } else { Decision::DropOwners(lost) };
    }
    if of(OwnerState::WaitingForDependents).next().is_some() && !snapshot.dependents.is_empty() {
        // The owner waits for this object, so this object must wait for its own dependents.
        let unblock = snapshot.dependents.iter().any(|dependent| dependent.foreground);
        return Decision::Delete { policy: PropagationPolicy::Foreground, unblock };
    }
    // A deletion policy that an earlier request left as a finalizer still applies.
    let policy = if item.has_finalizer(ORPHAN) {
        PropagationPolicy::Orphan
    } else if item.has_finalizer(FOREGROUND) {
        PropagationPolicy::Foreground
    } else {
        PropagationPolicy::Background
    };
    Decision::Delete { policy, unblock: false }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::garbage_collector::graph::{Dependent, Identity, State};
    use OwnerState::{Absent, Present, WaitingForDependents};

    fn identity() -> Identity {
        Identity {
            api_version: "v1".into(),
            kind: "Pod".into(),
            namespace: "".into(),
            name: "".into(),
        }
    }

    fn snapshot(dependents: &[bool]) -> Snapshot {
        let dependents = dependents.iter().map(|foreground| Dependent {
            uid: "d".into(),
            identity: identity(),
            blocks: true,
            foreground: *foreground,
        });
        Snapshot { identity: identity(), state: State::default(), dependents: dependents.collect() }
    }

    fn delete(policy: PropagationPolicy) -> Decision {
        Decision::Delete { policy, unblock: false }
    }

    #[test]
    fn the_states_of_owners_decide() {
        use PropagationPolicy::{Background, Foreground};
        let leaf = snapshot(&[]);
        let parent = snapshot(&[false]);
        let circle = snapshot(&[true]);
        let drop = |uid: &str| Decision::DropOwners(vec![uid.to_owned()]);
        let unblock = Decision::Delete { policy: Foreground, unblock: true };
        let cases: [(&[OwnerState], &Snapshot, Decision); 9] = [
            (&[], &leaf, Decision::Keep),
            (&[Present], &leaf, Decision::Keep),
            (&[Absent], &leaf, delete(Background)),
            (&[Present, Absent], &leaf, drop("o1")),
            (&[WaitingForDependents, Present], &parent, drop("o0")),
            (&[WaitingForDependents], &leaf, delete(Background)),
            (&[WaitingForDependents], &parent, delete(Foreground)),
            (&[Absent, Absent], &parent, delete(Background)),
            (&[WaitingForDependents], &circle, unblock),
        ];
        for (states, snapshot, expected) in cases {
            let owners: Vec<_> = states
                .iter()
                .enumerate()
                .map(|(index, state)| (format!("o{index}"), *state))
                .collect();
            assert_eq!(decide(&Item::default(), snapshot, &owners), expected, "{states:?}");
        }
    }

    #[test]
    fn an_earlier_deletion_policy_applies() {
        let owners = [("o".to_owned(), Absent)];
        for (finalizer, policy) in [
            (ORPHAN, PropagationPolicy::Orphan),
            (FOREGROUND, PropagationPolicy::Foreground),
            ("other", PropagationPolicy::Background),
        ] {
            let mut item = Item::default();
            item.metadata.finalizers = Some(vec![finalizer.to_owned()]);
            assert_eq!(decide(&item, &snapshot(&[]), &owners), delete(policy));
        }
    }
}
