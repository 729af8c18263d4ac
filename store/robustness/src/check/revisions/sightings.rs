//! Key-values that answers show, as constraints on the revisions around them.
//!
//! A wrong candidate would otherwise fail only at the revision of the answer, after the search has tried every
//! combination of the choices in between.

use std::collections::{BTreeMap, HashMap};

use super::observations::looked_at;
use crate::check::evidence::for_each_kv;
use crate::check::facts::Facts;
use crate::check::model::Change;
use crate::history::*;

/// By key and `mod_revision`: a key-value, and the last revision at which it certainly stood.
#[derive(Default)]
pub(super) struct Sightings<'a>(HashMap<&'a str, BTreeMap<i64, (&'a KeyValue, i64)>>);

impl<'a> Sightings<'a> {
    pub(super) fn of(facts: &'a Facts<'a>) -> Self {
        let mut sightings = Self::default();
        for operation in &facts.operations {
            let Some(response) = operation.done() else { continue };
            let request = operation.request;
            let stood_at = match request {
                // Its ranges may show different revisions.
                Request::Txn(_) if request.ranges().any(|range| range.revision > 0) => 0,
                _ => looked_at(request, response).unwrap_or(response.revision - 1),
            };
            for_each_kv(&response.body, &mut |kv| sightings.note(kv, stood_at));
        }
        let answers = facts.watches.iter().flat_map(|watch| &watch.answers);
        for event in answers.flat_map(|&(_, answer)| answer.events()) {
            if !event.delete {
                sightings.note(&event.kv, event.kv.mod_revision);
            }
            if let Some(kv) = &event.prev_kv {
                sightings.note(kv, event.kv.mod_revision - 1);
            }
        }
        sightings
    }

    fn note(&mut self, kv: &'a KeyValue, stood_at: i64) {
        let of_key = self.0.entry(&kv.key).or_default();
        let (_, until) = of_key.entry(kv.mod_revision).or_insert((kv, stood_at));
        *until = stood_at.max(*until);
    }

    /// True if `change` at `revision` agrees with the sightings of its key before and after it.
    pub(super) fn allow(&self, revision: i64, change: &Change) -> bool {
        let Some(of_key) = self.0.get(change.kv.key.as_str()) else { return true };
        let earlier = of_key.range(..revision).next_back();
        let later = of_key.range(revision + 1..).next();
        earlier.is_none_or(|(_, (_, until))| *until < revision)
            && later.is_none_or(|(_, (kv, _))| {
                kv.create_revision > revision
                    || (!change.delete
                        && change.kv.create_revision == kv.create_revision
                        && change.kv.version < kv.version)
            })
    }
}
