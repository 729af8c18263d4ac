//! A property of cache and watch, tried on seeded histories: for any history, size of revisions, pace of
//! the client, length of the ring and point of resumption, a watch gives exactly the changes. It ends with
//! 410 only if the store has lost them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use base::memory::Budget;
use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{FutureExt, StreamExt};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use resources::Status;
use serde_json::{Value, json};
use store_contract::{Event, EventType, KeyValue};
use tokio::task::coop::unconstrained;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::allowance::Shares;
use super::contents::Contents;
use super::history_test::History;
use super::replay::MAX_REPLAYS;
use super::ring::BATCH_CHANGES;
use super::{Caches, Clear, Interest, Reflector, ResourceCache, Source};
use crate::clock::SystemSources;
use crate::filter::Filter;
use crate::negotiation::{Form, MediaType};
use crate::registry::Kind;
use crate::request::Query;
use crate::table;
use crate::watch::{Beginning, Renderer, WatchStream, events};

const SEEDS: u64 = 24;
const STEPS: usize = 60;
const LARGEST: usize = 2 * BATCH_CHANGES + 2;
const OBJECTS: usize = LARGEST + 10;
/// Changes in one revision: around the ends of batches.
const SIZES: [usize; 8] =
    [1, 1, 2, 3, BATCH_CHANGES - 1, BATCH_CHANGES, BATCH_CHANGES + 1, LARGEST];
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
    store: Arc<History>,
    /// Only bookmarks and replays ask it.
    reflector: Arc<Reflector>,
    shares: Shares,
    revision: i64,
    objects: BTreeMap<usize, (bool, KeyValue)>,
    history: Vec<Step>,
    /// True once history may be lost. Before that, 410 is a fault too.
    has_forgotten: bool,
}

impl World {
    fn new(seed: u64) -> Self {
        let rows = resources::resource::builtin();
        let row = rows.into_iter().find(|row| row.plural == "configmaps").unwrap();
        let kind = Arc::new(Kind::new(row.clone(), Arc::new(ResourceCache::new(row))));
        let (objects, history) = (BTreeMap::new(), Vec::new());
        let (store, budget) = (Arc::new(History::default()), Budget::from_bytes(1 << 30));
        let source = Source { store: store.clone(), encryption: None };
        let reflector = Arc::new(Reflector::new(source, Caches::new(), budget, u64::MAX));
        let (shares, has_forgotten) = (Shares::of(budget), false);
        Self { seed, kind, store, reflector, shares, revision: 1, objects, history, has_forgotten }
    }

    /// Changes `count` objects in one revision. Other resources take some revisions in between.
    fn write(&mut self, random: &mut StdRng, count: usize) {
        self.revision += random.random_range(1..=2_i64);
        let (revision, first) = (self.revision, random.random_range(0..OBJECTS));
        let (mut changes, mut events) = (Vec::new(), Vec::new());
        for number in (first..first + count).map(|number| number % OBJECTS) {
            let (namespace, name) = (namespace(number), format!("k{number}"));
            let key = Bytes::from(format!("/registry/configmaps/{namespace}/{name}"));
            let (before, previous) = self.objects.remove(&number).unzip();
            let version = previous.as_ref().map_or(1, |kv| kv.version + 1);
            let empty = KeyValue {
                key: key.clone(),
                mod_revision: revision,
                version,
                ..KeyValue::default()
            };
            let after =
                (before.is_none() || random.random_ratio(2, 3)).then(|| random.random_ratio(1, 2));
            let kv = after.map(|marked| {
                let padding = "x".repeat(if random.random_ratio(1, 300) { PADDING } else { 0 });
                let metadata = json!({"namespace": namespace, "name": name,
                    "labels": {"marked": marked.to_string()}});
                let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata,
                    "data": {"padding": padding}});
                let value = objects::object::encode(&object).into();
                KeyValue { value, ..empty.clone() }
            });
            self.objects.extend(after.zip(kv.clone()).map(|state| (number, state)));
            self.history.push(Step { revision, number, before, after });
            events.push(Event {
                event_type: if kv.is_some() { EventType::Put } else { EventType::Delete },
                kv: Arc::new(kv.clone().unwrap_or(empty)),
                prev_kv: previous.map(Arc::new),
            });
            changes.push((key, kv.map(Clear::from)));
        }
        self.store.add(revision, events);
        self.kind.cache.apply(revision, &changes, &self.shares);
    }

    /// Drops the oldest changes of the ring, or all.
    fn shorten_ring(&self, random: &mut StdRng) {
        let weight = self.kind.cache.ring_weight() * random.random_range(0..2_usize) / 4;
        self.kind.cache.shorten_ring(|ring| ring.drop_while(|it| it.weight() > weight));
    }

    fn compact(&mut self, random: &mut StdRng) {
        self.store.forget_before(random.random_range(1..=self.revision));
        self.has_forgotten = true;
    }

    /// Loads the cache again, as after the store's history was lost.
    fn reload(&mut self) {
        let cache = &self.kind.cache;
        let mut objects = Contents::new(&cache.row);
        for (_, kv) in self.objects.values() {
            cache.load(&mut objects, &Clear::from(kv.clone()), &self.shares);
        }
        cache.reset(objects, self.revision);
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
                let (snapshot, cursor) =
                    cache.snapshot_and_cursor(self.revision, &Interest::Everything);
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
            joins_initial: false,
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
    replays: usize,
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
    let (shortens, reloads, compacts) =
        (world.seed % 2 == 1, world.seed % 4 == 2, world.seed % 6 == 1);
    let mut clients = SELECTIONS.map(|selection| world.watch(random, selection, None));
    for _ in 0..STEPS {
        if shortens && random.random_ratio(1, 4) {
            world.shorten_ring(random);
        }
        let size = SIZES[random.random_range(0..SIZES.len())];
        let client = &mut clients[random.random_range(0..SELECTIONS.len())];
        match random.random_range(0..20_u32) {
            0..=6 => world.write(random, size),
            7..=14 => client.read(&world, random, size, tally),
            15..=17 => tokio::time::advance(Duration::from_secs(1)).await,
            18 if reloads => world.reload(),
            18 if compacts => world.compact(random),
            _ => {
                let after = random.random_range(1..=world.revision);
                *client = world.watch(random, client.selection, Some(after));
            }
        }
    }
    for client in &mut clients {
        client.read(&world, random, usize::MAX, tally);
    }
    tally.replays += world.store.watches();
}

#[tokio::test]
async fn a_watch_that_breaks_between_the_deletions_of_a_revision_loses_none() {
    let (mut world, random) = (World::new(0), &mut StdRng::seed_from_u64(0));
    tokio::time::pause();
    world.write(random, LARGEST);
    let gone: Vec<_> = world.objects.values().map(|(_, kv)| (kv.key.clone(), None)).collect();
    world.kind.cache.apply(world.revision + 1, &gone, &world.shares);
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
async fn clients_that_stop_reading_keep_no_other_from_the_history() {
    let (mut world, random) = (World::new(0), &mut StdRng::seed_from_u64(0));
    tokio::time::pause();
    world.write(random, LARGEST);
    world.kind.cache.shorten_ring(|ring| ring.drop_while(|it| it.weight() > 0));
    let mut stalled = Vec::new();
    for _ in 0..=MAX_REPLAYS {
        let mut events = world.watch(random, SELECTIONS[0], Some(1)).events;
        let first: Value = serde_json::from_slice(&events.next().await.unwrap()).unwrap();
        assert_eq!(first["type"], "ADDED", "{first}");
        stalled.push(events);
    }
    assert_eq!(world.store.watches(), MAX_REPLAYS + 1);
}

#[tokio::test]
async fn a_watch_gives_exactly_the_changes_or_ends_with_410() {
    tokio::time::pause();
    let mut tally = Tally::default();
    for seed in 0..SEEDS {
        // Else the runtime makes the store's channel wait after some items.
        unconstrained(try_history(World::new(seed), &mut tally)).await;
    }
    assert!(tally.events > 5_000 && tally.resumed > 20, "{tally:?}");
    assert!(tally.expired > 2 && tally.replays > 20, "{tally:?}");
}
