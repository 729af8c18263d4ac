//! The writes that turn the present state into a saved one. Pure.

use std::collections::HashMap;

use base::order::Order;
use bytes::Bytes;
use serde::Deserialize;

use super::file::Entries;
use super::snapshot::{LEASES, is_held};

pub(super) const DEFINITIONS: &[u8] = b"/registry/apiextensions.k8s.io/customresourcedefinitions/";
const NAMESPACES: &[u8] = b"/registry/namespaces/";
/// Owners can form a circle.
const MAX_DEPTH: usize = 16;

/// To be written in the order of the fields, each key in a revision of its own.
#[derive(Debug, Default, PartialEq)]
pub(super) struct Difference {
    /// Owners before their dependents, which a controller would make again; definitions and namespaces last.
    pub deletions: Vec<Bytes>,
    /// Definitions and namespaces.
    pub containers: Vec<(Bytes, Bytes)>,
    /// All other objects, owners first.
    pub contents: Vec<(Bytes, Bytes)>,
}

#[derive(Default, Deserialize)]
struct Object {
    metadata: Metadata,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Metadata {
    uid: String,
    deletion_timestamp: Option<String>,
    owner_references: Vec<Owner>,
}

#[derive(Deserialize)]
struct Owner {
    uid: String,
}

/// Empty for a value that is no object, or is encrypted.
fn metadata(value: &[u8]) -> Metadata {
    serde_json::from_slice::<Object>(value).unwrap_or_default().metadata
}

impl Difference {
    pub fn between(now: &Entries, saved: &Entries) -> Self {
        let stays = |key: &Bytes| {
            now.get(key).is_some_and(|value| is_held(key, value)) && has_namespace(key, saved)
        };
        let deleted = now.iter().filter(|&(key, value)| {
            saved.get(key).is_none_or(|old| old != value && !is_update(value, old)) && !stays(key)
        });
        let written =
            saved.iter().filter(|&(key, value)| now.get(key) != Some(value) && !stays(key));
        let mut deletions: Vec<Bytes> =
            owners_first(deleted.collect()).into_iter().map(|(key, _)| key).collect();
        deletions.order_by_key(|key| is_container(key));
        let (containers, contents) =
            owners_first(written.collect()).into_iter().partition(|(key, _)| is_container(key));
        Self { deletions, containers, contents }
    }

    pub fn is_empty(&self) -> bool {
        self.deletions.is_empty() && self.containers.is_empty() && self.contents.is_empty()
    }
}

fn is_container(key: &[u8]) -> bool {
    key.starts_with(DEFINITIONS) || key.starts_with(NAMESPACES)
}

fn has_namespace(lease: &[u8], saved: &Entries) -> bool {
    let namespace = lease[LEASES.len()..].split(|byte| *byte == b'/').next().unwrap_or_default();
    saved.contains_key([NAMESPACES, namespace].concat().as_slice())
}

/// False for a change that no client of Kubernetes has ever seen: of the UID, or back from a deletion.
fn is_update(now: &[u8], saved: &[u8]) -> bool {
    let (now, saved) = (metadata(now), metadata(saved));
    now.uid == saved.uid && (now.deletion_timestamp.is_none() || saved.deletion_timestamp.is_some())
}

fn owners_first(entries: Vec<(&Bytes, &Bytes)>) -> Vec<(Bytes, Bytes)> {
    let all: Vec<Metadata> = entries.iter().map(|(_, value)| metadata(value)).collect();
    let places: HashMap<&str, usize> = all.iter().map(|one| one.uid.as_str()).zip(0..).collect();
    let mut depths = vec![0_usize; all.len()];
    for _ in 0..MAX_DEPTH {
        let depth = |one: &Metadata| {
            let owners = one.owner_references.iter().filter_map(|it| places.get(it.uid.as_str()));
            owners.map(|place| depths[*place] + 1).max().unwrap_or(0)
        };
        depths = all.iter().map(depth).collect();
    }
    let mut sorted: Vec<_> = depths.into_iter().zip(entries).collect();
    sorted.order_by_key(|(depth, _)| *depth);
    sorted.into_iter().map(|(_, (key, value))| (key.clone(), value.clone())).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    const WIDGETS: &str = "apiextensions.k8s.io/customresourcedefinitions/widgets.a.io";

    fn object(uid: &str, owner: &str) -> Value {
        json!({"metadata": {"uid": uid, "ownerReferences": [{"uid": owner}]}})
    }

    fn writes(now: &[(&str, Value)], saved: &[(&str, Value)]) -> Vec<String> {
        let entries = |all: &[(&str, Value)]| -> Entries {
            let entry = |(key, value): &(&str, Value)| {
                (Bytes::from(format!("/registry/{key}")), Bytes::from(value.to_string()))
            };
            all.iter().map(entry).collect()
        };
        let Difference { deletions, containers, contents } =
            Difference::between(&entries(now), &entries(saved));
        let name =
            |sign: &str, key: Bytes| String::from_utf8_lossy(&key).replace("/registry/", sign);
        let puts = containers.into_iter().chain(contents).map(|(key, _)| name("+", key));
        deletions.into_iter().map(|key| name("-", key)).chain(puts).collect()
    }

    #[test]
    fn owners_go_first_and_containers_are_around_their_contents() {
        let all = [
            (WIDGETS, object("c", "")),
            ("a.io/widgets/n/w", object("w", "")),
            ("namespaces/n", object("n", "")),
            ("pods/n/p", object("p", "r")),
            ("replicasets/n/r", object("r", "w")),
        ];
        let contents = ["a.io/widgets/n/w", "replicasets/n/r", "pods/n/p"];
        let signed = |sign: &str, keys: Vec<&str>| -> Vec<String> {
            keys.iter().map(|key| format!("{sign}{key}")).collect()
        };
        let containers = [WIDGETS, "namespaces/n"];
        assert_eq!(writes(&all, &[]), signed("-", [&contents[..], &containers[..]].concat()));
        assert_eq!(writes(&[], &all), signed("+", [&containers[..], &contents[..]].concat()));
        assert!(writes(&all, &all).is_empty());
        let circle = [("pods/n/a", object("a", "b")), ("pods/n/b", object("b", "a"))];
        assert_eq!(writes(&circle, &[]).len(), 2);
    }

    #[test]
    fn an_object_is_made_anew_where_an_update_would_be_impossible() {
        let saved = [("pods/n/p", json!({"metadata": {"uid": "1"}}))];
        for (now, expected) in [
            (json!({"metadata": {"uid": "1"}, "spec": {}}), &["+pods/n/p"][..]),
            (json!({"metadata": {"uid": "2"}}), &["-pods/n/p", "+pods/n/p"]),
            (
                json!({"metadata": {"uid": "1", "deletionTimestamp": "t"}}),
                &["-pods/n/p", "+pods/n/p"],
            ),
        ] {
            assert_eq!(writes(&[("pods/n/p", now)], &saved), expected);
        }
    }

    #[test]
    fn a_held_lease_stays_as_long_as_its_namespace() {
        let lease =
            |holder: &str| json!({"metadata": {"uid": holder}, "spec": {"holderIdentity": holder}});
        let namespace = ("namespaces/n", object("n", ""));
        let now = [
            namespace.clone(),
            ("leases/n/new", lease("a")),
            ("leases/n/taken", lease("a")),
            ("leases/n/free", lease("")),
            ("leases/other/new", lease("a")),
        ];
        let saved = [namespace, ("leases/n/taken", lease(""))];
        assert_eq!(writes(&now, &saved), ["-leases/n/free", "-leases/other/new"]);
    }
}
