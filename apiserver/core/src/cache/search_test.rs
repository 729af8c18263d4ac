//! Indexed lists and routed watchers give what a plain scan gives, on seeded histories, and with little work.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::memory::Budget;
use bytes::Bytes;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::{Value, json};
use store_contract::KeyValue;

use super::allowance::Shares;
use super::contents::Contents;
use super::routes::Routes;
use super::selector_index::{MAX_IDLE_ROUNDS, MAX_INDEXES, SelectorIndexes};
use super::snapshot::MISSES_BEFORE_JUMP;
use super::{Attribute, Change, Clear, Entry, Interest, Matches, ResourceCache, Snapshot};
use crate::filter::Filter;
use crate::request::Query;

/// Label and field selectors.
const SELECTORS: [(&str, &str); 16] = [
    ("", ""),
    ("app=7", ""),
    ("app=none", ""),
    ("app in (3,20,11,none)", ""),
    ("app in (1,2,3),tier==0", ""),
    ("app=5,tier!=0", ""),
    ("rare", ""),
    ("rare=", ""),
    ("!rare,app>27", ""),
    ("", "status.phase=p3"),
    ("tier=1", "status.phase=p4"),
    ("app in (4,5)", "spec.nodeName=n1"),
    ("", "metadata.name=k77"),
    ("!app", ""),
    ("tier notin (0),rare notin (x)", "spec.nodeName!=n1,spec.nodeName!=n2"),
    ("", "metadata.namespace!=a-b,status.podIP!=x"),
];

type Model = BTreeMap<Bytes, Arc<Entry>>;

struct Pods {
    cache: Arc<ResourceCache>,
    shares: Shares,
    model: Model,
    revision: i64,
}

impl Pods {
    fn new() -> Self {
        let row = resources::resource::builtin().into_iter().find(|row| row.plural == "pods");
        Self {
            cache: Arc::new(ResourceCache::new(row.unwrap())),
            shares: Shares::of(Budget::default()),
            model: Model::new(),
            revision: 0,
        }
    }

    /// Pods whose label `instance` is their number.
    fn numbered(count: usize) -> Self {
        let mut pods = Self::new();
        for number in 0..count {
            let labels = json!({"app": "db", "instance": number.to_string()});
            pods.write("a", number, Some(json!({"metadata": {"labels": labels}})));
        }
        pods
    }

    fn write(&mut self, namespace: &str, number: usize, pod: Option<Value>) -> Change {
        self.revision += 1;
        let key = Bytes::from(format!("/registry/pods/{namespace}/k{number}"));
        let suffix = self.cache.suffix(&key);
        let stored = pod.map(|mut pod| {
            pod["apiVersion"] = "v1".into();
            pod["kind"] = "Pod".into();
            pod["metadata"]["namespace"] = namespace.into();
            pod["metadata"]["name"] = format!("k{number}").into();
            Clear::from(KeyValue {
                key: key.clone(),
                value: objects::object::encode(&pod).into(),
                mod_revision: self.revision,
                ..KeyValue::default()
            })
        });
        self.cache.apply(self.revision, &[(key, stored)], &self.shares);
        let current = self.cache.get(&suffix);
        let previous = match &current {
            Some(entry) => self.model.insert(suffix.clone(), entry.clone()),
            None => self.model.remove(&suffix),
        };
        Change::new(self.revision, suffix, current, previous)
    }

    fn write_any(&mut self, random: &mut StdRng) -> Change {
        let mut below = |end: usize| random.random_range(0..end);
        let mut labels = json!({"app": below(30).to_string(), "tier": below(2).to_string()});
        if below(25) == 0 {
            labels["rare"] = ["", "x"][below(2)].into();
        }
        let pod = json!({
            "metadata": {"labels": labels},
            "spec": {"nodeName": format!("n{}", below(3))},
            "status": {"phase": format!("p{}", below(20))},
        });
        self.write(["a", "a-b", "ab"][below(3)], below(250), (below(5) > 0).then_some(pod))
    }

    fn filter(&self, namespace: &str, labels: &str, fields: &str) -> Filter {
        let [labels, fields] =
            [labels, fields].map(|it| it.replace('=', "%3D").replace(' ', "%20"));
        let query = Query::parse(Some(&format!("labelSelector={labels}&fieldSelector={fields}")));
        Filter::new(&self.cache.row, &self.cache.row, namespace, &query).unwrap()
    }

    fn all_filters(&self) -> Vec<Filter> {
        let in_namespace = |it| SELECTORS.map(|(labels, fields)| self.filter(it, labels, fields));
        ["", "a"].into_iter().flat_map(in_namespace).collect()
    }

    fn list(&self, filter: &Filter) -> Matches {
        let (snapshot, _) = self.cache.snapshot_and_cursor(0, &filter.interest());
        snapshot.search(b"", None, 0, &|entry| filter.matches(entry))
    }
}

fn assert_pages_equal_a_scan(snapshot: &Snapshot, model: &Model, filter: &Filter, limit: usize) {
    let scanned = model.values().filter(|entry| filter.matches(entry));
    let expected: Vec<i64> = scanned.map(|entry| entry.mod_revision).collect();
    let (mut start, end) = filter.range();
    let mut listed = Vec::new();
    loop {
        let page = snapshot.search(&start, end.as_deref(), limit, &|entry| filter.matches(entry));
        listed.extend(page.entries.iter().map(|entry| entry.mod_revision));
        let Some(last) = page.stopped_at else { break };
        if filter.is_everything() {
            assert_eq!(snapshot.count_after(&last, end.as_deref()), expected.len() - listed.len());
        }
        if !snapshot.has_after(&last, end.as_deref()) {
            break;
        }
        start = [&last[..], b"\0"].concat();
    }
    assert_eq!(listed, expected, "{:?} at {}", filter.interest(), snapshot.revision);
}

/// The indexes are filled between the writes.
#[tokio::test]
async fn pages_of_any_revision_equal_a_scan() {
    for seed in 0..3 {
        let random = &mut StdRng::seed_from_u64(seed);
        let mut pods = Pods::new();
        let filters = pods.all_filters();
        for round in 0..12 {
            let past_revision = pods.revision;
            let past_model = pods.model.clone();
            for _ in 0..if round == 0 { 1000 } else { 60 } {
                pods.write_any(random);
                tokio::task::yield_now().await;
            }
            for filter in &filters {
                let interest = filter.interest();
                let limit = random.random_range(0..20);
                if random.random_ratio(1, 8) {
                    pods.cache.note_misses(&interest, usize::MAX);
                }
                let (newest, _) = pods.cache.snapshot_and_cursor(0, &interest);
                assert_pages_equal_a_scan(&newest, &pods.model, filter, limit);
                let past = pods.cache.snapshot_at(past_revision, &interest).unwrap();
                assert_pages_equal_a_scan(&past, &past_model, filter, limit);
            }
        }
        assert!(pods.list(&pods.filter("", "app=none", "")).misses <= MISSES_BEFORE_JUMP);
    }
}

#[tokio::test]
async fn an_index_spares_a_list_the_other_objects_while_it_is_used() {
    for count in [300, 3000] {
        let pods = Pods::numbered(count);
        let filter = pods.filter("a", "app=db,instance in (17,250)", "");
        pods.cache.note_misses(&filter.interest(), pods.list(&filter).misses);
        for _ in 0..count {
            tokio::task::yield_now().await;
        }
        for _ in 0..2 * MAX_IDLE_ROUNDS {
            pods.cache.age_indexes();
            let found = pods.list(&filter);
            assert_eq!((found.entries.len(), found.misses), (2, 3 * MISSES_BEFORE_JUMP));
        }
        (0..=MAX_IDLE_ROUNDS).for_each(|_| pods.cache.age_indexes());
        assert_eq!(pods.list(&filter).misses, count - 2);
    }
}

#[tokio::test]
async fn negations_get_an_index_too() {
    let mut pods = Pods::numbered(100);
    pods.write("a", 50, Some(json!({"status": {"phase": "Failed"}})));
    for (labels, fields) in [("!app", ""), ("app!=db", ""), ("", "status.phase!=")] {
        let filter = pods.filter("", labels, fields);
        pods.cache.note_misses(&filter.interest(), usize::MAX);
        for _ in 0..100 {
            tokio::task::yield_now().await;
        }
        let found = pods.list(&filter);
        assert_eq!((found.entries.len(), found.misses), (1, 2 * MISSES_BEFORE_JUMP));
    }
}

#[test]
fn a_resource_has_a_limit_of_indexes() {
    let mut indexes = SelectorIndexes::default();
    let added = (0..2 * MAX_INDEXES).filter(|at| indexes.add(&Attribute::Field(*at)));
    assert_eq!(added.count(), MAX_INDEXES);
}

#[test]
fn no_jump_passes_a_lost_object() {
    let pods = Pods::numbered(100);
    let filter = pods.filter("", "app=none", "");
    let mut contents = Contents::new(&pods.cache.row);
    assert!(contents.add_indexes(&filter.interest()) && contents.fill_indexes());
    for (key, entry) in &pods.model {
        contents.set(key, Some(entry));
    }
    let key = Bytes::from("a/k50");
    contents.set(&key, Some(&Arc::new(Entry::lost(&key, Bytes::new().into(), 1))));
    pods.cache.reset(contents, pods.revision);
    let found = pods.list(&filter);
    assert_eq!((found.entries.len(), found.misses), (1, 2 * MISSES_BEFORE_JUMP));
}

#[test]
fn a_write_wakes_the_watchers_that_a_scan_finds() {
    let random = &mut StdRng::seed_from_u64(0);
    let mut pods = Pods::new();
    let filters = pods.all_filters();
    let mut watchers: Vec<_> =
        filters.iter().map(|it| pods.cache.subscribe(it.interest())).collect();
    for _ in 0..2000 {
        // A selector may be filed under another term when it returns.
        let at = random.random_range(0..filters.len());
        watchers.remove(at);
        watchers.insert(at, pods.cache.subscribe(filters[at].interest()));
        let change = pods.write_any(random);
        for (at, (filter, watcher)) in filters.iter().zip(&watchers).enumerate() {
            let is_seen = change.seen_by(|entry| filter.matches(entry)).is_some();
            let is_woken = watcher.take().is_some();
            let (labels, _) = SELECTORS[at % SELECTORS.len()];
            let is_right = is_woken == is_seen || is_woken && labels.contains('!');
            assert!(is_right, "{:?}: {change:?}", filter.interest());
        }
    }
}

#[test]
fn a_write_does_not_visit_the_watchers_of_other_labels() {
    let mut pods = Pods::numbered(8);
    let mut routes = Routes::default();
    for number in 0..500 {
        for labels in [format!("app=db,instance={number}"), format!("owner-{number}")] {
            let interest = pods.filter("a", &labels, "").interest();
            let Interest::Matching(terms) = interest else { panic!("{interest:?}") };
            routes.insert(&terms);
        }
    }
    let change = pods.write("a", 7, None);
    assert_eq!((routes.candidates(&change).len(), routes.matching(&change).len()), (2, 1));
}
