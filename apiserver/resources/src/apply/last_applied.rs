//! Change from client-side to server-side apply.
//!
//! `kubectl apply` notes what it applied in an annotation. When the same tool begins to apply on the
//! server, what the annotation has is its own, though a client-side manager is on record; and the
//! annotation is kept up to date, for those who go back.

use serde_json::Value;

use super::check::check;
use super::compare::compare;
use super::entry::Entry;
use super::field_set::field_set;
use super::shape::Shape;
use objects::fields::{entry, map, text};
use objects::validation::metadata::ANNOTATIONS_MAX_BYTES;

const ANNOTATION: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The manager for whom the annotation counts. Others take another name to do without.
pub(super) const MANAGER: &str = "kubectl";

/// Removes the conflicts about fields that the object has as the annotation notes them.
pub(super) fn settle(shape: Shape<'_>, live: &Value, conflicts: &mut Vec<Entry<'_>>) {
    let Some(noted) = entry(live, "metadata.annotations", ANNOTATION) else { return };
    let Ok(noted) = serde_json::from_str::<Value>(noted) else { return };
    let is_readable = text(&noted, "apiVersion") == text(live, "apiVersion")
        && check(shape, &noted).is_ok()
        && check(shape, live).is_ok();
    if !is_readable {
        return;
    }
    let mut unchanged = field_set(shape, &noted);
    let difference = compare(shape, &noted, live);
    unchanged.subtract(&difference.written);
    unchanged.subtract(&difference.removed);
    conflicts.iter_mut().for_each(|conflict| conflict.fields.subtract(&unchanged));
    conflicts.retain(|conflict| !conflict.fields.is_empty());
}

/// Notes `config` in the annotation, if the object has one.
pub(super) fn refresh(object: &mut Value, config: &Value) {
    if entry(object, "metadata.annotations", ANNOTATION).is_none_or(str::is_empty) {
        return;
    }
    let mut config = config.clone();
    if let Some(annotations) = config.pointer_mut("/metadata/annotations") {
        annotations.as_object_mut().map(|annotations| annotations.remove(ANNOTATION));
    }
    let noted = format!("{config}\n");
    let others = map(object, "metadata.annotations").into_iter().flatten();
    let others = others.filter(|(name, _)| *name != ANNOTATION);
    let size = |(name, value): (&String, &Value)| name.len() + value.as_str().map_or(0, str::len);
    let fits = others.map(size).sum::<usize>() + ANNOTATION.len() + noted.len();
    let Some(annotations) = object.pointer_mut("/metadata/annotations") else { return };
    let Some(annotations) = annotations.as_object_mut() else { return };
    if fits <= ANNOTATIONS_MAX_BYTES {
        annotations.insert(ANNOTATION.to_owned(), noted.into());
    } else {
        annotations.remove(ANNOTATION);
    }
}
