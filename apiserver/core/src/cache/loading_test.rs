//! The load of a new cache beside a running reflector.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use base::memory::Budget;
use bytes::Bytes;
use serde_json::json;
use store_contract::{DeleteRangeRequest, Error, KeyRange, PutRequest, Store};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::{Caches, Decrypt, Loading, Reflector, ReflectorError, Remake, ResourceCache, Source};

const TIMEOUT: Duration = Duration::from_secs(60);

/// Holds up the reader of the object `slow`.
#[derive(Default)]
struct Gate {
    reached: Notify,
    opened: Notify,
}

#[async_trait]
impl Decrypt for Gate {
    async fn decrypt(&self, key: &[u8], _: &mut Bytes) -> Result<Option<Remake>, Error> {
        if key.ends_with(b"/slow") {
            self.reached.notify_one();
            self.opened.notified().await;
        }
        Ok(None)
    }
}

fn cache(plural: &str) -> Arc<ResourceCache> {
    let row = resources::resource::builtin().into_iter().find(|row| row.plural == plural);
    Arc::new(ResourceCache::new(row.unwrap()))
}

fn caches(all: &[&Arc<ResourceCache>]) -> Caches {
    all.iter().map(|cache| (cache.prefix().clone(), Arc::clone(cache))).collect()
}

async fn put(store: &dyn Store, cache: &ResourceCache, name: &str) -> i64 {
    let object = json!({"apiVersion": "v1", "kind": cache.row.kind,
        "metadata": {"namespace": "a", "name": name}});
    let key = format!("{}/a/{name}", cache.row.storage_prefix).into();
    let value = objects::object::encode(&object).into();
    store.put(PutRequest { key, value, ..PutRequest::default() }).await.unwrap().header.revision
}

#[tokio::test]
async fn a_load_holds_up_no_other_cache_and_misses_no_change() {
    let store: Arc<dyn Store> = store::Embedded::open(store::Config::default()).await.unwrap();
    let [maps, secrets, pods] = ["configmaps", "secrets", "pods"].map(cache);
    let gate = Arc::new(Gate::default());
    let source = Source { store: store.clone(), encryption: Some(gate.clone()) };
    let reflector = Arc::new(Reflector::new(source, caches(&[&maps]), Budget::default(), u64::MAX));
    let watcher = reflector.start().await.unwrap();
    base::task::spawn(reflector.clone().run(watcher, CancellationToken::new()));
    put(&*store, &secrets, "changed").await;
    put(&*store, &secrets, "deleted").await;
    let slow = put(&*store, &secrets, "slow").await;
    assert!(reflector.reached(slow, TIMEOUT).await);

    let meanwhile = async {
        gate.reached.notified().await;
        let changed = put(&*store, &secrets, "changed").await;
        let created = put(&*store, &secrets, "created").await;
        let range = KeyRange::single("/registry/secrets/a/deleted");
        store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await.unwrap();
        assert!(reflector.reached(put(&*store, &maps, "other").await, TIMEOUT).await);
        assert_eq!(maps.len(), 1);
        let other = reflector.load_caches(caches(&[&pods])).await.unwrap();
        reflector.replace_caches(caches(&[&maps, &pods]), other, Box::new(|| ())).await.unwrap();
        gate.opened.notify_one();
        [changed, created, slow]
    };
    let (loaded, expected) = tokio::join!(reflector.load_caches(caches(&[&secrets])), meanwhile);

    let all = caches(&[&maps, &pods, &secrets]);
    let unfollowed = Arc::new(Loading::new(caches(&[&secrets])));
    let refused = reflector.replace_caches(all.clone(), unfollowed, Box::new(|| ())).await;
    assert!(matches!(refused, Err(ReflectorError::Interrupted)));
    reflector.replace_caches(all, loaded.unwrap(), Box::new(|| ())).await.unwrap();
    let objects = secrets.snapshot(0).objects;
    assert_eq!(objects.values().map(|entry| entry.mod_revision).collect::<Vec<_>>(), expected);
    // The changes during the load were merged, so no watch may begin among them.
    assert!(secrets.cursor_after(slow).is_err());
}
