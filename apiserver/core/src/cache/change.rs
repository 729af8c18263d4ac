//! A change of one object, with its encoded watch events.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use objects::object::Spliced;

use super::allowance::{Allowance, Charge};
use super::encoding::object_into;
use super::forms::VersionId;
use super::{DamagedObject, Entry};
use crate::negotiation::{Form, MediaType, event};

/// Type of a watch event. The same change may be an addition for one watcher (the object enters its
/// selector) and a modification for another.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChangeType {
    Added,
    Modified,
    Deleted,
}

impl ChangeType {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Added => "ADDED",
            Self::Modified => "MODIFIED",
            Self::Deleted => "DELETED",
        }
    }
}

/// The forms of an event that watchers share.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FrameKind {
    pub version: VersionId,
    pub form: Form,
    pub media_type: MediaType,
    pub seen_as: ChangeType,
    /// True for the resource's projection in the place of the object.
    pub is_projected: bool,
}

/// The memory of a change that a ring answers for.
#[derive(Debug, Default)]
struct Held {
    /// For the change itself; `None` outside of a ring.
    charge: Option<Charge>,
    frames: Vec<(FrameKind, Bytes, Charge)>,
}

impl Held {
    fn frame(&self, kind: FrameKind) -> Option<Bytes> {
        self.frames.iter().find(|(known, ..)| *known == kind).map(|(_, frame, _)| frame.clone())
    }
}

#[derive(Debug)]
pub struct Change {
    pub revision: i64,
    /// The key after the resource's prefix: `namespace/name` or `name`.
    pub key: Bytes,
    /// State after the change; `None` for a deletion.
    pub current: Option<Arc<Entry>>,
    /// State before the change; `None` for a creation.
    pub previous: Option<Arc<Entry>>,
    held: Mutex<Held>,
}

impl Change {
    pub fn new(
        revision: i64,
        key: Bytes,
        current: Option<Arc<Entry>>,
        previous: Option<Arc<Entry>>,
    ) -> Self {
        Self { revision, key, current, previous, held: Mutex::default() }
    }

    /// The event type for a watcher whose selector is `matches`. Entering the selector is an
    /// addition, leaving it a deletion.
    pub fn seen_by(&self, matches: impl Fn(&Entry) -> bool) -> Option<ChangeType> {
        let before = self.previous.as_deref().is_some_and(&matches);
        let after = self.current.as_deref().is_some_and(&matches);
        match (before, after) {
            (false, true) => Some(ChangeType::Added),
            (true, true) => Some(ChangeType::Modified),
            (true, false) => Some(ChangeType::Deleted),
            (false, false) => None,
        }
    }

    /// The object in an event of this type. A deletion has the last state and, as upstream, the
    /// version of the deletion.
    pub fn shown(&self, seen_as: ChangeType) -> Option<&Arc<Entry>> {
        match seen_as {
            ChangeType::Added | ChangeType::Modified => self.current.as_ref(),
            ChangeType::Deleted => self.previous.as_ref(),
        }
    }

    fn held(&self) -> MutexGuard<'_, Held> {
        self.held.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// An event, encoded once and shared by all watchers while the change is in a ring that has room.
    /// `encode` may wait for a repair, so it runs without the lock, and watchers on two threads may both call it.
    pub fn frame(
        &self,
        kind: FrameKind,
        encode: impl FnOnce() -> Result<Bytes, DamagedObject>,
    ) -> Result<Bytes, DamagedObject> {
        if let Some(frame) = self.held().frame(kind) {
            return Ok(frame);
        }
        let frame = encode()?;
        let mut held = self.held();
        if let Some(first) = held.frame(kind) {
            return Ok(first);
        }
        if let Some(charge) = held.charge.as_ref().and_then(|own| own.another(frame.len())) {
            held.frames.reserve_exact(1);
            held.frames.push((kind, frame.clone(), charge));
        }
        Ok(frame)
    }

    /// Counts what this change keeps in memory beyond the cache itself, as it enters a ring.
    pub(super) fn charge(&self, allowance: &Arc<Allowance>) {
        if let Some(previous) = &self.previous {
            previous.derived.drop_outdated();
        }
        let previous = self.previous.as_ref().map_or(0, |entry| entry.index_bytes() + entry.size());
        self.held().charge = Some(allowance.charge(size_of::<Self>() + previous));
    }

    /// Ends its charges as it leaves the ring, even if a watcher still holds it.
    pub(super) fn release(&self) {
        *self.held() = Held::default();
    }

    pub(super) fn drop_frames(&self) {
        self.held().frames = Vec::new();
    }

    /// Bytes of the key and of both states.
    pub(super) fn weight(&self) -> usize {
        let size = |entry: &Option<Arc<Entry>>| entry.as_ref().map_or(0, |entry| entry.size());
        self.key.len() + size(&self.previous) + size(&self.current)
    }
}

/// `{"type":"…","object":{…}}` and a newline, or the same in protobuf.
pub fn frame(media_type: MediaType, event_type: ChangeType, value: &Bytes, revision: i64) -> Bytes {
    let spliced = Spliced::new(value, revision);
    if media_type == MediaType::Protobuf {
        let mut object = Vec::new();
        object_into(&mut object, &spliced);
        return event(media_type, event_type.as_str(), &object);
    }
    let mut out = Vec::new();
    json_frame_into(&mut out, event_type, &spliced);
    out.into()
}

pub fn json_frame_into(out: &mut Vec<u8>, event_type: ChangeType, object: &Spliced) {
    out.reserve(object.len() + 40);
    out.extend_from_slice(b"{\"type\":\"");
    out.extend_from_slice(event_type.as_str().as_bytes());
    out.extend_from_slice(b"\",\"object\":");
    object_into(out, object);
    out.extend_from_slice(b"}\n");
}
