//! Tests of caches against a scripted server. The clock is paused: back-off takes no time.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use crate::script::*;
use client::cache::Config;
use client::light::Pod;
use client::{Cache, Delta, ObjectKey};
use kube::{Api, ResourceExt};
use tokio_util::sync::{CancellationToken, DropGuard};

struct World {
    script: Script,
    cache: Cache<Pod>,
    told: Arc<Mutex<Vec<String>>>,
    changed: Arc<tokio::sync::Notify>,
    _cancel: DropGuard,
}

/// Starts a cache that records its changes as `+name`, `~name`, `-name`.
fn start(answers: Vec<Answer>) -> World {
    let script = Script::new(answers);
    let cancel = CancellationToken::new();
    let cache = Cache::start(Api::all(script.client()), Config::default(), cancel.clone());
    let (told, changed) = (Arc::<Mutex<Vec<_>>>::default(), Arc::<tokio::sync::Notify>::default());
    cache.on_change({
        let (told, changed) = (told.clone(), changed.clone());
        move |delta| {
            told.lock().unwrap().push(describe(delta));
            changed.notify_one();
        }
    });
    World { script, cache, told, changed, _cancel: cancel.drop_guard() }
}

fn describe(delta: &Delta<Pod>) -> String {
    let sign = match delta {
        Delta::Added(_) => '+',
        Delta::Updated { .. } => '~',
        Delta::Deleted(_) => '-',
    };
    format!("{sign}{}", delta.object().name_any())
}

impl World {
    /// Waits until exactly these changes were recorded.
    async fn expect_changes(&self, expected: &[&str]) {
        loop {
            let told = self.told.lock().unwrap().clone();
            assert!(told.len() <= expected.len(), "told {told:?}, expected {expected:?}");
            if told == expected {
                return;
            }
            assert!(
                expected.starts_with(&told.iter().map(|s| &**s).collect::<Vec<_>>()),
                "{told:?}"
            );
            // The clock is paused: the timeout fires at once when no task has work left.
            let change = tokio::time::timeout(Duration::from_secs(3600), self.changed.notified());
            change.await.expect("a change is told");
        }
    }

    fn names(&self) -> Vec<String> {
        let mut names: Vec<_> = self.cache.list().iter().map(|pod| pod.name_any()).collect();
        names.sort();
        names
    }
}

#[tokio::test(start_paused = true)]
async fn pages_then_watch() {
    let world = start(vec![
        page("5", "more", &[pod("ns", "a", "1")]),
        page("5", "", &[pod("ns", "b", "2")]),
        open_watch(&[
            event("ADDED", pod("other", "c", "6")),
            event("MODIFIED", pod("ns", "a", "7")),
            event("DELETED", pod("ns", "b", "8")),
        ]),
    ]);
    world.expect_changes(&["+a", "+b", "+c", "~a", "-b"]).await;
    assert!(world.cache.is_synced());
    assert_eq!(world.names(), ["a", "c"]);
    assert_eq!(world.cache.len(), 2);
    assert_eq!(world.cache.list_namespace("other").len(), 1);
    let a = world.cache.get(&ObjectKey::new("ns", "a")).expect("a is there");
    assert_eq!(a.resource_version().as_deref(), Some("7"));
    let seen = world.script.seen();
    assert!(seen[1].query.contains("continue=more"), "{}", seen[1].query);
    assert!(seen[2].query.contains("watch=true"), "{}", seen[2].query);
    assert!(seen[2].query.contains("resourceVersion=5"), "{}", seen[2].query);
    assert_eq!(seen[0].identity.as_ref().map(|identity| &*identity.user), Some("somebody"));
}

#[tokio::test(start_paused = true)]
async fn a_lost_watch_resumes_from_the_last_bookmark() {
    let world = start(vec![
        page("5", "", &[pod("ns", "a", "1")]),
        ended_watch(&[event("ADDED", pod("ns", "b", "6")), bookmark("9")]),
        open_watch(&[event("ADDED", pod("ns", "c", "10"))]),
    ]);
    world.expect_changes(&["+a", "+b", "+c"]).await;
    let seen = world.script.seen();
    assert_eq!(seen.len(), 3, "no second list: {seen:?}");
    assert!(seen[2].query.contains("resourceVersion=9"), "{}", seen[2].query);
}

/// The server reports a 410 in two ways; the second list shows the changes made meanwhile.
#[tokio::test(start_paused = true)]
async fn gone_lists_again() {
    for gone in
        [status(410, "Expired"), ended_watch(&[event("ERROR", status_object(410, "Expired"))])]
    {
        let world = start(vec![
            page("5", "", &[pod("ns", "a", "1"), pod("ns", "b", "2"), pod("ns", "c", "3")]),
            gone,
            page("20", "", &[pod("ns", "a", "1"), pod("ns", "c", "15"), pod("ns", "d", "16")]),
        ]);
        world.expect_changes(&["+a", "+b", "+c", "-b", "~c", "+d"]).await;
        assert_eq!(world.names(), ["a", "c", "d"]);
    }
}

#[tokio::test(start_paused = true)]
async fn errors_are_retried() {
    let world = start(vec![
        status(500, "InternalError"),
        status(403, "Forbidden"),
        page("5", "", &[pod("ns", "a", "1")]),
        status(503, "ServiceUnavailable"),
        ended_watch(&[event("ERROR", status_object(500, "InternalError"))]),
        open_watch(&[event("ADDED", pod("ns", "b", "6"))]),
    ]);
    world.cache.synced().await;
    world.expect_changes(&["+a", "+b"]).await;
    assert!(world.script.seen()[5].query.contains("resourceVersion=5"));
}

#[tokio::test(start_paused = true)]
async fn a_name_taken_by_another_object_is_a_deletion_too() {
    let mut reborn = pod("ns", "a", "9");
    reborn["metadata"]["uid"] = "other".into();
    let world =
        start(vec![page("5", "", &[pod("ns", "a", "1")]), open_watch(&[event("ADDED", reborn)])]);
    world.expect_changes(&["+a", "-a", "+a"]).await;
}

#[tokio::test(start_paused = true)]
async fn new_handlers_get_existing_objects() {
    let world = start(vec![page("5", "", &[pod("ns", "a", "1"), pod("ns", "b", "2")])]);
    world.cache.synced().await;
    let told = Arc::<Mutex<Vec<String>>>::default();
    let late = told.clone();
    world.cache.on_change(move |delta| late.lock().unwrap().push(describe(delta)));
    told.lock().unwrap().sort();
    assert_eq!(*told.lock().unwrap(), ["+a", "+b"]);
}

#[tokio::test]
async fn owners_are_indexed() {
    let owned = |name: &str, owner: &str| -> Pod {
        let mut pod = pod("ns", name, "1");
        pod["metadata"]["ownerReferences"] = serde_json::json!([{
            "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "rs", "uid": owner}]);
        serde_json::from_value(pod).expect("a pod")
    };
    let cache = Cache::of([owned("a", "1"), owned("b", "1"), owned("c", "2")]);
    assert_eq!(cache.owned_by("1").len(), 2);
    assert_eq!(cache.owned_by("2").len(), 1);
    assert!(cache.owned_by("3").is_empty());
}

#[tokio::test(start_paused = true)]
async fn pruned_objects_are_cached_and_reported_pruned() {
    let script = Script::new(vec![
        page("5", "", &[pod("ns", "a", "1")]),
        open_watch(&[event("ADDED", pod("ns", "b", "6"))]),
    ]);
    let cancel = CancellationToken::new();
    let _guard = cancel.clone().drop_guard();
    let pods = Api::all(script.client());
    let cache = Cache::<Pod>::start_pruned(pods, Config::default(), cancel, |pod| {
        pod.spec.priority = Some(7);
    });
    let (sender, mut told) = tokio::sync::mpsc::unbounded_channel();
    cache.on_change(move |delta| {
        let _ = sender.send(delta.object().spec.priority);
    });
    assert_eq!((told.recv().await, told.recv().await), (Some(Some(7)), Some(Some(7))));
    assert!(cache.list().iter().all(|pod| pod.spec.priority == Some(7)));
}

#[tokio::test(start_paused = true)]
async fn a_handler_that_panics_does_not_stop_the_cache() {
    let changes = [event("ADDED", pod("ns", "b", "6")), event("DELETED", pod("ns", "a", "7"))];
    let world = start(vec![page("5", "", &[pod("ns", "a", "1")]), open_watch(&changes)]);
    world.cache.on_change(|_| panic!("in a handler"));
    world.expect_changes(&["+a", "+b", "-a"]).await;
    assert_eq!(world.script.seen().len(), 2);
}

#[test]
fn a_panic_of_a_handler_costs_one_change() {
    let pods = ["a", "b"].map(|name| serde_json::from_value::<Pod>(pod("ns", name, "1")).unwrap());
    let (sender, seen) = std::sync::mpsc::channel();
    Cache::of(pods).on_change(move |delta| {
        sender.send(describe(delta)).unwrap();
        assert_ne!(describe(delta), "+a", "the first change panics");
    });
    assert_eq!(Vec::from_iter(seen.try_iter()), ["+a", "+b"]);
}

#[tokio::test(start_paused = true)]
async fn indexes_follow_changes_and_lists() {
    let labelled = |name: &str, version: &str, app: &str| {
        let mut pod = pod("ns", name, version);
        pod["metadata"]["labels"] = serde_json::json!({"app": app, "tier": "all"});
        pod
    };
    let world = start(vec![
        page("5", "", &[labelled("a", "1", "web"), labelled("b", "2", "web")]),
        status(410, "Expired"),
        page("20", "", &[labelled("a", "1", "web"), labelled("c", "15", "db")]),
        open_watch(&[
            event("MODIFIED", labelled("c", "21", "web")),
            event("ADDED", labelled("d", "22", "db")),
            event("DELETED", labelled("d", "23", "db")),
        ]),
    ]);
    let selected = |namespace: &str, text: &str| -> Vec<String> {
        let selector = objects::selector::LabelSelector::parse(text).expect("a selector");
        world.cache.selected(namespace, &selector).iter().map(|pod| pod.name_any()).collect()
    };
    assert_eq!(selected("ns", "app=web"), [""; 0], "the index is built before the first list");
    world.expect_changes(&["+a", "+b", "-b", "+c", "~c", "+d", "-d"]).await;
    for text in ["app=web", "app=web,tier=all", "app in (web,db)", "app"] {
        assert_eq!(selected("ns", text), ["a", "c"], "{text}");
        assert_eq!(selected("other", text), [""; 0], "{text}");
    }
    for text in ["app=db", "app=db,tier=all", "tier=all,app!=web"] {
        assert_eq!(selected("ns", text), [""; 0], "{text}");
    }
}

fn undecodable(name: &str, version: &str) -> serde_json::Value {
    let mut pod = pod("ns", name, version);
    pod["spec"]["priority"] = "high".into();
    pod
}

#[tokio::test(start_paused = true)]
async fn a_watch_goes_on_after_an_undecodable_object() {
    let world = start(vec![
        page("5", "", &[undecodable("a", "1"), pod("ns", "b", "2")]),
        ended_watch(&[
            event("ADDED", undecodable("c", "6")),
            event("MODIFIED", undecodable("b", "6")),
        ]),
        open_watch(&[
            event("MODIFIED", pod("ns", "a", "7")),
            event("DELETED", undecodable("b", "8")),
        ]),
    ]);
    world.expect_changes(&["+b", "+a", "-b"]).await;
    assert_eq!(world.cache.missing(), [ObjectKey::new("ns", "c")]);
    let seen = world.script.seen();
    assert_eq!(seen.len(), 3, "no second list: {seen:?}");
    assert!(seen[2].query.contains("resourceVersion=6"), "{}", seen[2].query);
}

#[tokio::test(start_paused = true)]
async fn a_list_keeps_the_last_state_of_an_undecodable_object() {
    let mut successor = undecodable("b", "11");
    successor["metadata"]["uid"] = "other".into();
    let world = start(vec![
        page("5", "", &[pod("ns", "a", "1"), pod("ns", "b", "2")]),
        status(410, "Expired"),
        page("20", "", &[undecodable("a", "10"), successor, pod("ns", "c", "12")]),
    ]);
    world.expect_changes(&["+a", "+b", "-b", "+c"]).await;
    assert_eq!(world.cache.missing(), [ObjectKey::new("ns", "b")]);
    assert_eq!(world.names(), ["a", "c"]);
}
