//! Encoded table rows that are kept with cached objects, so that a list parses nothing.

use std::num::NonZeroUsize;
use std::ops::Range;

use resources::resource::Resource;
use resources::resource::age::{human_duration, unix_seconds};
use serde_json::Value;

use super::encoding::partial_metadata_into;
use crate::cache::Entry;

/// Size above which cells are encoded anew for each list.
const MAX_BYTES: usize = 2048;

/// A span after which every cell that depends on the clock has changed.
const CENTURY: i64 = 100 * 365 * 24 * 3600;

const MANAGED_FIELDS: &[u8] = br#","managedFields":"#;

/// The text of a row, or of its beginning, with a gap for the object's age.
#[derive(Debug)]
pub(crate) struct AgingRow {
    text: Box<[u8]>,
    /// `None` if no cell changes with time.
    gap: Option<NonZeroUsize>,
    created: i64,
}

impl AgingRow {
    /// A row up to its conditions. `None` if another cell than the age changes with time.
    pub fn new(resource: &Resource, object: &Value) -> Option<Self> {
        let created = unix_seconds(object["metadata"]["creationTimestamp"].as_str()?)?;
        // Ages below two minutes are exact, which tells the object's age from that of any other time.
        let cells = resource.cells(object, created + 1);
        let later = resource.cells(object, created + CENTURY);
        let mut changing = (0..cells.len()).filter(|at| cells.get(*at) != later.get(*at));
        let age = changing.next();
        if changing.next().is_some() || age.is_some_and(|age| cells[age] != "1s") {
            return None;
        }
        let mut text = b"{\"cells\":[".to_vec();
        let mut gap = None;
        for (at, cell) in cells.iter().enumerate() {
            if at > 0 {
                text.push(b',');
            }
            if Some(at) == age {
                gap = NonZeroUsize::new(text.len() + 1);
                text.extend_from_slice(b"\"\"");
            } else {
                serde_json::to_writer(&mut text, cell).ok()?;
            }
        }
        text.push(b']');
        conditions_into(&mut text, resource, object);
        Some(Self { text: text.into(), gap, created })
    }

    /// The row as bytes. They end with its text, which the caller may continue.
    pub fn pack(&self) -> Vec<u8> {
        let gap = self.gap.map_or(0, NonZeroUsize::get);
        [&gap.to_ne_bytes()[..], &self.created.to_ne_bytes()[..], &self.text[..]].concat()
    }

    pub fn unpack(packed: &[u8]) -> Option<Self> {
        let (gap, rest) = packed.split_first_chunk()?;
        let (created, text) = rest.split_first_chunk()?;
        let gap = NonZeroUsize::new(usize::from_ne_bytes(*gap));
        Some(Self { text: text.into(), gap, created: i64::from_ne_bytes(*created) })
    }

    pub fn write(&self, out: &mut Vec<u8>, now: i64) {
        let Some(gap) = self.gap else { return out.extend_from_slice(&self.text) };
        out.extend_from_slice(&self.text[..gap.get()]);
        out.extend_from_slice(human_duration(now - self.created).as_bytes());
        out.extend_from_slice(&self.text[gap.get()..]);
    }
}

/// A row in the form that kubectl asks for: its cells, and the place of its metadata in the stored value.
#[derive(Debug)]
pub struct RowTemplate {
    cells: AgingRow,
    /// The members of the metadata, without `managedFields`.
    metadata: Range<usize>,
}

impl RowTemplate {
    /// From an entry, its value, and what `decode` returns. `None` if another cell than the age changes with time.
    pub fn new(
        resource: &Resource,
        entry: &Entry,
        value: &[u8],
        object: &Value,
        managed: &str,
    ) -> Option<Box<Self>> {
        // The versions of a custom resource share entries, but not columns.
        if resource.custom.is_some() || object["metadata"].get("resourceVersion").is_some() {
            return None;
        }
        let metadata = shown_metadata(entry, value, managed)?;
        let cells = AgingRow::new(resource, object)?;
        (cells.text.len() <= MAX_BYTES).then(|| Box::new(Self { cells, metadata }))
    }

    pub(super) fn bytes(&self) -> usize {
        size_of::<Self>() + self.cells.text.len()
    }

    /// Writes the row of the entry that the template was made for, from that entry's head.
    pub(crate) fn write(&self, out: &mut Vec<u8>, entry: &Entry, head: &[u8], now: i64) {
        self.cells.write(out, now);
        out.extend_from_slice(br#","object":"#);
        partial_metadata_into(out, "v1", entry.mod_revision, &head[self.metadata.clone()]);
        out.push(b'}');
    }
}

/// Writes the member `conditions` of a row, if it has any.
pub(crate) fn conditions_into(out: &mut Vec<u8>, resource: &Resource, object: &Value) {
    let conditions = resource.strategy.row_conditions(object);
    if !conditions.is_empty() {
        out.extend_from_slice(b",\"conditions\":");
        serde_json::to_writer(out, &conditions).expect("writing to memory cannot fail");
    }
}

/// The place of the metadata's members before `managed`. `None` if another writer put those elsewhere than
/// at the end.
fn shown_metadata(entry: &Entry, value: &[u8], managed: &str) -> Option<Range<usize>> {
    let start = entry.metadata.start as usize + 1;
    let mut members = value.get(start..entry.metadata.end as usize - 1)?;
    if !managed.is_empty() {
        members = members.strip_suffix(managed.as_bytes())?.strip_suffix(MANAGED_FIELDS)?;
    }
    Some(start..start + members.len())
}
