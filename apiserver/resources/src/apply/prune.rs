//! Removal of what an applier no longer names, where a field can have another name in each version.
//!
//! Sets of fields cannot be converted, objects can: all that was applied last is removed in its own
//! version, and then restored in the version of each manager as far as that one owns it.

use std::collections::BTreeMap;

use serde_json::Value;

use super::entry::Entry;
use super::field_set::field_set;
use super::merge::remove;
use super::set::Set;
use super::shape::Shape;
use super::writer::Versions;

/// `merged` without the fields of `last` that neither `own` nor `others` have. It is in the version of
/// `own`, as the result is.
pub(super) fn across_versions(
    versions: &dyn Versions,
    merged: &Value,
    last: &Entry<'_>,
    own: &Entry<'_>,
    others: &[Entry<'_>],
) -> Result<Value, String> {
    let convert = |object: &Value, from: &str, to: &str| match from == to {
        true => object.clone(),
        false => versions.view(&versions.stored(object, from), to).into_owned(),
    };
    let (asked, before) = (&*own.api_version, &*last.api_version);
    let mut dropped = last.fields.clone();
    if asked == before {
        dropped.subtract(&own.fields);
    }
    let shape = versions.shape(before)?.filter(|_| !dropped.is_empty());
    let Some(shape) = shape else { return Ok(merged.clone()) };
    let applied = with_parents(shape, last.fields.clone());
    let whole = convert(merged, asked, before);

    let mut owners = BTreeMap::<&str, Set<'_>>::new();
    for entry in others.iter().chain([own]) {
        owners.entry(&entry.api_version).or_default().unite(entry.fields.clone());
    }
    let (mut pruned, mut version) = (without(shape, &whole, &applied), before);
    for (next, owned) in owners {
        let Some(shape) = versions.shape(next)? else { continue };
        let whole = convert(merged, asked, next);
        let mut gone = missing(shape, &whole, &convert(&pruned, version, next));
        gone.subtract(&with_parents(shape, owned));
        (pruned, version) = (without(shape, &whole, &gone), next);
    }
    let gone = applied.intersection(&missing(shape, &whole, &convert(&pruned, version, before)));
    if gone.is_empty() {
        return Ok(merged.clone());
    }
    Ok(convert(&without(shape, &whole, &gone), before, asked))
}

/// The fields of `whole` that `part` lacks.
fn missing<'a>(shape: Shape<'a>, whole: &'a Value, part: &Value) -> Set<'a> {
    let mut fields = with_parents(shape, field_set(shape, whole));
    fields.subtract(&with_parents(shape, field_set(shape, part)));
    fields
}

fn with_parents<'a>(shape: Shape<'_>, mut fields: Set<'a>) -> Set<'a> {
    fields.add_parents(shape);
    fields
}

fn without(shape: Shape<'_>, object: &Value, fields: &Set<'_>) -> Value {
    let mut object = object.clone();
    remove(shape, &mut object, fields);
    object
}
