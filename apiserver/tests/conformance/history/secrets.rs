//! Former Secrets in responses, in the audit log and in the store.

use apiserver::access::{Audit, Encryption, LogFile, Rotation};
use serde_json::{Value, json};
use store::{KeyRange, RangeRequest, Store};

use super::{PREFIX, map, record};
use crate::harness::{TIMEOUT, World};
use crate::security::setup::Site;

const SECRETS: &str = "/api/v1/namespaces/default/secrets";
const VALUE: &str = "aHVudGVyMg==";

#[tokio::test]
async fn no_response_and_no_audit_event_has_a_value_and_each_write_is_audited() {
    let site = Site::new();
    let policy = json!({"apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"], "rules": [{"level": "RequestResponse"}]});
    let (log, policy) = (site.file("audit.log", ""), site.file("policy", policy));
    let audit = Audit::open(&policy, Some(LogFile::open(&log, Rotation::default()).unwrap()), None);
    let world = World::configured(|config| {
        record(config);
        config.access.audit = Some(audit.unwrap());
    })
    .await;
    let mut secret = map("s", VALUE);
    secret["metadata"]["annotations"]["copy"] = VALUE.into();
    let saved = world.post(SECRETS, &secret).await.expect(201);
    world.put(&format!("{SECRETS}/s"), &map("s", "AAAA")).await.expect(200);
    let restore =
        world.post(&format!("{PREFIX}/restores"), &json!({"objects": [saved]})).await.expect(200);
    let undo = world.undo(json!({"object": "secret/s"}), false).await.expect(200);
    assert_eq!(world.get(&format!("{SECRETS}/s")).await.json()["data"]["key"], VALUE);

    let log = std::fs::read_to_string(log).unwrap();
    let shown = json!([restore, undo, world.changes("values=true").await]).to_string();
    assert!(
        shown.contains("(hidden)") && !shown.contains(VALUE) && !log.contains(VALUE),
        "{shown}"
    );
    let mut events = log.lines().map(|line| line.parse::<Value>().unwrap());
    let write = events
        .find(|event| event["annotations"]["history.coracle.io/undoes"].is_string())
        .expect("an event");
    let seen = ["/verb", "/user/username", "/objectRef/name", "/responseStatus/code"]
        .map(|at| write.pointer(at));
    assert_eq!(json!(seen), json!(["update", "admin", "s", 200]));
}

#[tokio::test]
async fn a_rotation_of_keys_reaches_deleted_secrets() {
    let (site, mut world) = (Site::new(), World::recording().await);
    world.post(SECRETS, &map("s", VALUE)).await.expect(201);
    world.delete(&format!("{SECRETS}/s")).await.expect(200);
    for kinds in [&["aescbc"][..], &["secretbox", "aescbc"], &["secretbox"]] {
        world.server.shutdown().await;
        let keys = json!({"keys": [{"name": "k", "secret": "A".repeat(43) + "="}]});
        let providers: Value = kinds.iter().map(|kind| json!({*kind: keys})).collect();
        let file = json!({"resources": [{"resources": ["secrets"], "providers": providers}]});
        let encryption =
            Encryption::read(&site.configuration("EncryptionConfiguration", file)).unwrap();
        let restarted = World::start(world.store.clone(), |config| {
            record(config);
            config.access.encryption = Some(encryption);
        });
        world = restarted.await.unwrap();
        let rewritten = async {
            while !stored(&world).await.contains(&format!("k8s:enc:{}:", kinds[0])) {
                tokio::time::sleep(std::time::Duration::from_millis(20)).await;
            }
        };
        tokio::time::timeout(TIMEOUT, rewritten).await.expect("the rewrite");
    }
    world.undo(json!({"object": "secret/s"}), false).await.expect(200);
    assert_eq!(world.delete(&format!("{SECRETS}/s")).await.code, 200);
    assert!(!stored(&world).await.contains(VALUE));
}

async fn stored(world: &World) -> String {
    let all = RangeRequest {
        range: KeyRange::prefix(apiserver::JOURNAL_ROOT),
        ..RangeRequest::default()
    };
    let kvs = world.store.range(all).await.unwrap().kvs;
    kvs.iter().map(|kv| String::from_utf8_lossy(&kv.value.read().unwrap()).into_owned()).collect()
}
