//! Strategic merge of lists: by merge key, of scalars, and ordered by the patch.

use std::collections::HashSet;

use serde_json::{Map, Value};

use super::PatchError;
use super::order::{Identity, Positions, arrange};
use super::strategic::merge_objects;
use super::walk::{
    DIRECTIVE, MemberTypes, Path, SET_ELEMENT_ORDER, unknown_directive, without_directives,
};
use crate::golang;
use crate::schema::MergeStrategy;

/// Merges the lists that have a `$setElementOrder` and removes both from the patch.
pub(super) fn merge_ordered_lists(
    types: MemberTypes<'_>,
    original: &mut Map<String, Value>,
    patch: &mut Map<String, Value>,
    path: &mut Path,
) -> Result<(), PatchError> {
    let directives: Vec<String> =
        patch.keys().filter(|name| name.starts_with(SET_ELEMENT_ORDER)).cloned().collect();
    for directive in directives {
        let Some(order) = patch.remove(&directive) else { continue };
        let name = &directive[SET_ELEMENT_ORDER.len()..];
        // A null in the patch deletes the list, whatever `$setElementOrder` says.
        if patch.get(name).is_some_and(Value::is_null) {
            continue;
        }
        let changes = patch.remove(name);
        path.within(name, |path| merge_ordered_list(types, original, name, changes, order, path))?;
    }
    Ok(())
}

fn merge_ordered_list(
    types: MemberTypes<'_>,
    original: &mut Map<String, Value>,
    name: &str,
    changes: Option<Value>,
    order: Value,
    path: &mut Path,
) -> Result<(), PatchError> {
    let list = |value: Option<Value>, path: &Path| match value {
        None | Some(Value::Null) => Ok(None),
        Some(Value::Array(items)) => Ok(Some(items)),
        Some(other) => Err(path.wrong_type("a list", &other)),
    };
    let order = list(Some(order), path)?.unwrap_or_default();
    let changes = list(changes, path)?;
    let live = list(original.get(name).cloned(), path)?;
    let (types, strategy) = types.member(name);
    let identity = Identity(strategy.and_then(|strategy| strategy.key));
    check_order(changes.as_deref().unwrap_or_default(), &order, identity, path)?;

    let (merged, live) = match (live, changes) {
        (None, None) => return Ok(()),
        (Some(live), None) => (live.clone(), live),
        (None, Some(changes)) => {
            (changes.into_iter().filter_map(without_directives).collect(), Vec::new())
        }
        (Some(live), Some(changes)) => {
            let merged = match strategy {
                Some(strategy) if strategy.merges() => {
                    merge_lists(types, strategy, live.clone(), changes, path)?
                }
                Some(_) | None => changes,
            };
            (merged, live)
        }
    };
    check_elements(&merged, identity, path)?;
    let arranged = arrange(merged, &order, &live, identity);
    original.insert(name.to_owned(), Value::Array(arranged));
    Ok(())
}

/// The patch's elements, except deletions, must be in the order of `$setElementOrder`.
fn check_order(
    changes: &[Value],
    order: &[Value],
    identity: Identity<'_>,
    path: &Path,
) -> Result<(), PatchError> {
    if order.is_empty() {
        return Ok(());
    }
    check_elements(changes, identity, path)?;
    check_elements(order, identity, path)?;
    let mut rest = order.iter();
    for change in changes.iter().filter(|change| change.get(DIRECTIVE).is_none()) {
        let id = identity.of(change);
        if !rest.any(|element| identity.of(element) == id) {
            let (changes, order) = (golang::format(&changes.into()), golang::format(&order.into()));
            return Err(PatchError::ElementOrder { path: path.here(), changes, order });
        }
    }
    Ok(())
}

/// With a merge key, every element must be an object that has the key (except `$patch: replace`).
fn check_elements(
    elements: &[Value],
    identity: Identity<'_>,
    path: &Path,
) -> Result<(), PatchError> {
    let Some(key) = identity.0 else { return Ok(()) };
    for element in elements {
        match element {
            Value::Object(members) if members.contains_key(key) => {}
            Value::Object(members) if members.get(DIRECTIVE).is_some_and(|d| d == "replace") => {}
            Value::Object(_) => {
                let (path, map) = (path.here(), golang::format(element));
                return Err(PatchError::NoMergeKey { path, key: key.to_owned(), map });
            }
            other => return Err(path.wrong_type("an object", other)),
        }
    }
    Ok(())
}

pub(super) fn merge_lists(
    types: MemberTypes<'_>,
    strategy: MergeStrategy,
    original: Vec<Value>,
    patch: Vec<Value>,
    path: &mut Path,
) -> Result<Vec<Value>, PatchError> {
    let elements = || original.iter().chain(&patch);
    if elements().any(Value::is_array) {
        return Err(PatchError::ListOfLists { path: path.here() });
    }
    if !elements().any(Value::is_object) {
        return Ok(merge_scalars(original, &patch));
    }
    let Some(key) = strategy.key else {
        return Err(PatchError::NoMergeKeyDeclared { path: path.here() });
    };
    let identity = Identity(Some(key));
    check_elements(&original, identity, path)?;
    check_elements(&patch, identity, path)?;
    let (original, patch) = apply_element_directives(original, patch, identity, path)?;
    let merged = merge_elements(types, original.clone(), patch.clone(), identity, path)?;
    Ok(arrange(merged, &patch, &original, identity))
}

fn merge_scalars(original: Vec<Value>, patch: &[Value]) -> Vec<Value> {
    let identity = Identity(None);
    let mut seen = Positions::of(&[], identity);
    let mut merged = Vec::new();
    for element in original.iter().chain(patch) {
        let id = element.to_string();
        if seen.get(&id).is_none() {
            seen.insert(id, merged.len());
            merged.push(element.clone());
        }
    }
    arrange(merged, patch, &original, identity)
}

/// Applies the `$patch` directives of elements. Returns what remains of the original and of the
/// patch.
fn apply_element_directives(
    mut original: Vec<Value>,
    patch: Vec<Value>,
    identity: Identity<'_>,
    path: &Path,
) -> Result<(Vec<Value>, Vec<Value>), PatchError> {
    let mut replace = false;
    let mut deleted = HashSet::new();
    let mut changes = Vec::with_capacity(patch.len());
    for element in patch {
        match element.get(DIRECTIVE) {
            None => changes.push(element),
            Some(directive) if directive == "delete" => deleted.extend(identity.of(&element)),
            Some(directive) if directive == "replace" => replace = true,
            Some(directive) if directive == "merge" => {
                return Err(PatchError::MergeInList { path: path.here() });
            }
            Some(_) => return Err(unknown_directive(&element, path)),
        }
    }
    if replace {
        return Ok((changes, Vec::new()));
    }
    if !deleted.is_empty() {
        original.retain(|element| identity.of(element).is_none_or(|id| !deleted.contains(&id)));
    }
    Ok((original, changes))
}

fn merge_elements(
    types: MemberTypes<'_>,
    mut merged: Vec<Value>,
    patch: Vec<Value>,
    identity: Identity<'_>,
    path: &mut Path,
) -> Result<Vec<Value>, PatchError> {
    let mut positions = Positions::of(&merged, identity);
    for change in patch {
        let Some(id) = identity.of(&change) else { continue };
        match positions.get(&id) {
            Some(position) => {
                let present = std::mem::take(&mut merged[position]);
                let (Value::Object(present), Value::Object(change)) = (present, change) else {
                    continue; // Checked before: every element is an object.
                };
                let result = merge_objects(types, present, change, path)?;
                merged[position] = Value::Object(result);
            }
            None => {
                positions.insert(id, merged.len());
                merged.extend(without_directives(change));
            }
        }
    }
    Ok(merged)
}

pub(super) fn delete_from_list(
    list: Option<&mut Value>,
    deleted: Value,
    path: &Path,
) -> Result<(), PatchError> {
    let Value::Array(deleted) = deleted else { return Err(path.wrong_type("a list", &deleted)) };
    if let Some(Value::Array(items)) = list {
        let deleted = Positions::of(&deleted, Identity(None));
        items.retain(|item| deleted.get(&item.to_string()).is_none());
    }
    Ok(())
}
