//! Encoded table rows that are kept with cached objects, so that a repeated list parses nothing.

use api::resource::Resource;
use api::resource::age::{human_duration, unix_seconds};
use serde_json::Value;

/// Size above which a row is encoded anew for each list.
const MAX_BYTES: usize = 2048;

/// A span after which every cell that depends on the clock has changed.
const CENTURY: i64 = 100 * 365 * 24 * 3600;

/// An encoded row with a gap for the object's age.
#[derive(Debug)]
pub struct RowTemplate {
    text: Box<[u8]>,
    gap: usize,
    created: i64,
}

impl RowTemplate {
    /// From the cells of `object` and the encoded row after them. `None` unless the age is the one cell
    /// that changes with time.
    pub(super) fn new(resource: &Resource, object: &Value, rest: &[u8]) -> Option<Self> {
        let created = unix_seconds(object["metadata"]["creationTimestamp"].as_str()?)?;
        // Ages below two minutes are exact, which tells the object's age from that of any other time.
        let cells = resource.cells(object, created + 1);
        let later = resource.cells(object, created + CENTURY);
        let mut changing = (0..cells.len()).filter(|at| cells.get(*at) != later.get(*at));
        let (age, None) = (changing.next()?, changing.next()) else { return None };
        if cells[age] != "1s" || rest.len() > MAX_BYTES {
            return None;
        }
        let (mut text, mut gap) = (b"{\"cells\":".to_vec(), 0);
        for (at, cell) in cells.iter().enumerate() {
            text.push(if at == 0 { b'[' } else { b',' });
            if at == age {
                gap = text.len() + 1;
                text.extend_from_slice(b"\"\"");
            } else {
                serde_json::to_writer(&mut text, cell).ok()?;
            }
        }
        Some(Self { text: [&text, &b"]"[..], rest].concat().into(), gap, created })
    }

    pub(super) fn write(&self, out: &mut Vec<u8>, now: i64) {
        out.extend_from_slice(&self.text[..self.gap]);
        out.extend_from_slice(human_duration(now - self.created).as_bytes());
        out.extend_from_slice(&self.text[self.gap..]);
    }
}
