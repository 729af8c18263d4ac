//! A property of cache and watch, tried on seeded histories: for any history, size of revisions, pace of
//! the client and point of resumption, a watch gives exactly the changes, or ends with 410.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use resources::Status;
use serde_json::{Value, json};
use store_contract::KeyValue;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::ring::BATCH_CHANGES;
use super::{Caches, Reflector, ResourceCache};
use crate::clock::SystemSources;
use crate::filter::Filter;
use crate::negotiation::{Form, MediaType};
use crate::registry::Kind;
use crate::request::Query;
use crate::table;
use crate::watch::{Beginning, Renderer, WatchStream, events};

const SEEDS: u64 = 24;
/// With the largest revision in each, these steps do not fill the ring.
const STEPS: usize = 60;
const LARGEST: usize = 2 * BATCH_CHANGES + 2;
const OBJECTS: usize = LARGEST + 10;
/// Changes in one revision: around the ends of batches.
const SIZES: [usize; 8] =
    [1, 1, 2, 3, BATCH_CHANGES - 1, BATCH_CHANGES, BATCH_CHANGES + 1, LARGEST];
/// Largest revisions that overflow the ring.
const FLOOD: usize = 65;
/// A few objects of this size end a batch by its bytes.
const PADDING: usize = 100 << 10;

/// A watch's namespace and query, and the same as a condition on an object's number and label.
type Selection = (&'static str, &'static str, fn(usize, bool) -> bool);

const SELECTIONS: [Selection; 4] = [
    ("", "", |_, _| true),
    ("a", "", |number, _| namespace(number) == "a"),
    ("", "labelSelector=marked%3Dtrue", |_, marked| marked),
    ("b", "fieldSelector=metadata.name%3Dk1", |number, _| number == 1),
];

fn namespace(number: usize) -> &'static str {
    ["a", "b"][number % 2]
}

/// A change in the model. A state is the object's label; `None` if it does not exist.
struct Step {
    revision: i64,
    number: usize,
    before: Option<bool>,
    after: Option<bool>,
}

impl Step {
    /// Type, name and revision of the event for a selection.
    fn event(&self, (_, _, selects): Selection) -> Option<(String, String, i64)> {
        let selected = |state: Option<bool>| state.is_some_and(|mark| selects(self.number, mark));
        let kind = match (selected(self.before), selected(self.after)) {
            (false, true) => "ADDED",
            (true, true) => "MODIFIED",
            (true, false) => "DELETED",
            (false, false) => return None,
        };
        Some((kind.to_owned(), format!("k{}", self.number), self.revision))
    }
}

/// The cache, and the model that it is compared with.
struct World {
    seed: u64,
    kind: Arc<Kind>,
    reflector: Arc<Reflector>,
    revision: i64,
    objects: BTreeMap<usize, (bool, KeyValue)>,
    history: Vec<Step>,
    /// True once the cache may lack history. Before that, 410 is a fault too.
    has_forgotten: bool,
}

impl World {
    fn new(seed: u64, reflector: Arc<Reflector>) -> Self {
        let rows = resources::resource::builtin();
        let row = rows.into_iter().find(|row| row.plural == "configmaps").unwrap();
        let kind = Arc::new(Kind::new(row.clone(), Arc::new(ResourceCache::new(row))));
        let (objects, history) = (BTreeMap::new(), Vec::new());
        Self { seed, kind, reflector, revision: 1, objects, history, has_forgotten: false }
    }

    /// Changes `count` objects in one revision. Other resources take some revisions in between.
    fn write(&mut self, random: &mut StdRng, count: usize) {
        self.revision += random.random_range(1..=2_i64);
        let (revision, first) = (self.revision, random.random_range(0..OBJECTS));
        let mut changes = Vec::new();
        for number in (first..first + count).map(|number| number % OBJECTS) {
            let (namespace, name) = (namespace(number), format!("k{number}"));
            let key = Bytes::from(format!("/registry/configmaps/{namespace}/{name}"));
            let before = self.objects.remove(&number).map(|(marked, _)| marked);
            let after =
                (before.is_none() || random.random_ratio(2, 3)).then(|| random.random_ratio(1, 2));
            let kv = after.map(|marked| {
                let padding = "x".repeat(if random.random_ratio(1, 300) { PADDING } else { 0 });
                let metadata = json!({"namespace": namespace, "name": name,
                    "labels": {"marked": marked.to_string()}});
                let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata,
                    "data": {"padding": padding}});
                let value = Bytes::from(objects::object::encode(&object));
                KeyValue { key: key.clone(), value, mod_revision: revision, ..KeyValue::default() }
            });
            self.objects.extend(after.zip(kv.clone()).map(|state| (number, state)));
            self.history.push(Step { revision, number, before, after });
            changes.push((key, kv));
        }
        self.kind.cache.apply(revision, &changes);
    }

    /// Loads the cache again, as after the store's history was lost.
    fn reload(&mut self) {
        let kvs: Vec<KeyValue> = self.objects.values().map(|(_, kv)| kv.clone()).collect();
        self.kind.cache.reset(&kvs, self.revision);
        self.has_forgotten = true;
    }

    /// A watch of the changes after `after`; for `None`, after a list.
    fn watch(&self, random: &mut StdRng, selection: Selection, after: Option<i64>) -> Client {
        let Kind { row, cache, .. } = &*self.kind;
        let filter = Filter::new(row, row, selection.0, &Query::parse(Some(selection.1))).unwrap();
        let subscription = cache.subscribe(filter.interest());
        let position = match after {
            Some(after) => cache
                .cursor_after(after)
                .map_err(|lagged| Status::too_old_resource_version(after, lagged.oldest)),
            None => {
                let (snapshot, cursor) = cache.snapshot_and_cursor(self.revision);
                assert_eq!(snapshot.objects.len(), self.objects.len(), "seed {}", self.seed);
                Ok((cursor, false))
            }
        };
        let after = after.unwrap_or(self.revision);
        let beginning = position.map(|(cursor, has_unread)| Beginning {
            initial: Vec::new(),
            cursor,
            has_unread,
            after,
        });
        let options = table::Options::parse(None, Arc::new(SystemSources::default())).unwrap();
        let watch = WatchStream {
            tap: None,
            cache: cache.clone(),
            subscription,
            reflector: self.reflector.clone(),
            conversion: None,
            filter,
            renderer: Renderer::new(self.kind.clone(), (Form::Objects, MediaType::Json), options),
            marks_end: false,
            bookmarks: false,
            deadline: Instant::now() + Duration::from_secs(random.random_range(1..=4_u64)),
            stopping: CancellationToken::new(),
        };
        let next = self.history.partition_point(|step| step.revision <= after);
        Client { selection, events: events(watch, beginning).boxed(), seen: after, next }
    }
}

/// What the histories have come across.
#[derive(Debug, Default)]
struct Tally {
    events: usize,
    resumed: usize,
    expired: usize,
}

/// A client that resumes after the last version that it saw, as an informer does.
struct Client {
    selection: Selection,
    events: BoxStream<'static, Bytes>,
    seen: i64,
    /// Position in the history after the last event.
    next: usize,
}

impl Client {
    /// Reads up to `most` events, and compares each with the history.
    fn read(&mut self, world: &World, random: &mut StdRng, most: usize, tally: &mut Tally) {
        let (seed, selection) = (world.seed, self.selection);
        for _ in 0..most {
            let rest = world.history.iter().enumerate().skip(self.next);
            let mut rest = rest.filter_map(|(at, step)| Some((at, step.event(selection)?)));
            let due = rest.next();
            let frame = match self.events.next().now_or_never() {
                Some(Some(frame)) => frame,
                Some(None) => {
                    let is_whole = due.as_ref().is_none_or(|(_, event)| event.2 > self.seen);
                    assert!(is_whole, "seed {seed}: the watch ended within a revision: {due:?}");
                    tally.resumed += 1;
                    *self = world.watch(random, selection, Some(self.seen));
                    continue;
                }
                None => {
                    assert_eq!(due, None, "seed {seed}: the watch holds an event back");
                    return;
                }
            };
            let event: Value = serde_json::from_slice(&frame).unwrap();
            if event["type"] == "ERROR" {
                assert!(
                    world.has_forgotten && event["object"]["code"] == 410,
                    "seed {seed}: {event}"
                );
                tally.expired += 1;
                *self = world.watch(random, selection, None);
                continue;
            }
            let text = |value: &Value| value.as_str().unwrap().to_owned();
            let metadata = &event["object"]["metadata"];
            self.seen = text(&metadata["resourceVersion"]).parse().unwrap();
            let got = (text(&event["type"]), text(&metadata["name"]), self.seen);
            let Some((at, mut expected)) = due else {
                panic!("seed {seed}: {got:?} never happened")
            };
            if expected.0 == "DELETED" && rest.next().is_some_and(|(_, next)| next.2 == expected.2)
            {
                expected.2 -= 1;
            }
            assert_eq!(got, expected, "seed {seed}");
            self.next = at + 1;
            tally.events += 1;
        }
    }
}

async fn try_history(mut world: World, tally: &mut Tally) {
    let random = &mut StdRng::seed_from_u64(world.seed);
    let (floods, reloads) = (world.seed % 12 == 1, world.seed % 4 == 2);
    let mut clients = SELECTIONS.map(|selection| world.watch(random, selection, None));
    for step in 0..STEPS {
        if floods && step == STEPS / 2 {
            (0..FLOOD).for_each(|_| world.write(random, LARGEST));
            world.has_forgotten = true;
        }
        let size = SIZES[random.random_range(0..SIZES.len())];
        let client = &mut clients[random.random_range(0..SELECTIONS.len())];
        match random.random_range(0..20_u32) {
            0..=6 => world.write(random, size),
            7..=14 => client.read(&world, random, size, tally),
            15..=17 => tokio::time::advance(Duration::from_secs(1)).await,
            18 if reloads => world.reload(),
            _ => {
                let after = random.random_range(1..=world.revision);
                *client = world.watch(random, client.selection, Some(after));
            }
        }
    }
    for client in &mut clients {
        client.read(&world, random, usize::MAX, tally);
    }
}

/// Only bookmarks ask it.
async fn reflector() -> Arc<Reflector> {
    let store = store::Embedded::open(store::Config::default()).await.unwrap();
    Arc::new(Reflector::new(store, Caches::new()))
}

#[tokio::test]
async fn a_watch_that_breaks_between_the_deletions_of_a_revision_loses_none() {
    let (mut world, random) = (World::new(0, reflector().await), &mut StdRng::seed_from_u64(0));
    tokio::time::pause();
    world.write(random, LARGEST);
    let gone: Vec<_> = world.objects.values().map(|(_, kv)| (kv.key.clone(), None)).collect();
    world.kind.cache.apply(world.revision + 1, &gone);
    for selection in SELECTIONS {
        let mut versions = |after| {
            let mut events = world.watch(random, selection, Some(after)).events;
            let frames = std::iter::from_fn(|| events.next().now_or_never()?);
            let events = frames.map(|frame| serde_json::from_slice::<Value>(&frame).unwrap());
            let version = |event: Value| {
                event["object"]["metadata"]["resourceVersion"].as_str()?.parse::<i64>().ok()
            };
            events.map(|event| version(event).unwrap()).collect::<Vec<_>>()
        };
        let all = versions(world.revision);
        let selected = world.objects.iter().filter(|(at, (mark, _))| selection.2(**at, *mark));
        assert_eq!(all.len(), selected.count());
        for (at, version) in all.iter().enumerate() {
            let expected = if at + 1 == all.len() { 0 } else { all.len() };
            assert_eq!(versions(*version).len(), expected, "{}: after {at}", selection.1);
        }
    }
}

#[tokio::test]
async fn a_watch_gives_exactly_the_changes_or_ends_with_410() {
    let reflector = reflector().await;
    tokio::time::pause();
    let mut tally = Tally::default();
    for seed in 0..SEEDS {
        try_history(World::new(seed, reflector.clone()), &mut tally).await;
    }
    assert!(tally.events > 10_000 && tally.resumed > 20 && tally.expired > 2, "{tally:?}");
}
