//! Tests of [`Prefixed`] over the embedded store.

use bytes::Bytes;

use crate::types::*;
use crate::{Config, Embedded, Prefixed, Store};

fn put(key: &str) -> PutRequest {
    PutRequest { key: key.to_owned().into(), value: "v".into(), ..PutRequest::default() }
}

#[tokio::test]
async fn two_users_of_a_store_do_not_see_each_other() {
    let store = Embedded::open(Config::default()).await.expect("a store in memory");
    let two = Prefixed::new(store.clone(), "/registry", "/two");
    let everything = WatchRequest { range: KeyRange::prefix(""), start_revision: 0 };
    let mut watcher = two.watch(everything).await.expect("watched");
    store.put(put("/registry/a")).await.expect("stored");
    two.put(put("/registry/b")).await.expect("stored");
    let txn = Txn {
        success: vec![
            RequestOp::Put(put("/registry/c")),
            RequestOp::Range(RangeRequest {
                range: KeyRange::prefix("/registry/"),
                ..RangeRequest::default()
            }),
        ],
        ..Txn::default()
    };
    let answer = two.txn(txn).await.expect("stored");
    let ResponseOp::Range(range) = &answer.responses[1] else { panic!("{answer:?}") };
    let keys = |kvs: &[KeyValue]| -> Vec<Bytes> { kvs.iter().map(|kv| kv.key.clone()).collect() };
    assert_eq!(keys(&range.kvs), ["/registry/b", "/registry/c"]);
    let all = RangeRequest { range: KeyRange::prefix("/"), ..RangeRequest::default() };
    let stored = store.range(all).await.expect("read");
    assert_eq!(keys(&stored.kvs), ["/registry/a", "/two/b", "/two/c"]);
    let mut seen = Vec::new();
    while seen.len() < 3 {
        match watcher.items.recv().await.expect("the watch goes on") {
            WatchItem::Events { events, .. } => seen.push(Some(events[0].kv.key.clone())),
            WatchItem::Progress { .. } => seen.push(None),
            WatchItem::Compacted { .. } => panic!("nothing is compacted"),
        }
    }
    assert_eq!(seen, [None, Some("/registry/b".into()), Some("/registry/c".into())]);
}
