//! The forms of one entry.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};

use bytes::Bytes;
use resources::resource::Resource;
use serde_json::Value;
use smallvec::SmallVec;

use super::FormStore;
use super::segment::{Record, Retention, Span};
use crate::cache::Entry;

/// One of the API versions that share a cache. It stays the same when the served resources are rebuilt.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct VersionId(u64);

impl VersionId {
    /// The version that an entry has itself.
    pub const CACHED: Self = Self(0);

    pub fn from_row(row: &Resource) -> Self {
        let mut hasher = DefaultHasher::new();
        (&*row.group, &*row.version, &*row.kind).hash(&mut hasher);
        Self(hasher.finish())
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Shape {
    /// The object as it would be stored.
    Json,
    /// Its beginning, up to the end of the metadata.
    Head,
    /// The members of its metadata, where a conversion changes them.
    JsonMetadata,
    /// Its message, with the resourceVersion.
    Protobuf,
    /// The message of its PartialObjectMetadata.
    ProtobufMetadata,
    /// Its row in kubectl's table.
    TableRow,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct FormKey {
    pub version: VersionId,
    pub shape: Shape,
}

enum Kept {
    Record(Record),
    /// The form found no room. A list in protobuf still needs its length in advance.
    Length(usize),
    /// The result of a conversion webhook, which has labels and fields of its own.
    Entry(Arc<Entry>),
}

type Forms = SmallVec<(FormKey, Kept), 1>;

#[derive(Default)]
struct Made {
    forms: Mutex<Forms>,
    tree: OnceLock<Option<Arc<Value>>>,
}

impl Made {
    fn forms(&self) -> MutexGuard<'_, Forms> {
        self.forms.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// The forms derived from an entry. Two readers that miss a form at the same moment both make it.
#[derive(Default)]
pub struct Derived {
    /// `None` for an entry that no cache holds.
    pub(in crate::cache) store: Option<Arc<FormStore>>,
    /// Allocated on first use, because most entries are only ever copied.
    made: OnceLock<Box<Made>>,
}

impl Derived {
    /// The place of the parsed object.
    pub(in crate::cache) fn tree(&self) -> &OnceLock<Option<Arc<Value>>> {
        &self.made.get_or_init(Box::default).tree
    }

    fn find<T>(&self, key: FormKey, take: impl FnOnce(&Kept) -> Option<T>) -> Option<T> {
        let forms = self.made.get()?.forms();
        forms.iter().find(|(known, _)| *known == key).and_then(|(_, kept)| take(kept))
    }

    fn set(&self, key: FormKey, form: Kept) {
        let mut kept = self.made.get_or_init(Box::default).forms();
        kept.retain(|(known, _)| *known != key);
        kept.reserve_exact(1);
        kept.push((key, form));
    }

    fn span(&self, key: FormKey) -> Option<Span> {
        self.find(key, |kept| match kept {
            Kept::Record(record) => Some(record.span.clone()),
            Kept::Length(_) | Kept::Entry(_) => None,
        })
    }

    /// The length of a form that was made before, even if its bytes are gone.
    pub fn length(&self, key: FormKey) -> Option<usize> {
        self.find(key, |kept| match kept {
            Kept::Record(record) => Some(record.length()),
            Kept::Length(length) => Some(*length),
            Kept::Entry(_) => None,
        })
    }

    /// Keeps a form for later readers. Returns false if there is no room.
    pub fn keep(&self, key: FormKey, form: &[u8]) -> bool {
        let Some(store) = &self.store else { return false };
        let record = store.keep(form, Retention::Discardable);
        let is_kept = record.is_some();
        self.set(key, record.map_or(Kept::Length(form.len()), Kept::Record));
        is_kept
    }

    /// Appends a form that is kept. Returns false, with `out` as it was, if it is not.
    pub fn read_into(&self, out: &mut Vec<u8>, key: FormKey) -> bool {
        let Some(store) = &self.store else { return false };
        self.span(key).is_some_and(|span| store.read_into(out, &span))
    }

    /// The form that is kept, or else the result of `make`, which must be the same each time.
    pub fn get_or_make<E>(
        &self,
        key: FormKey,
        make: impl FnOnce() -> Result<Bytes, E>,
    ) -> Result<Bytes, E> {
        let mut form = Vec::new();
        if self.read_into(&mut form, key) {
            return Ok(form.into());
        }
        let form = make()?;
        self.keep(key, &form);
        Ok(form)
    }

    /// The entry that a webhook has made of this one, unless its value is gone or damaged.
    pub fn converted(&self, version: VersionId) -> Option<Arc<Entry>> {
        self.converted_unchecked(version).filter(|entry| !entry.needs_webhook())
    }

    /// The same entry for its labels and fields, which are in memory even if its value is gone.
    pub fn converted_unchecked(&self, version: VersionId) -> Option<Arc<Entry>> {
        self.find(FormKey { version, shape: Shape::Json }, |kept| match kept {
            Kept::Entry(entry) => Some(entry.clone()),
            Kept::Record(_) | Kept::Length(_) => None,
        })
    }

    /// Keeps a webhook's result. Without room it stays on the heap, or each watcher would call the webhook.
    pub fn keep_converted(&self, version: VersionId, mut entry: Entry) -> Arc<Entry> {
        if let Some(store) = &self.store {
            entry.move_value_to(store);
        }
        let entry = Arc::new(entry);
        self.set(FormKey { version, shape: Shape::Json }, Kept::Entry(entry.clone()));
        entry
    }

    /// Drops the forms that only lists and gets read, once the object has changed. They would else reach the disk
    /// while the entry waits in a ring.
    pub(in crate::cache) fn drop_outdated(&self) {
        let Some(made) = self.made.get() else { return };
        let mut kept = made.forms();
        kept.retain(|(key, form)| {
            key.version == VersionId::CACHED || matches!(form, Kept::Entry(_))
        });
        kept.shrink_to_fit();
    }
}
