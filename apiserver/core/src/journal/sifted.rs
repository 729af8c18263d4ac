//! The few records that a search has found in each pack.
//!
//! A list finds an object's changes, and then searches the same packs again for the states after them. A view can keep
//! only some packs whole, so the second search would expand each of them again.

use std::collections::HashMap;
use std::sync::Arc;

use prost::Message;

use super::record::Record;
use super::term::Term;

/// A search with more terms, or with more matches in a pack, is not about a few objects.
const MAX_TERMS: usize = 4;
const MAX_MATCHES: usize = 32;
/// No further pack is sifted once the matches have this size.
const MAX_BYTES: usize = 1 << 20;

#[derive(Default)]
pub(super) struct Sifted {
    /// By a pack's last revision.
    packs: HashMap<i64, Matches>,
    bytes: usize,
}

/// All records of a pack that have one of the terms.
struct Matches {
    terms: Vec<Term>,
    records: Arc<Vec<Record>>,
}

impl Sifted {
    /// Records among which are all that have one of the `wanted` terms in this pack.
    pub fn get(&self, pack: i64, wanted: &[Term]) -> Option<Arc<Vec<Record>>> {
        let Matches { terms, records } = self.packs.get(&pack)?;
        wanted.iter().all(|term| terms.contains(term)).then(|| records.clone())
    }

    /// Keeps and returns the matches among a pack's `records`, if they are few and the pack has none yet.
    pub fn add(
        &mut self,
        pack: i64,
        terms: &[Term],
        records: &[Record],
    ) -> Option<Arc<Vec<Record>>> {
        if terms.len() > MAX_TERMS || self.bytes >= MAX_BYTES || self.packs.contains_key(&pack) {
            return None;
        }
        let has_term = |record: &&Record| record.terms().any(|term| terms.contains(&term));
        let found: Vec<&Record> = records.iter().filter(has_term).take(MAX_MATCHES + 1).collect();
        if found.len() > MAX_MATCHES {
            return None;
        }
        let sizes = found.iter().map(|record| size_of::<Record>() + record.encoded_len());
        self.bytes += size_of::<Matches>() + sizes.sum::<usize>();
        let records = Arc::new(found.into_iter().map(Record::unshared).collect());
        self.packs.insert(pack, Matches { terms: terms.to_vec(), records: Arc::clone(&records) });
        Some(records)
    }
}
