//! Graph of owners and dependents, built from watch events. No IO.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

use base::spare::Spare;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::OwnerReference;

use super::{FOREGROUND, ORPHAN};
use crate::kit::dynamic::Item;

pub type Uid = Arc<str>;

/// Kind, namespace and name of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Identity {
    pub api_version: Arc<str>,
    pub kind: Arc<str>,
    pub namespace: Box<str>,
    pub name: Box<str>,
}

/// Work item for the garbage collector.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Work {
    /// Check if the object must be deleted.
    AttemptToDelete(Uid),
    /// Orphan the object's dependents.
    OrphanDependents(Uid),
}

impl fmt::Display for Work {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Work::AttemptToDelete(uid) => write!(f, "attempt to delete {uid}"),
            Work::OrphanDependents(uid) => write!(f, "orphan dependents of {uid}"),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct State {
    /// It has a deletionTimestamp.
    pub deleting: bool,
    /// Foreground deletion: it waits until its dependents are deleted.
    pub foreground: bool,
    /// Orphan deletion: it waits until its dependents no longer reference it.
    pub orphaning: bool,
}

#[derive(Clone, Debug)]
struct Owner {
    uid: Uid,
    blocks: bool,
}

#[derive(Clone, Debug)]
struct Node {
    identity: Identity,
    owners: Box<[Owner]>,
    dependents: BTreeSet<Uid>,
    state: State,
    /// False for an owner that is only known from references to it.
    observed: bool,
}

/// State of an object in the graph, copied for a worker.
#[derive(Clone, Debug)]
pub struct Snapshot {
    pub identity: Identity,
    pub state: State,
    pub dependents: Vec<Dependent>,
}

#[derive(Clone, Debug)]
pub struct Dependent {
    pub uid: Uid,
    pub identity: Identity,
    /// Its reference blocks a foreground deletion of the owner.
    pub blocks: bool,
    /// It is being deleted in the foreground and waits for its own dependents.
    pub foreground: bool,
}

#[derive(Default)]
pub struct Graph {
    /// Boxed, because up to half of a map's slots are empty.
    nodes: HashMap<Uid, Box<Node>>,
}

impl Graph {
    /// The graph's own copy of a uid, if it has one.
    pub fn key(&self, uid: &str) -> Uid {
        self.nodes.get_key_value(uid).map_or_else(|| uid.into(), |(known, _)| known.clone())
    }

    /// Records the state of an object. Returns the work that follows from it.
    pub fn observe(&mut self, api_version: &Arc<str>, kind: &Arc<str>, item: &Item) -> Vec<Work> {
        let meta = &item.metadata;
        let (Some(uid), Some(name)) = (&meta.uid, &meta.name) else { return Vec::new() };
        let uid = self.key(uid);
        let identity = Identity {
            api_version: api_version.clone(),
            kind: kind.clone(),
            namespace: meta.namespace.as_deref().unwrap_or_default().into(),
            name: name.as_str().into(),
        };
        let references = meta.owner_references.as_deref().unwrap_or_default();
        let owner = |reference: &OwnerReference| Owner {
            uid: self.key(&reference.uid),
            blocks: reference.block_owner_deletion == Some(true),
        };
        let owners: Box<[Owner]> = references.iter().map(owner).collect();
        let deleting = meta.deletion_timestamp.is_some();
        let state = State {
            deleting,
            foreground: deleting && item.has_finalizer(FOREGROUND),
            orphaning: deleting && item.has_finalizer(ORPHAN),
        };
        let mut work = Vec::new();
        let (old_owners, old_state) = self.store(&uid, identity, owners.clone(), state, &mut work);
        self.unlink_former(&uid, &old_owners, &owners, &mut work);
        for (owner, reference) in owners.iter().zip(references) {
            let named = referred(reference, meta.namespace.as_deref().unwrap_or_default());
            self.link(&uid, &owner.uid, &named, &mut work);
        }
        if state.orphaning && !old_state.orphaning {
            work.push(Work::OrphanDependents(uid));
        } else if state.foreground && !old_state.foreground {
            work.extend(self.dependents_of(&uid).map(Work::AttemptToDelete));
            work.push(Work::AttemptToDelete(uid));
        }
        work
    }

    /// Stores the node; returns its previous owners and state.
    fn store(
        &mut self,
        uid: &Uid,
        identity: Identity,
        owners: Box<[Owner]>,
        state: State,
        work: &mut Vec<Work>,
    ) -> (Box<[Owner]>, State) {
        let Some(node) = self.nodes.get_mut(uid) else {
            let dependents = BTreeSet::new();
            let node = Node { identity, owners, dependents, state, observed: true };
            self.nodes.insert(uid.clone(), Box::new(node));
            return (Box::default(), State::default());
        };
        if !node.observed {
            // References to this uid under another name or kind are invalid.
            let mismatched = node.identity != identity;
            node.observed = true;
            node.identity = identity;
            if mismatched {
                work.extend(node.dependents.iter().cloned().map(Work::AttemptToDelete));
            }
        }
        let old = std::mem::replace(&mut node.state, state);
        (std::mem::replace(&mut node.owners, owners), old)
    }

    /// Handles the references that are gone or block no longer.
    fn unlink_former(&mut self, uid: &Uid, old: &[Owner], new: &[Owner], work: &mut Vec<Work>) {
        for owner in old {
            let still = new.iter().find(|other| other.uid == owner.uid);
            // The owner may have waited for this object only.
            if owner.blocks && still.is_none_or(|still| !still.blocks) {
                work.extend(self.waiting(&owner.uid));
            }
            if still.is_none() {
                self.unlink(uid, &owner.uid);
            }
        }
    }

    /// Adds a dependent to the owner that its reference has `named`.
    fn link(&mut self, uid: &Uid, owner: &Uid, named: &Identity, work: &mut Vec<Work>) {
        let node = self.nodes.entry(owner.clone()).or_insert_with(|| {
            Box::new(Node {
                identity: named.clone(),
                owners: Box::default(),
                dependents: BTreeSet::new(),
                state: State::default(),
                observed: false,
            })
        });
        let is_new = node.dependents.insert(uid.clone());
        // The owner was never observed or is gone: a worker must check if it exists.
        if is_new && !node.observed {
            work.push(Work::AttemptToDelete(owner.clone()));
        }
        if is_new && (!same_object(&node.identity, named) || node.state.foreground) {
            work.push(Work::AttemptToDelete(uid.clone()));
        }
    }

    fn unlink(&mut self, dependent: &Uid, owner: &Uid) {
        let Some(node) = self.nodes.get_mut(owner) else { return };
        node.dependents.remove(dependent);
        if !node.observed && node.dependents.is_empty() {
            self.nodes.remove(owner);
            self.nodes.release_spare();
        }
    }

    fn waiting(&self, owner: &Uid) -> Option<Work> {
        let node = self.nodes.get(owner)?;
        node.state.foreground.then(|| Work::AttemptToDelete(owner.clone()))
    }

    fn dependents_of(&self, uid: &Uid) -> impl Iterator<Item = Uid> + use<> {
        let dependents = self.nodes.get(uid).map(|node| node.dependents.clone());
        dependents.unwrap_or_default().into_iter()
    }

    /// Removes a deleted object. Its dependents may have to be deleted, and an owner that waited
    /// for it may continue. While references to it exist, an unobserved node stays in its place.
    pub fn forget(&mut self, uid: &str) -> Vec<Work> {
        let Some(mut node) = self.nodes.remove(uid) else { return Vec::new() };
        let mut work: Vec<Work> =
            node.dependents.iter().cloned().map(Work::AttemptToDelete).collect();
        let uid: Uid = uid.into();
        for owner in std::mem::take(&mut node.owners).into_vec() {
            self.unlink(&uid, &owner.uid);
            work.extend(self.waiting(&owner.uid));
        }
        if !node.dependents.is_empty() {
            node.observed = false;
            node.state = State::default();
            self.nodes.insert(uid, node);
        }
        self.nodes.release_spare();
        work
    }

    /// Objects of a kind that are missing in `seen`, the result of a complete list.
    pub fn missing(&self, api_version: &str, kind: &str, seen: &HashSet<Uid>) -> Vec<Uid> {
        let of_kind = self.nodes.iter().filter(|(uid, node)| {
            node.observed
                && &*node.identity.kind == kind
                && &*node.identity.api_version == api_version
                && !seen.contains(*uid)
        });
        of_kind.map(|(uid, _)| uid.clone()).collect()
    }

    /// The namespace in which the object was seen; `None` for an unseen or a cluster-scoped one.
    pub fn namespace_of(&self, uid: &str) -> Option<&str> {
        let node = self.nodes.get(uid).filter(|node| node.observed)?;
        Some(&*node.identity.namespace).filter(|namespace| !namespace.is_empty())
    }

    pub fn snapshot(&self, uid: &Uid) -> Option<Snapshot> {
        let node = self.nodes.get(uid)?;
        let dependents = node.dependents.iter().filter_map(|dependent| {
            let dependent_node = self.nodes.get(dependent)?;
            let blocks = |owner: &Owner| owner.uid == *uid && owner.blocks;
            Some(Dependent {
                uid: dependent.clone(),
                identity: dependent_node.identity.clone(),
                blocks: dependent_node.owners.iter().any(blocks),
                foreground: dependent_node.state.foreground,
            })
        });
        Some(Snapshot {
            identity: node.identity.clone(),
            state: node.state,
            dependents: dependents.collect(),
        })
    }

    #[cfg(test)]
    fn len(&self) -> usize {
        self.nodes.len()
    }
}

fn referred(reference: &OwnerReference, namespace: &str) -> Identity {
    Identity {
        api_version: reference.api_version.as_str().into(),
        kind: reference.kind.as_str().into(),
        // An owner is in its dependents' namespace or cluster-scoped.
        namespace: namespace.into(),
        name: reference.name.as_str().into(),
    }
}

/// True if a reference names the object at `identity`. The version is ignored, and a reference does
/// not tell a cluster-scoped owner from one in the namespace.
fn same_object(identity: &Identity, referred: &Identity) -> bool {
    let group = |identity: &Identity| {
        identity.api_version.split_once('/').map(|(group, _)| group.to_owned()).unwrap_or_default()
    };
    identity.kind == referred.kind
        && identity.name == referred.name
        && group(identity) == group(referred)
        && (identity.namespace.is_empty() || identity.namespace == referred.namespace)
}

#[cfg(test)]
mod tests {
    use super::*;
    use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

    struct TestGraph(Graph);

    impl TestGraph {
        fn observe(&mut self, item: &Item) -> Vec<String> {
            names(self.0.observe(&"apps/v1".into(), &"Thing".into(), item))
        }

        fn delete(&mut self, uid: &str) -> Vec<String> {
            names(self.0.forget(uid))
        }
    }

    fn names(work: Vec<Work>) -> Vec<String> {
        let mut names: Vec<String> = work.iter().map(ToString::to_string).collect();
        names.sort();
        names
    }

    fn item(uid: &str, owners: &[(&str, bool)]) -> Item {
        let owners = owners.iter().map(|(owner, blocks)| OwnerReference {
            api_version: "apps/v1".into(),
            kind: "Thing".into(),
            name: (*owner).into(),
            uid: (*owner).into(),
            block_owner_deletion: Some(*blocks),
            ..OwnerReference::default()
        });
        Item {
            metadata: ObjectMeta {
                uid: Some(uid.into()),
                name: Some(uid.into()),
                namespace: Some("default".into()),
                owner_references: Some(owners.collect()),
                ..ObjectMeta::default()
            },
        }
    }

    fn deleting(mut item: Item, finalizer: &str) -> Item {
        item.metadata.deletion_timestamp = Some(crate::clock::stamp(crate::fixtures::at(1)));
        item.metadata.finalizers = Some(vec![finalizer.into()]);
        item
    }

    #[test]
    fn deleting_an_owner_checks_its_dependents() {
        let mut graph = TestGraph(Graph::default());
        assert_eq!(graph.observe(&item("a", &[])), [""; 0]);
        assert_eq!(graph.observe(&item("b", &[("a", true)])), [""; 0]);
        assert_eq!(graph.observe(&item("c", &[("b", true)])), [""; 0]);
        assert_eq!(graph.delete("a"), ["attempt to delete b"]);
        assert_eq!(graph.delete("b"), ["attempt to delete c"]);
        assert_eq!(graph.delete("c"), [""; 0]);
        assert_eq!(graph.0.len(), 0, "stand-ins go with their last dependent");
    }

    #[test]
    fn an_unobserved_owner_is_checked() {
        let mut graph = TestGraph(Graph::default());
        assert_eq!(graph.observe(&item("b", &[("a", false)])), ["attempt to delete a"]);
        assert_eq!(graph.observe(&item("c", &[("a", false)])), ["attempt to delete a"]);
        // It exists after all.
        assert_eq!(graph.observe(&item("a", &[])), [""; 0]);
        assert_eq!(graph.delete("a"), ["attempt to delete b", "attempt to delete c"]);
        assert_eq!(graph.observe(&item("late", &[("a", false)])), ["attempt to delete a"]);
    }

    #[test]
    fn a_reference_with_the_wrong_namespace_is_checked() {
        let mut graph = TestGraph(Graph::default());
        graph.observe(&item("a", &[]));
        let mut stray = item("b", &[("a", false)]);
        stray.metadata.namespace = Some("elsewhere".into());
        assert_eq!(graph.observe(&stray), ["attempt to delete b"]);
    }

    #[test]
    fn foreground_deletion_checks_dependents_and_the_owner_after_them() {
        let mut graph = TestGraph(Graph::default());
        graph.observe(&item("a", &[]));
        graph.observe(&item("b", &[("a", true)]));
        let going = deleting(item("a", &[]), FOREGROUND);
        assert_eq!(graph.observe(&going), ["attempt to delete a", "attempt to delete b"]);
        assert_eq!(graph.observe(&going), [""; 0], "seen before");
        assert_eq!(
            graph.observe(&item("c", &[("a", true)])),
            ["attempt to delete c"],
            "a late dependent"
        );
        assert_eq!(
            graph.observe(&item("c", &[("a", false)])),
            ["attempt to delete a"],
            "it no longer blocks"
        );
        assert_eq!(graph.delete("b"), ["attempt to delete a"]);
    }

    #[test]
    fn orphaning_happens_once() {
        let mut graph = TestGraph(Graph::default());
        graph.observe(&item("a", &[]));
        graph.observe(&item("b", &[("a", true)]));
        let going = deleting(item("a", &[]), ORPHAN);
        assert_eq!(graph.observe(&going), ["orphan dependents of a"]);
        assert_eq!(graph.observe(&going), [""; 0]);
        graph.observe(&item("b", &[]));
        assert_eq!(graph.delete("a"), [""; 0], "b is an orphan");
    }

    #[test]
    fn objects_absent_from_a_list_are_missing() {
        let mut graph = TestGraph(Graph::default());
        graph.observe(&item("a", &[]));
        graph.observe(&item("b", &[("a", true)]));
        let seen = HashSet::from(["a".into()]);
        assert_eq!(graph.0.missing("apps/v1", "Thing", &seen), ["b".into()]);
        assert!(graph.0.missing("apps/v1", "Other", &seen).is_empty());
    }
}
