//! Fuzz targets for snapshot files of both formats.

use std::io::Write;

use base::system::ScratchFile;
use sha2::{Digest, Sha256};

use super::decode::{self, Loaded};
use super::error::SnapshotError;
use super::format::*;
use super::{encode, etcd};
use crate::command::Command;
use crate::mvcc::{Identity, Machine, State};
use crate::raft::types::{SnapshotMeta, StoredMembership, log_id};
use crate::types::*;
use crate::values::Values;

fn holding(bytes: &[u8]) -> ScratchFile {
    let scratch = ScratchFile::create().expect("there is memory for a name");
    scratch.file().write_all(bytes).expect("there is memory for what is in memory");
    scratch
}

fn load(bytes: &[u8], check_hash: bool) -> Result<Loaded, SnapshotError> {
    decode::load_telling(&holding(bytes).path(), check_hash, &Values::default(), &|_| {})
}

fn written(loaded: &Loaded) -> Vec<u8> {
    let mut bytes = Vec::new();
    let mut sink = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok(())
    };
    encode::encode(&loaded.meta, &loaded.state, &mut sink).expect("memory takes it");
    assert_eq!(bytes.len() as u64, encode::size(&loaded.meta, &loaded.state));
    bytes
}

/// Reads `data` as a snapshot file, with its hash and without.
pub(crate) fn own(data: &[u8]) {
    let file = holding(data);
    let whole = decode::check(&file.path()).is_ok();
    let _ = decode::peek(&file.path());
    for check_hash in [true, false] {
        let loaded = load(data, check_hash);
        assert!(!(check_hash && whole) || loaded.is_ok(), "checked and not taken");
        if let Ok(loaded) = loaded {
            check_round_trip(&loaded);
        }
    }
}

/// Takes `data` as the content of the frames, and reads the file that they make with valid
/// checksums.
pub(crate) fn items(data: &[u8]) {
    let mut file = MAGIC.to_vec();
    file.extend(FORMAT.to_le_bytes());
    file.extend([0; 4]);
    for frame in data.chunks(FRAME_BYTES) {
        file.extend((frame.len() as u32).to_le_bytes());
        file.extend(crc32c::crc32c(frame).to_le_bytes());
        file.extend(frame);
    }
    file.extend(0u32.to_le_bytes());
    file.resize(file.len().next_multiple_of(BLOCK), 0);
    let hash = Sha256::digest(&file);
    file.extend(hash);
    own(&file);
}

/// Checks that a loaded state survives a round trip.
fn check_round_trip(loaded: &Loaded) {
    let once = written(loaded);
    let again = load(&once, true).expect("what was written is whole");
    assert!(written(&again) == once, "a snapshot of a snapshot is another");
}

/// Reads `data` as etcd's database file, in all the ways that there are.
pub(crate) fn bolt(data: &[u8]) {
    let source = data.to_vec();
    let imported = etcd::import(&source, &Values::default());
    let scanned = etcd::scan(&source);
    let _ = etcd::hash_kv(&source, 0);
    if let Ok(imported) = imported {
        assert!(scanned.is_ok(), "imported and not scanned: {scanned:?}");
        let meta = meta(&imported.state);
        check_round_trip(&Loaded { meta, state: imported.state });
    }
}

fn meta(state: &State) -> Meta {
    let identity = Identity { cluster_id: 1, member_id: 2 };
    let membership = StoredMembership::default();
    let meta = SnapshotMeta { last_log_id: Some(log_id(1, 9)), last_membership: membership };
    Meta::new(identity, &meta, state)
}

/// A state with everything in it.
fn example() -> Loaded {
    let mut machine = Machine::new(Identity { cluster_id: 1, member_id: 2 }, State::default());
    let put = |key: &str, lease| {
        let (key, value) = (key.to_owned().into(), "value".into());
        Command::Put(PutRequest { key, value, lease, ..PutRequest::default() })
    };
    let range = KeyRange::prefix("b");
    let commands = [
        Command::LeaseGrant { id: 7, ttl: 60 },
        put("a", 7),
        put("b", 0),
        put("b1", 0),
        put("a", 7),
        Command::DeleteRange(DeleteRangeRequest { range, prev_kv: false }),
        Command::Compact { revision: 4 },
        put("b", 0),
    ];
    for command in commands {
        drop(machine.apply(1, command));
    }
    let state = machine.state().clone();
    Loaded { meta: meta(&state), state }
}

/// Undamaged files.
pub(crate) fn files() -> Vec<Vec<u8>> {
    let state = State::default();
    vec![written(&Loaded { meta: meta(&state), state }), written(&example())]
}

/// Examples for [`items`]: the frames of undamaged files.
pub(crate) fn frames() -> Vec<Vec<u8>> {
    // They have one frame each.
    let frame = |file: &Vec<u8>| {
        let length: [u8; 4] = file[HEADER..HEADER + 4].try_into().expect("four bytes");
        file[HEADER + 8..][..u32::from_le_bytes(length) as usize].to_vec()
    };
    files().iter().map(frame).collect()
}

/// Undamaged database files, without the hash at their end.
pub(crate) fn databases() -> Vec<Vec<u8>> {
    let Loaded { meta, state } = example();
    let export = etcd::Export::new(meta, state).expect("etcd can keep it");
    let mut bytes = Vec::new();
    let mut sink = |piece: &[u8]| {
        bytes.extend_from_slice(piece);
        Ok(())
    };
    export.encode(&mut sink).expect("memory takes it");
    bytes.truncate(bytes.len() - HASH);
    vec![bytes, include_bytes!("../bolt/fixtures/odd.db").to_vec()]
}
