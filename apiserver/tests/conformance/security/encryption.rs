//! Encryption at rest through a rotation of keys.

use apiserver::access::Encryption;
use serde_json::{Value, json};
use store::{KeyRange, Store, WatchItem, WatchRequest};

use super::setup::Site;
use crate::harness::{TIMEOUT, World};

const SECRETS: &str = "/api/v1/namespaces/default/secrets";

#[tokio::test]
async fn a_start_rewrites_with_the_first_key_and_needs_the_former_one() {
    let (site, world) = (Site::new(), World::new().await);
    let secret = json!({"metadata": {"name": "s"}, "data": {"k": "c2VjcmV0"}});
    world.post(SECRETS, &secret).await.expect(201);
    world.server.shutdown().await;
    let with = |kinds: &[&str]| {
        let keys = json!({"keys": [{"name": "k", "secret": "A".repeat(43) + "="}]});
        let providers: Value = kinds.iter().map(|kind| json!({*kind: keys})).collect();
        let file = json!({"resources": [{"resources": ["secrets"], "providers": providers}]});
        let encryption =
            Encryption::read(&site.configuration("EncryptionConfiguration", file)).unwrap();
        World::start(world.store.clone(), move |config| config.access.encryption = Some(encryption))
    };
    let request = WatchRequest { range: KeyRange::prefix("/registry/secrets/"), start_revision: 0 };
    let mut stored = world.store.watch(request).await.unwrap();
    for [new, old] in [["aescbc", "identity"], ["aesgcm", "aescbc"], ["secretbox", "aesgcm"]] {
        let error = with(&[new]).await.err().expect("no start without the key").to_string();
        assert!(error.contains("/registry/secrets/default/s") && error.contains(old), "{error}");
        let world = with(&[new, old]).await.unwrap();
        let item = tokio::time::timeout(TIMEOUT, stored.items.recv()).await.unwrap();
        let Some(WatchItem::Events { events, .. }) = item else { panic!("{item:?}") };
        let value = String::from_utf8_lossy(&events[0].kv.value.read().unwrap()).into_owned();
        assert!(value.starts_with(&format!("k8s:enc:{new}:v1:k:")) && !value.contains("c2VjcmV0"));
        let read = world.get(&format!("{SECRETS}/s")).await.expect(200);
        let listed = &world.get(SECRETS).await.expect(200)["items"][0];
        assert_eq!((&read["data"], &listed["metadata"]), (&secret["data"], &read["metadata"]));
    }
}
