//! The journal over a store in memory: packs, searches, limits and rewrites.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use rand::Rng;
use store_contract::{Error, KeyRange, RangeRequest, Store};

use super::keeper::{PACK_BYTES, PACK_RECORDS};
use super::{Action, Editor, Form, Journal, ROOT, Record, Search, Settings, Term};
use crate::clock::SystemSources;

const WEEK: Duration = Duration::from_secs(7 * 86_400);
const HOUR: i64 = 3_600_000_000;

pub(super) async fn store() -> Arc<dyn Store> {
    store::Embedded::open(store::Config::default()).await.expect("a store in memory")
}

pub(super) fn journal(store: &Arc<dyn Store>, max_bytes: u64) -> Journal {
    let settings = Settings { is_on: true, max_age: Some(WEEK), max_bytes, ..Settings::default() };
    Journal::new(store.clone(), None, settings, u64::MAX, Arc::new(SystemSources::default()))
}

/// Records a change of `name` that is `age` microseconds old, and returns its revision.
async fn write(journal: &Journal, name: &str, age: i64, former: impl Into<Bytes>) -> i64 {
    let time = journal.sources.now().as_microsecond() - age;
    let record = Record { time, name: name.into(), former: former.into(), ..Record::default() };
    let staged = journal.stage(&record, Form::choices(&record, 0)[0]).await.expect("staged");
    journal.store.put(staged.put).await.expect("written").header.revision
}

async fn found(journal: &Journal, search: Search) -> Vec<(i64, Option<Bytes>)> {
    let view = journal.view().await.expect("a view");
    let (mut cursor, mut all) = (view.search(search), Vec::new());
    while let Some(record) = cursor.next().await.expect("read") {
        all.push((record.revision, view.former(&record).await.expect("read")));
    }
    all.reverse();
    all
}

/// The number of the journal's keys, and their bytes.
async fn size(store: &Arc<dyn Store>) -> (usize, usize) {
    let all = RangeRequest { range: KeyRange::prefix(ROOT), ..RangeRequest::default() };
    let kvs = store.range(all).await.expect("read").kvs;
    (kvs.len(), kvs.iter().map(|kv| kv.value.len()).sum())
}

fn noise(length: usize) -> Vec<u8> {
    let mut bytes = vec![0; length];
    rand::rng().fill_bytes(&mut bytes);
    bytes
}

#[tokio::test]
async fn keepers_with_different_clocks_lose_and_repeat_no_record() {
    let store = store().await;
    let (servers, mut written) =
        ([journal(&store, u64::MAX), journal(&store, u64::MAX)], Vec::new());
    for number in 0..4 * PACK_RECORDS {
        let (late, former) = (number % 2, format!("state {number}"));
        let age = i64::try_from(late).expect("small") * 60_000_000;
        let revision = write(&servers[late], &(number % 7).to_string(), age, former.clone()).await;
        written.push((revision, Some(former.into())));
        if number % 300 == 0 {
            tokio::try_join!(servers[0].pack_all(), servers[1].pack_all()).expect("packed");
        }
    }
    servers[0].pack_all().await.expect("packed");
    assert_eq!(size(&store).await.0, 8, "four packs with their terms");
    assert_eq!(found(&servers[1], Search::all()).await, written);
    let of_one = Vec::from_iter(written.iter().skip(3).step_by(7).cloned());
    assert_eq!(found(&servers[1], Search::of([Term::object("", "3")])).await, of_one);
    let between = Search::all().after(written[500].0).before(written[1500].0);
    assert_eq!(found(&servers[1], between).await, written[501..1500]);

    let revision = store.current_revision();
    servers[0].pack_all().await.expect("nothing to pack");
    servers[0].trim(false).await.expect("nothing to drop");
    assert_eq!(store.current_revision(), revision, "an idle keeper writes nothing");
}

#[tokio::test(start_paused = true)]
async fn the_keeper_packs_also_what_trickles_in() {
    let store = store().await;
    let journal = Arc::new(journal(&store, u64::MAX));
    let trickle = async {
        for _ in 0..2 * PACK_RECORDS + 200 {
            write(&journal, "a", 0, "former").await;
            tokio::time::sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::select! {
        () = journal.clone().keep() => panic!("the keeper has ended"),
        () = trickle => assert!(size(&store).await.0 < PACK_RECORDS),
    }
}

#[tokio::test]
async fn expired_records_are_hidden_at_once_and_then_dropped() {
    let store = store().await;
    let journal = journal(&store, u64::MAX);
    write(&journal, "packed", 200 * HOUR, "old").await;
    write(&journal, "large", 180 * HOUR, noise(PACK_BYTES + 1)).await;
    let young = write(&journal, "young", HOUR, "new").await;
    assert_eq!(found(&journal, Search::all()).await, [(young, Some("new".into()))]);
    journal.pack_all().await.expect("packed");
    journal.trim(false).await.expect("trimmed");
    assert_eq!(size(&store).await.0, 4, "a record, the ledger and its marks");
    assert_eq!(found(&journal, Search::all()).await.len(), 1);
}

#[tokio::test]
async fn the_oldest_values_go_for_the_size_and_none_for_a_shortage_that_they_cannot_end() {
    const LIMIT: usize = 2 << 20;
    let store = store().await;
    let (journal, mut last) = (journal(&store, LIMIT as u64), 0);
    for number in 0..40 {
        last = write(
            &journal,
            "a",
            0,
            noise(if number % 10 == 0 { PACK_BYTES + 1 } else { 100 << 10 }),
        )
        .await;
        journal.pack_all().await.expect("packed");
        journal.trim(false).await.expect("trimmed");
        assert!(size(&store).await.1 <= LIMIT + PACK_BYTES + 4096);
    }
    let kept = found(&journal, Search::all()).await;
    let whole: Vec<_> = kept.iter().filter(|(_, former)| former.is_some()).collect();
    assert!((8..30).contains(&whole.len()), "{}", whole.len());
    assert_eq!(whole.last().map(|(revision, _)| *revision), Some(last));
    journal.trim(true).await.expect("trimmed");
    assert_eq!(found(&journal, Search::all()).await, kept);
}

#[tokio::test]
async fn a_full_store_gives_up_updates_and_keeps_an_older_deletion() {
    let mut config = store::Config::default();
    config.maintenance.quota_bytes = 32 << 20;
    let store: Arc<dyn Store> = store::Embedded::open(config).await.expect("a store in memory");
    let journal = journal(&store, 1 << 20);
    let mut revisions = Vec::new();
    for action in [Action::Deleted].into_iter().chain([Action::Updated; 40]) {
        let record = Record {
            time: journal.sources.now().as_microsecond(),
            action: action.into(),
            key: format!("{action:?}").into(),
            former: noise(50 << 10).into(),
            ..Record::default()
        };
        let staged = journal.stage(&record, Form::Inside).await.expect("staged");
        revisions.push(store.put(staged.put).await.expect("written").header.revision);
    }
    journal.pack_all().await.expect("packed");
    let filler = |key: String, bytes: usize| super::write::put(key.into(), vec![0; bytes].into());
    for number in 0..64 {
        let _ = store.put(filler(number.to_string(), 1 << 20)).await;
    }
    assert_eq!(store.put(filler("small".into(), 1)).await.err(), Some(Error::NoSpace));

    journal.trim(true).await.expect("trimmed");
    assert!(size(&store).await.1 <= 1 << 20);
    let kept = found(&journal, Search::all()).await;
    assert!(kept.iter().any(|(revision, former)| *revision == revisions[0] && former.is_some()));
}

struct Eraser;

#[async_trait]
impl Editor for Eraser {
    async fn edit(&mut self, record: &Record) -> Result<Option<Bytes>, Error> {
        Ok((record.name == "secret").then(Bytes::new))
    }
}

#[tokio::test]
async fn a_rewrite_reaches_fresh_large_and_packed_values_and_keeps_their_numbers() {
    let store = store().await;
    let (journal, mut expected) = (journal(&store, u64::MAX), Vec::new());
    for age in [50 * HOUR, 0] {
        expected.push((write(&journal, "secret", age, "a").await, None));
        expected.push((write(&journal, "secret", age, noise(PACK_BYTES + 1)).await, None));
        expected.push((write(&journal, "other", age, "b").await, Some("b".into())));
    }
    journal.pack_all().await.expect("packed");
    assert_eq!(
        journal.rewrite(&Search::of([Term::object("", "secret")]), &mut Eraser).await,
        Ok(4)
    );
    assert_eq!(found(&journal, Search::all()).await, expected);
    assert_eq!(
        journal.rewrite(&Search::of([Term::object("", "secret")]), &mut Eraser).await,
        Ok(0)
    );
}

#[tokio::test]
async fn a_mark_or_another_cluster_id_leaves_one_gap_after_the_newest_record() {
    let directory = tempfile::tempdir().expect("a directory");
    let mark = directory.path().join("replaced");
    for is_marked in [false, true] {
        let original = store().await;
        let mut server = journal(&original, u64::MAX);
        server.settings.replaced_mark = Some(mark.clone());
        server.open().await;
        let revision = write(&server, "a", 0, "1").await;
        let last = server.view().await.expect("a view").record(revision).await;
        server.open().await;
        assert_eq!(server.view().await.expect("a view").gap_after(0), None);

        if is_marked {
            std::fs::write(&mark, "").expect("written");
        } else {
            let all = RangeRequest { range: KeyRange::prefix(ROOT), ..RangeRequest::default() };
            server.store = store().await;
            for kv in original.range(all).await.expect("read").kvs {
                let copy = super::write::put(kv.key, kv.value.read().expect("whole"));
                server.store.put(copy).await.expect("written");
            }
        }
        server.open().await;
        write(&server, "a", 0, "2").await;
        server.open().await;

        let view = server.view().await.expect("a view");
        let gap = view.gap_after(0).expect("a gap");
        assert_eq!(gap.begin, last.expect("read").expect("a record").time);
        assert_eq!(view.gap_after(gap.end), None);
        assert!(view.reach(None).recorded <= gap.begin && view.reach(None).complete == gap.end);
        assert!(!mark.exists());
    }
}
