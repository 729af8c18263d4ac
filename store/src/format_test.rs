//! Tests that data directories of format 1 open whole, whichever version wrote them.
//!
//! `fixtures/format-1` was written by [`fill`]. Its files lack the zeros at their ends. To make one
//! of a new format, run the first test with `STORE_FIXTURE` set to an empty directory.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::auth::{Change, Permission, PermissionKind};
use crate::command::Command;
use crate::types::*;
use crate::{Config, Embedded, Store};

const SEGMENT_BYTES: usize = 16 << 10;

async fn open(data_dir: PathBuf) -> Arc<Embedded> {
    let config = Config {
        data_dir: Some(data_dir),
        name: "fixture".to_owned(),
        wal_segment_bytes: SEGMENT_BYTES,
        ..Config::default()
    };
    Embedded::open(config).await.expect("the store opens")
}

async fn put(store: &Embedded, key: String, value: String, lease: i64) {
    let put = PutRequest { key: key.into(), value: value.into(), lease, ..PutRequest::default() };
    store.put(put).await.expect("a put is accepted");
}

/// Generations, a transaction, a compaction, leases, users and roles; first in a snapshot, then in
/// several segments of the log.
async fn fill(store: &Embedded) {
    store.lease_grant(7, 1_000_000).await.expect("a lease is granted");
    for at in 0..40 {
        put(store, format!("k{:02}", at % 20), format!("first {at}"), 7 * (at % 2)).await;
    }
    store.compact(21).await.expect("the store compacts");
    let permission = Permission { kind: PermissionKind::Read, key: "k".into(), end: "l".into() };
    let changes = [
        Change::RoleAdd { name: "reader".into() },
        Change::RoleGrantPermission { name: "reader".into(), permission },
        Change::UserAdd { name: "u".into(), password: "".into(), no_password: true },
        Change::UserGrantRole { name: "u".into(), role: "reader".into() },
    ];
    for change in changes {
        store.propose(Command::Auth(Box::new(change))).await.expect("a change is accepted");
    }
    store.defragment().await.expect("a snapshot is taken");
    for at in 0..60 {
        put(store, format!("k{:02}", at % 30), format!("second {at} {}", "x".repeat(500)), 0).await;
    }
    let delete = DeleteRangeRequest { range: KeyRange::single("k00"), prev_kv: false };
    let many = ["t1", "t2", "t3"].map(|key| {
        RequestOp::Put(PutRequest { key: key.into(), value: key.into(), ..PutRequest::default() })
    });
    let mut success = many.to_vec();
    success.push(RequestOp::DeleteRange(delete));
    store.txn(Txn { success, ..Txn::default() }).await.expect("a transaction is accepted");
}

/// Everything that [`fill`] has written can be read.
async fn check(store: &Embedded) {
    let everything = |revision| RangeRequest {
        range: KeyRange::prefix(""),
        revision,
        ..RangeRequest::default()
    };
    let now = store.range(everything(0)).await.expect("the present is readable");
    assert_eq!((now.header.revision, now.count), (102, 32));
    for kv in now.kvs.iter().filter(|kv| !kv.key.starts_with(b"t")) {
        assert!(kv.value.read().expect("it is intact").starts_with(b"second"));
    }
    let before = store.range(everything(41)).await.expect("history is readable");
    assert_eq!(before.count, 20);
    assert_eq!(before.kvs[3].value.read().expect("it is intact"), "first 23");
    assert!(store.range(everything(20)).await.is_err(), "it is compacted");
    let lease = store.lease_time_to_live(7, false).await.expect("the lease is known");
    assert_eq!(lease.granted_ttl, 1_000_000);
    let auth = &store.published.state.load().side.auth;
    assert!(auth.users.contains_key("u") && auth.roles.contains_key("reader"));
    assert_eq!(store.hash_kv(102).await.expect("the store hashes").hash, HASH);
}

/// Of the key space and its history, which must be the same for ever.
const HASH: u32 = 2_297_126_772;

#[tokio::test]
async fn what_is_written_opens_whole() {
    let dir = crate::scratch::in_memory();
    let wanted = std::env::var_os("STORE_FIXTURE").map(PathBuf::from);
    let data_dir = wanted.unwrap_or_else(|| dir.path().join("store"));
    let store = open(data_dir.clone()).await;
    fill(&store).await;
    check(&store).await;
    store.shutdown().await;
    drop(store);
    // From sled, then from the snapshot and the log.
    for _ in 0..2 {
        let store = open(data_dir.clone()).await;
        check(&store).await;
        store.shutdown().await;
        std::fs::remove_dir_all(data_dir.join("sled")).expect("sled is removed");
    }
}

#[tokio::test]
async fn a_directory_of_format_1_opens_whole() {
    let dir = crate::scratch::in_memory();
    let data_dir = dir.path().join("store");
    let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/fixtures/format-1");
    copy(&fixture, &data_dir);
    for _ in 0..2 {
        let store = open(data_dir.clone()).await;
        check(&store).await;
        store.shutdown().await;
    }
}

/// Copies the fixture, and gives the log's segments their full length again.
fn copy(from: &Path, to: &Path) {
    std::fs::create_dir(to).expect("a directory is made");
    for entry in std::fs::read_dir(from).expect("the fixture is readable") {
        let path = entry.expect("an entry").path();
        let target = to.join(path.file_name().expect("it has a name"));
        if path.is_dir() {
            copy(&path, &target);
            continue;
        }
        std::fs::copy(&path, &target).expect("the file is copied");
        if path.extension().is_some_and(|extension| extension == "wal") {
            let file = std::fs::OpenOptions::new().write(true).open(&target);
            let file = file.expect("the copy is writable");
            file.set_len(SEGMENT_BYTES as u64).expect("the segment grows");
        }
    }
}
