//! Hash of the key space, equal on all members that applied the same commands.

use super::state::State;
use crate::types::*;
use crate::values::append_to_checksum;

/// A running CRC-32C over length-prefixed fields, so that different contents give different input.
struct Hasher(u32);

impl Hasher {
    fn bytes(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as i64);
        self.0 = crc32c::crc32c_append(self.0, bytes);
    }

    fn number(&mut self, number: i64) {
        self.0 = crc32c::crc32c_append(self.0, &number.to_le_bytes());
    }

    fn key_value(&mut self, kv: &KeyValue) {
        self.bytes(&kv.key);
        self.number(kv.value.len() as i64);
        self.0 = append_to_checksum(self.0, &kv.value);
        for number in [kv.create_revision, kv.mod_revision, kv.version, kv.lease] {
            self.number(number);
        }
    }
}

impl State {
    /// Hash of the keys at `revision` and of every change between the compaction and `revision`.
    /// The caller has checked the revision. The value is stable until the next compaction, also
    /// over restarts. It is not comparable with etcd's.
    pub fn hash(&self, revision: i64) -> u32 {
        let mut hash = Hasher(0);
        self.at(&KeyRange::prefix(""), revision).for_each(|kv| hash.key_value(kv));
        let since = self.changes_from(self.compacted.max(0) + 1);
        for (at, changes) in since.take_while(|(at, _)| *at <= revision) {
            hash.number(at);
            for event in changes.events.iter() {
                hash.number(i64::from(event.event_type == EventType::Delete));
                hash.key_value(&event.kv);
            }
        }
        hash.0
    }

    /// Like [`State::hash`] at the latest revision, including everything that is stored besides the
    /// keys.
    pub fn hash_everything(&self) -> u32 {
        let mut hash = Hasher(self.hash(self.revision));
        hash.number(self.compacted);
        for (id, lease) in self.leases() {
            hash.number(id);
            hash.number(lease.ttl);
        }
        hash.0
    }
}
