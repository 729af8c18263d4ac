//! Current records, built from all lines of the file.

use std::collections::BTreeMap;

use super::entry::Entry;
use crate::database::{CertificateRecord, Key, ResponseRecord};

#[derive(Debug, Default)]
pub struct Index {
    pub certificates: BTreeMap<Key, CertificateRecord>,
    pub responses: BTreeMap<Key, ResponseRecord>,
    /// Number of lines in the file.
    pub lines: usize,
}

/// Number of obsolete lines that are tolerated in a file of any size.
const MIN_GARBAGE_LINES: usize = 1000;

impl Index {
    pub fn apply(&mut self, entry: Entry) {
        self.lines += 1;
        match entry {
            Entry::Certificate(record) => {
                self.certificates.insert(record.key.clone(), record);
            }
            Entry::Response(record) => {
                self.responses.insert(record.key.clone(), record);
            }
        }
    }

    fn live(&self) -> usize {
        self.certificates.len() + self.responses.len()
    }

    /// True if more than half of the lines are obsolete.
    pub fn is_mostly_garbage(&self) -> bool {
        self.lines > 2 * self.live() + MIN_GARBAGE_LINES
    }

    /// The current records as new lines, for compaction.
    pub fn entries(&self) -> impl Iterator<Item = Entry> + '_ {
        let certificates = self.certificates.values().cloned().map(Entry::Certificate);
        certificates.chain(self.responses.values().cloned().map(Entry::Response))
    }
}
