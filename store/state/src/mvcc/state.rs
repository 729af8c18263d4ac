//! One version of the whole key space, and lookups in it.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use imbl::{OrdMap, OrdSet};
use serde::{Deserialize, Serialize};

use crate::Error;
use crate::alarm::Alarms;
use crate::auth::Auth;
use crate::types::*;

/// Above this many changes in one revision, lookups by key go through a sorted index.
const LINEAR_SEARCH_LIMIT: usize = 16;

/// The bytes a live key costs beyond its key and value, for [`State::size`].
const KEY_OVERHEAD: u64 = 160;

/// The bytes a revision in history costs beyond the values it replaced, for [`State::size`].
const REVISION_OVERHEAD: u64 = 160;

/// A granted lease and the keys attached to it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Lease {
    /// Seconds granted.
    pub ttl: i64,
    /// Seconds left at the last checkpoint; 0: all of them.
    pub remaining_ttl: i64,
    pub keys: OrdSet<Bytes>,
}

/// One change, with the revision of the change of the same key before it.
#[derive(Clone, Debug)]
pub struct Change {
    pub event: Event,
    /// 0 if nothing is known before it: the key is new, or compaction forgot.
    pub previous_revision: i64,
}

/// The value of a key before `revision`, for a change that replaced `current`. They differ if the
/// key changed earlier in the same revision.
pub(super) fn value_before(
    revision: i64,
    current: Option<Arc<KeyValue>>,
    changes: &[Change],
) -> Option<Arc<KeyValue>> {
    let current = current?;
    if current.mod_revision < revision {
        return Some(current);
    }
    let first = changes.iter().find(|change| change.event.kv.key == current.key)?;
    first.event.prev_kv.clone()
}

/// All changes of one revision. If a transaction changes a key more than once, the first change has
/// the value before the revision.
///
/// There is one for every revision since the last compaction, nearly always with a single change,
/// so that case is kept small: values are shared with the live keys, and nothing else is allocated.
#[derive(Debug)]
pub struct Changes {
    pub events: Arc<[Event]>,
    /// Previous revision of the first change.
    previous: i64,
    rest: Option<Box<Rest>>,
}

/// Additional data of revisions with several changes.
#[derive(Debug)]
struct Rest {
    /// Previous revisions of all changes, the first included.
    previous: Box<[i64]>,
    /// Positions in `events` sorted by key; empty when a linear search is as good.
    by_key: Box<[u32]>,
}

impl Rest {
    fn new(changes: &[Change]) -> Self {
        let previous = changes.iter().map(|change| change.previous_revision).collect();
        let mut by_key = Vec::new();
        if changes.len() > LINEAR_SEARCH_LIMIT {
            by_key.extend(0..changes.len() as u32);
            let key = |at: &u32| &changes[*at as usize].event.kv.key;
            // Stable: the first of a key's changes stays first.
            by_key.sort_by(|a, b| key(a).cmp(key(b)));
        }
        Self { previous, by_key: by_key.into() }
    }
}

impl Changes {
    pub fn new(changes: Vec<Change>) -> Self {
        let previous = changes.first().map_or(0, |change| change.previous_revision);
        let rest = (changes.len() > 1).then(|| Box::new(Rest::new(&changes)));
        let events = changes.into_iter().map(|change| change.event).collect();
        Self { events, previous, rest }
    }

    /// The first change of `key` in this revision, and the revision of the change before it.
    pub fn of(&self, key: &[u8]) -> Option<(&Event, i64)> {
        let Some(rest) = &self.rest else {
            let event = self.events.first().filter(|event| event.kv.key == key)?;
            return Some((event, self.previous));
        };
        let position = if rest.by_key.is_empty() {
            self.events.iter().position(|event| event.kv.key == key)?
        } else {
            let key_at = |at: &u32| self.events[*at as usize].kv.key.as_ref();
            let found = rest.by_key.partition_point(|at| key_at(at) < key);
            let at = rest.by_key.get(found).filter(|at| key_at(at) == key)?;
            *at as usize
        };
        Some((&self.events[position], rest.previous[position]))
    }

    /// Bytes of the replaced keys and values, which only history holds.
    pub(super) fn superseded_bytes(&self) -> u64 {
        let replaced = self.events.iter().filter_map(|event| event.prev_kv.as_ref());
        replaced.map(|kv| (kv.key.len() + kv.value.len()) as u64).sum()
    }

    /// Bytes of the new keys and values, with their overhead.
    pub(super) fn added_bytes(&self) -> u64 {
        let bytes = self.events.iter().map(|event| event.kv.key.len() + event.kv.value.len());
        bytes.sum::<usize>() as u64 + REVISION_OVERHEAD
    }

    /// The same changes without the values they replaced, as a watch from the compact revision
    /// shows them.
    pub fn without_previous(&self) -> Self {
        let strip = |event: &Event| Change {
            event: Event { prev_kv: None, ..event.clone() },
            previous_revision: 0,
        };
        Self::new(self.events.iter().map(strip).collect())
    }
}

/// One version of the key space. Cloning is cheap and shares everything.
#[derive(Clone, Debug)]
pub struct State {
    /// Revision of the last change; 1 in an empty store.
    pub revision: i64,
    /// Reads below this revision are refused; -1 before the first compaction.
    pub compacted: i64,
    pub(super) live: OrdMap<Bytes, Arc<KeyValue>>,
    pub(super) dead: OrdMap<Bytes, i64>,
    pub(super) history: OrdMap<i64, Arc<Changes>>,
    pub(super) leases: OrdMap<i64, Arc<Lease>>,
    /// Bytes of live keys and values.
    pub(super) live_bytes: u64,
    /// Bytes of keys and values that only history holds.
    pub(super) superseded_bytes: u64,
    /// Bytes of all changes that have entered history. Not replicated: it counts from a start.
    pub(super) added_bytes: u64,
    /// Replicated data other than keys. Its changes consume no revision.
    pub side: Arc<Side>,
}

/// Replicated data other than keys: alarms, users and roles, downgrades.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Side {
    pub alarms: Alarms,
    pub auth: Auth,
    /// Target version of a downgrade in progress.
    #[serde(default)]
    pub downgrade: Option<Box<str>>,
}

impl Default for State {
    fn default() -> Self {
        Self {
            revision: 1,
            compacted: -1,
            live: OrdMap::new(),
            dead: OrdMap::new(),
            history: OrdMap::new(),
            leases: OrdMap::new(),
            live_bytes: 0,
            superseded_bytes: 0,
            added_bytes: 0,
            side: Arc::default(),
        }
    }
}

/// The change from which to search backwards for a key at `revision`, given its later value `kv`:
/// its latest change or, if the whole generation is later, its creation.
fn back_to(kv: &KeyValue, revision: i64) -> i64 {
    if kv.create_revision > revision { kv.create_revision } else { kv.mod_revision }
}

/// Bounds of an ordered map's range.
type Bounds<'a> = (Bound<&'a [u8]>, Bound<&'a [u8]>);

/// `range` as bounds for the ordered maps, `None` when it is empty.
pub(super) fn bounds(range: &KeyRange) -> Option<Bounds<'_>> {
    let key: &[u8] = &range.key;
    if range.end.is_empty() {
        return Some((Bound::Included(key), Bound::Included(key)));
    }
    if range.end.as_ref() == b"\0" {
        return Some((Bound::Included(key), Bound::Unbounded));
    }
    (key < range.end.as_ref()).then_some((Bound::Included(key), Bound::Excluded(&range.end)))
}

impl State {
    /// Refuses compacted and future revisions. 0 or less means the latest.
    pub fn check_revision(&self, revision: i64) -> Result<(), Error> {
        if revision > self.revision {
            return Err(Error::FutureRevision { current_revision: self.revision });
        }
        if revision > 0 && revision < self.compacted {
            return Err(Error::Compacted { compact_revision: self.compacted });
        }
        Ok(())
    }

    /// The latest value of `key`.
    pub fn get(&self, key: &[u8]) -> Option<&Arc<KeyValue>> {
        self.live.get(key)
    }

    /// Live keys of `range` in key order.
    pub fn live(&self, range: &KeyRange) -> impl Iterator<Item = &Arc<KeyValue>> {
        // A look-up is quicker than an iterator over one key.
        let (one, several) = match range.is_single() {
            true => (self.get(&range.key), None),
            false => (None, bounds(range)),
        };
        let several = several.into_iter().flat_map(|bounds| self.live.range::<_, [u8]>(bounds));
        one.into_iter().chain(several.map(|(_, kv)| kv))
    }

    /// The keys of `range` as they were at `revision`, in key order. The caller has checked the
    /// revision.
    pub fn at(&self, range: &KeyRange, revision: i64) -> impl Iterator<Item = &KeyValue> {
        let mut live = self.live(range).peekable();
        let mut dead = bounds(range)
            .into_iter()
            .flat_map(|bounds| self.dead.range::<_, [u8]>(bounds))
            .peekable();
        std::iter::from_fn(move || {
            loop {
                let take_live = match (live.peek(), dead.peek()) {
                    (None, None) => return None,
                    (Some(_), None) => true,
                    (None, Some(_)) => false,
                    (Some(kv), Some((key, _))) => kv.key < *key,
                };
                let found = if take_live {
                    let kv = live.next()?;
                    if kv.mod_revision <= revision {
                        return Some(&**kv);
                    }
                    self.walk_back(&kv.key, back_to(kv, revision), revision)
                } else {
                    let (key, tombstone) = dead.next()?;
                    (*tombstone > revision)
                        .then(|| self.walk_back(key, *tombstone, revision))
                        .flatten()
                };
                if found.is_some() {
                    return found;
                }
            }
        })
    }

    /// The value of `key` at `revision`, given that its change at `changed` is newer.
    fn walk_back(&self, key: &[u8], mut changed: i64, revision: i64) -> Option<&KeyValue> {
        loop {
            let (event, previous) = self.history.get(&changed)?.of(key)?;
            if previous <= revision {
                return event.prev_kv.as_deref();
            }
            changed = event.prev_kv.as_ref().map_or(previous, |kv| back_to(kv, revision));
        }
    }

    /// Revisions from `first` on with their changes, oldest first.
    pub fn changes_from(&self, first: i64) -> impl Iterator<Item = (i64, &Arc<Changes>)> {
        self.history.range(first..).map(|(revision, changes)| (*revision, changes))
    }

    pub fn lease(&self, id: i64) -> Option<&Arc<Lease>> {
        self.leases.get(&id)
    }

    pub fn leases(&self) -> impl Iterator<Item = (i64, &Arc<Lease>)> {
        self.leases.iter().map(|(id, lease)| (*id, lease))
    }

    /// Number of entries in a snapshot: live keys, and revisions since the last compaction.
    pub fn entry_count(&self) -> usize {
        self.live.len() + self.history.len()
    }

    /// Every value that the state holds, some more than once.
    pub fn values(&self) -> impl Iterator<Item = &Value> {
        let events = self.history.values().flat_map(|changes| changes.events.iter());
        let in_history = events.flat_map(|event| event.prev_kv.iter().chain([&event.kv]));
        self.live.values().chain(in_history).map(|kv| &kv.value)
    }

    /// A counter that grows with the volume of changes.
    pub fn added_bytes(&self) -> u64 {
        self.added_bytes
    }

    /// Number of live keys.
    pub fn key_count(&self) -> usize {
        self.live.len()
    }

    /// Approximate size in bytes: live keys, and history that is not freed yet.
    pub fn size(&self) -> u64 {
        let overheads =
            self.live.len() as u64 * KEY_OVERHEAD + self.history.len() as u64 * REVISION_OVERHEAD;
        self.live_bytes + self.superseded_bytes + overheads
    }
}
