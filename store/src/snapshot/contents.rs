//! The live keys of a store, to be read from a snapshot, changed, and written as another.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;

use base::order::CollectOrdered;
use bytes::Bytes;

use super::any::{SnapshotFormat, load_any};
use super::encoding::Encoding;
use super::error::SnapshotError;
use super::etcd::{DatabaseFile, HashCheck};
use super::format::Meta;
use super::output::write_file;
use crate::disk::OsDisk;
use crate::mvcc::{Rebuild, Side};
use crate::values::{Keeper, Values};
use crate::{KeyRange, KeyValue};

/// History, members, users and alarms stay behind. The keys are in memory, and the values in a temporary file.
pub struct Contents {
    keys: BTreeMap<Bytes, KeyValue>,
    /// The seconds of each lease.
    leases: BTreeMap<i64, i64>,
    revision: i64,
    keeper: Keeper,
}

impl Contents {
    /// The temporary file lies in `scratch`, without a name.
    pub fn new(scratch: &Path) -> Self {
        let keeper = Keeper::new(&Values::temporary(scratch));
        Self { keys: BTreeMap::new(), leases: BTreeMap::new(), revision: 1, keeper }
    }

    /// Reads a snapshot of either format, or the database in etcd's data directory, which has no hash.
    pub fn read(path: &Path, scratch: &Path) -> Result<Self, SnapshotError> {
        let database = DatabaseFile::open(path)?;
        database.iter().try_for_each(|file| file.check_hash(HashCheck::IfThere, &|_| {}))?;
        let values = Values::temporary(scratch);
        let state = load_any(path, database.is_none(), &values, &|_| {})?.state;
        let all = KeyRange { key: Bytes::from_static(b"\0"), end: Bytes::from_static(b"\0") };
        Ok(Self {
            keys: state.live(&all).map(|kv| (kv.key.clone(), KeyValue::clone(kv))).collect(),
            leases: state.leases().map(|(id, lease)| (id, lease.ttl)).collect(),
            revision: state.revision,
            keeper: Keeper::new(&values),
        })
    }

    /// Adds a key as another store has it. With a `lifetime` in seconds, it expires.
    pub fn add(&mut self, key: Bytes, value: Bytes, (created, changed): (i64, i64), lifetime: i64) {
        self.leases.extend((lifetime > 0).then_some((lifetime, lifetime)));
        self.revision = self.revision.max(changed);
        let (value, lease) = (self.keeper.keep(value), lifetime.max(0));
        let create_revision = created.clamp(1, changed.max(1));
        let kv = KeyValue { key, value, create_revision, mod_revision: changed, version: 1, lease };
        self.keys.insert(kv.key.clone(), kv);
    }

    /// Writes a key at a new revision.
    pub fn put(&mut self, key: Bytes, value: Bytes) {
        let created = self.keys.get(&key).map_or(self.revision + 1, |kv| kv.create_revision);
        self.add(key, value, (created, self.revision + 1), 0);
    }

    pub fn remove(&mut self, key: &[u8]) {
        self.keys.remove(key);
    }

    pub fn get(&self, key: &[u8]) -> Option<&KeyValue> {
        self.keys.get(key)
    }

    pub fn below<'a>(&'a self, prefix: &'a [u8]) -> impl Iterator<Item = &'a KeyValue> {
        let rest = self.keys.range(Bytes::copy_from_slice(prefix)..);
        rest.map(|(_, kv)| kv).take_while(move |kv| kv.key.starts_with(prefix))
    }

    /// Writes the file whole or not at all. Everything before its revision counts as compacted.
    pub fn write(mut self, path: &Path, format: SnapshotFormat) -> io::Result<()> {
        self.keeper.flush();
        let (revision, keys) = (self.revision + 1, self.keys.len() as u64);
        let mut rebuild = Rebuild::new(revision, revision, Side::default());
        let used: BTreeSet<i64> = self.keys.values().map(|kv| kv.lease).collect_set();
        for (id, seconds) in self.leases.iter().filter(|(id, _)| used.contains(id)) {
            rebuild.lease_with_remaining(*id, *seconds, 0);
        }
        self.keys.into_values().for_each(|kv| rebuild.base(kv));
        let meta = Meta {
            cluster_id: 0,
            member_id: 0,
            last_log: None,
            membership: Default::default(),
            revision,
            compacted: revision,
            keys,
            version: crate::ETCD_VERSION.to_owned(),
            side: Side::default(),
        };
        write_file(&OsDisk, path, &Encoding::new(format, meta, rebuild.finish())?, &mut |_| {})
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn changes_last_in_both_formats() -> Result<(), Box<dyn std::error::Error>> {
        let scratch = tempfile::tempdir()?;
        for format in [SnapshotFormat::Coracle, SnapshotFormat::Etcd] {
            let (mut contents, file) = (Contents::new(scratch.path()), scratch.path().join("db"));
            contents.add("/a".into(), vec![7; 5000].into(), (3, 9), 60);
            contents.add("/b".into(), "old".into(), (4, 4), 0);
            contents.put("/b".into(), "new".into());
            contents.put("/c".into(), "gone".into());
            contents.remove(b"/c");
            contents.write(&file, format)?;
            let read = Contents::read(&file, scratch.path())?;
            let found = read
                .below(b"/")
                .map(|kv| (kv.value.len(), kv.create_revision, kv.mod_revision, kv.lease));
            assert_eq!(Vec::from_iter(found), [(5000, 3, 9, 60), (3, 4, 10, 0)]);
            assert_eq!((read.revision, read.leases), (12, BTreeMap::from([(60, 60)])));
        }
        Ok(())
    }
}
