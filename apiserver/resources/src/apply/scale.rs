//! Ownership of the number of replicas, seen through `/scale`.
//!
//! A Scale is another kind with its own version, so the entries of the object behind it are turned
//! into some of a Scale, and back after the write.

use super::element::Element;
use super::entry::{Entry, MalformedEntries, read, write};
use super::set::{Node, Set};

const SCALE: &str = "autoscaling/v1";
const REPLICAS: [&str; 2] = ["spec", "replicas"];

/// Entries of the Scale: those of managers who own the object's replicas at `path`.
pub fn to_scale(managed: &str, path: &[&str]) -> Result<String, MalformedEntries> {
    let owners = read(managed)?.into_iter().filter(|entry| entry.fields.has(path));
    let scale = |entry| Entry { api_version: SCALE.into(), fields: field(&REPLICAS), ..entry };
    Ok(write(owners.map(scale).collect()))
}

/// Entries of the object after a write of its Scale: `managed` are the object's own, `scale` those
/// of the Scale. Who began to own the replicas does so in `api_version`.
pub fn from_scale(
    managed: &str,
    scale: &str,
    path: &[&str],
    api_version: &str,
) -> Result<String, MalformedEntries> {
    let mut entries = read(managed)?;
    let mut owners = read(scale)?;
    owners.retain(|owner| owner.fields.has(&REPLICAS));
    for entry in entries.iter_mut().filter(|entry| entry.fields.has(path)) {
        let same = owners.iter().position(|owner| {
            (&owner.manager, owner.operation, &owner.subresource)
                == (&entry.manager, entry.operation, &entry.subresource)
        });
        match same {
            Some(position) => drop(owners.swap_remove(position)),
            None => entry.fields.remove(path),
        }
    }
    // As upstream, these entries have no time.
    entries.extend(owners.into_iter().map(|owner| Entry {
        api_version: api_version.into(),
        time: None,
        fields: field(path),
        ..owner
    }));
    entries.retain(|entry| !entry.fields.is_empty());
    Ok(write(entries))
}

/// The set of the field at a path.
fn field<'a>(path: &[&'a str]) -> Set<'a> {
    path.iter().rev().fold(Set::default(), |below, name| {
        let owned = below.is_empty();
        Set::of(vec![Node::new(Element::field(name), owned, below)])
    })
}
