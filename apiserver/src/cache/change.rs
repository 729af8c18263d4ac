//! A change of one object, with its encoded watch events.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use objects::object::Spliced;

use super::Entry;
use super::encoding::object_into;
use crate::negotiation::{MediaType, event};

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

/// Encoded events by `ChangeType`.
type Frames = [OnceLock<Bytes>; 3];

#[derive(Debug)]
pub struct Change {
    pub revision: i64,
    /// The key after the resource's prefix: `namespace/name` or `name`.
    pub key: Bytes,
    /// State after the change; `None` for a deletion.
    pub current: Option<Arc<Entry>>,
    /// State before the change; `None` for a creation.
    pub previous: Option<Arc<Entry>>,
    frames: Frames,
    protobuf_frames: Frames,
}

impl Change {
    pub fn new(
        revision: i64,
        key: Bytes,
        current: Option<Arc<Entry>>,
        previous: Option<Arc<Entry>>,
    ) -> Self {
        let (frames, protobuf_frames) = Default::default();
        Self { revision, key, current, previous, frames, protobuf_frames }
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

    /// The event of a plain watch in JSON or protobuf, encoded once and shared by all watchers.
    pub fn frame(&self, media_type: MediaType, seen_as: ChangeType) -> Bytes {
        let frames = match media_type {
            MediaType::Protobuf => &self.protobuf_frames,
            MediaType::Json | MediaType::Yaml => &self.frames,
        };
        frames[seen_as as usize]
            .get_or_init(|| match self.shown(seen_as) {
                Some(entry) => frame(media_type, seen_as, &entry.value, self.revision),
                None => Bytes::new(),
            })
            .clone()
    }

    /// Bytes that this change keeps in memory beyond the cache itself.
    pub(super) fn weight(&self) -> usize {
        let value = |entry: &Option<Arc<Entry>>| entry.as_ref().map_or(0, |e| e.value.len());
        self.key.len() + value(&self.previous) + value(&self.current)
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
    let mut out = Vec::with_capacity(spliced.len() + 40);
    out.extend_from_slice(b"{\"type\":\"");
    out.extend_from_slice(event_type.as_str().as_bytes());
    out.extend_from_slice(b"\",\"object\":");
    object_into(&mut out, &spliced);
    out.extend_from_slice(b"}\n");
    out.into()
}
