//! Differences, thinning and the reach, against a model that keeps every value.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use bytes::Bytes;
use rand::distr::{Alphanumeric, SampleString};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use serde_json::json;
use store_contract::{KeyRange, RequestOp, Txn};

use super::journal_test::{journal, store};
use super::keeper::delete;
use super::keys::Folder;
use super::write::put;
use super::{Action, Form, Journal, Record, Search, Term};

const ROOM: u64 = 512 << 10;

struct Model {
    journal: Journal,
    dice: StdRng,
    present: BTreeMap<Bytes, Bytes>,
    /// With their whole values.
    records: Vec<Record>,
}

impl Model {
    async fn new(seed: u64) -> Self {
        let journal = journal(&store().await, ROOM);
        journal.open().await;
        let dice = StdRng::seed_from_u64(seed);
        Self { journal, dice, present: BTreeMap::new(), records: Vec::new() }
    }

    fn text(&mut self, length: usize) -> String {
        Alphanumeric.sample_string(&mut self.dice, length)
    }

    async fn commit(&self, success: Vec<RequestOp>) -> i64 {
        self.journal.store.txn(Txn { success, ..Txn::default() }).await.unwrap().header.revision
    }

    /// Writes or deletes `NAMESPACE/NAME`. A write is followed by one of the status, without a record.
    async fn change(&mut self, path: &str, text: Option<&str>) {
        let key = Bytes::from(path.to_owned());
        let (namespace, name) = path.split_once('/').unwrap();
        let former = self.present.remove(&key);
        let action = match (&former, text) {
            (None, None) => return,
            (None, Some(_)) => Action::Created,
            (Some(_), Some(_)) => Action::Updated,
            (Some(_), None) => Action::Deleted,
        };
        let whole = Record {
            time: self.journal.sources.now().as_microsecond(),
            action: action.into(),
            user: name[..1].to_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            key: key.clone(),
            former: former.unwrap_or_default(),
            ..Record::default()
        };
        let value = |status: u32| Bytes::from(json!({"data": text, "status": status}).to_string());
        let record = Arc::new(whole.clone()).relative_to(value(0), self.dice.random()).await;
        let is_apart = action != Action::Created && self.dice.random_ratio(1, 20);
        let form = if is_apart { Form::Apart } else { Form::Inside };
        let staged = self.journal.stage(&record, form).await.unwrap();
        let write = if text.is_some() {
            let reported = value(self.dice.random());
            self.present.insert(key.clone(), reported.clone());
            RequestOp::Put(put(key, reported))
        } else {
            delete(KeyRange::single(key))
        };
        let revision = self.commit(vec![write, RequestOp::Put(staged.put)]).await;
        self.records.push(Record { revision, ..whole });
    }

    /// Races the keepers of two servers, and then lets one finish.
    async fn tidy(&self) {
        let peer = journal(&self.journal.store, ROOM);
        tokio::try_join!(self.journal.pack_all(), peer.pack_all()).unwrap();
        tokio::try_join!(self.journal.trim(false), peer.trim(false)).unwrap();
        self.journal.pack_all().await.unwrap();
        self.journal.trim(false).await.unwrap();
    }

    /// Checks the state just before each change, and returns the revisions of those that are known.
    async fn check(&self) -> HashSet<i64> {
        let view = self.journal.view().await.unwrap();
        let mut known = HashSet::new();
        for record in self.records.iter().rev() {
            let revision = record.revision;
            let reach = view.reach(Some(&record.namespace));
            let moment = Record { revision: revision - 1, ..record.clone() };
            let next = view.successor(&moment).await.unwrap();
            let is_kept = next.as_ref().is_some_and(|next| next.revision == revision);
            if !is_kept && record.time < reach.recorded {
                continue;
            }
            let next = next.expect("a trace of the change");
            if next.is_thinned {
                let from = if record.ends_object() { reach.deletions } else { reach.complete };
                assert!(record.time < from, "the reach hides the loss of {revision}");
                continue;
            }
            let former = view.former(&next).await.unwrap().unwrap_or_default();
            assert!(is_kept && former == record.former, "the state before {revision}");
            known.insert(revision);
        }
        known
    }
}

#[tokio::test]
async fn each_state_is_exact_or_known_to_be_thinned_and_quiet_objects_keep_theirs() {
    let seed = std::env::var("PROPTEST_RNG_SEED").map_or(127, |it| it.parse().expect("a seed"));
    println!("seed {seed}");
    let mut model = Model::new(seed).await;
    for path in ["quiet/q", "busy/q"] {
        let text = model.text(2000);
        for state in [Some(&text[..]), Some(&text[1..]), None] {
            model.change(path, state).await;
        }
    }
    let quiet: HashSet<i64> = model.records.iter().map(|record| record.revision).collect();
    let mut texts = [model.text(6000), model.text(6000), model.text(6000)];
    for step in 1..=900 {
        let number = model.dice.random_range(0..texts.len());
        let path = ["busy/a", "other/b", "other/c"][number];
        let text = &mut texts[number];
        match model.dice.random_range(0..20) {
            0 => model.change(path, None).await,
            1..5 => {
                let path = format!("busy/job-{step}");
                let text = model.text(6000);
                model.change(&path, Some(&text)).await;
                model.change(&path, None).await;
            }
            5..10 => *text = model.text(6000),
            _ => text.insert(model.dice.random_range(0..6000), '!'),
        }
        model.change(path, Some(text.as_str())).await;
        if step % 50 == 0 {
            model.tidy().await;
            let packs = model.journal.pack_names().await.unwrap();
            assert!(packs.iter().map(|name| name.bytes.unsigned_abs()).sum::<u64>() <= ROOM);
        }
        if step % 450 == 0 {
            let known = model.check().await;
            assert!(known.is_superset(&quiet) && known.len() < model.records.len());
        }
    }
}

#[tokio::test]
async fn the_reach_shows_the_losses_of_writers_that_keep_no_ledger() {
    let mut model = Model::new(0).await;
    for _ in 0..8 {
        let text = model.text(200_000);
        model.change("a/a", Some(&text)).await;
    }
    let journal = &model.journal;
    journal.pack_all().await.unwrap();
    let recorded = async || journal.view().await.unwrap().reach(None).recorded;
    assert!(recorded().await <= model.records[0].time);

    let oldest = journal.pack_names().await.unwrap()[0];
    let ranges = [Folder::Packs, Folder::Terms].map(|it| journal.keys.through(it, oldest.last));
    model.commit(ranges.map(delete).to_vec()).await;
    let first = model.records.iter().find(|record| record.revision > oldest.last).unwrap();
    assert_eq!(recorded().await, first.time);

    model.commit(vec![journal.gap().unwrap()]).await;
    journal.open().await;
    let resumed = recorded().await;
    assert!(resumed > model.records[7].time);
    journal.open().await;
    assert_eq!(recorded().await, resumed);
}

#[tokio::test]
async fn the_chains_of_many_objects_share_their_reads_of_packs() {
    const OBJECTS: usize = 20;
    let mut model = Model::new(1).await;
    let text = model.text(2000);
    for round in 0..60 {
        for object in 0..OBJECTS {
            model.change(&format!("busy/o{object}"), Some(&text[round..])).await;
        }
    }
    model.journal.pack_all().await.unwrap();
    let view = model.journal.view().await.unwrap();
    let updates = &model.records[OBJECTS..2 * OBJECTS];
    let wanted: Vec<_> =
        updates.iter().map(|it| (Term::object("busy", &it.name), it.revision)).collect();
    view.prefetch(&wanted).await.unwrap();
    for whole in updates {
        let record = view.record(whole.revision).await.unwrap().unwrap();
        assert_eq!(view.former(&record).await.unwrap().unwrap(), whole.former);
    }
    let reads = view.pack_reads.load(std::sync::atomic::Ordering::Relaxed);
    assert!((1..4 * OBJECTS).contains(&reads), "{reads}");
}

#[tokio::test]
async fn a_second_search_for_an_object_reads_no_pack() {
    let mut model = Model::new(2).await;
    for round in 0..600 {
        model.change(&format!("busy/o{}", round % 40), Some("text")).await;
    }
    model.journal.pack_all().await.unwrap();
    let view = model.journal.view().await.unwrap();
    let reads = || view.pack_reads.load(std::sync::atomic::Ordering::Relaxed);
    for (names, after, expected_reads) in
        [(vec!["o1", "o2"], 300, 1), (vec!["o1"], 0, 1), (vec!["o2", "o3"], 0, 2)]
    {
        let after = model.records[after].revision;
        let terms = names.iter().map(|name| Term::object("busy", name));
        let mut cursor = view.search(Search::of(terms).after(after));
        for record in model.records.iter().rev() {
            if record.revision > after && names.contains(&&*record.name) {
                assert_eq!(cursor.next().await.unwrap().unwrap().revision, record.revision);
            }
        }
        assert!(cursor.next().await.unwrap().is_none());
        assert_eq!(reads(), expected_reads, "{names:?}");
    }
}
