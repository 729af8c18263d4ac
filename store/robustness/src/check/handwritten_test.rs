//! Tests of the checkers with short handwritten histories, each with one violation.

use super::*;
use crate::history::*;

const SECOND: u64 = 1_000_000_000;

/// Builds a history of sequential requests, one per second.
#[derive(Default)]
struct HistoryBuilder {
    lines: Vec<Line>,
    operations: u64,
}

impl HistoryBuilder {
    fn line(&mut self, what: What) {
        let at = self.lines.len() as u64 * SECOND;
        self.lines.push(Line { at, what });
    }

    fn invoke(&mut self, request: Request) -> u64 {
        self.operations += 1;
        let (op, member) = (self.operations, "m1".to_owned());
        self.line(What::Invoke { op, client: op, member, request });
        op
    }

    fn answer(&mut self, op: u64, revision: i64, body: Body) {
        let outcome = Outcome::Done(Response { revision, body });
        self.line(What::Return { op, outcome });
    }

    fn done(mut self, request: Request, revision: i64, body: Body) -> Self {
        let op = self.invoke(request);
        self.answer(op, revision, body);
        self
    }

    fn refused(mut self, request: Request, refusal: Refusal) -> Self {
        let op = self.invoke(request);
        self.line(What::Return { op, outcome: Outcome::Refused(refusal) });
        self
    }

    fn unanswered(mut self, request: Request) -> Self {
        self.invoke(request);
        self
    }

    fn put(self, key: &str, value: &str, lease: i64, revision: i64) -> Self {
        self.done(put(key, value, lease), revision, Body::Put { prev_kv: None })
    }

    fn revoke(self, revision: i64) -> Self {
        self.done(Request::LeaseRevoke { id: 7 }, revision, Body::LeaseRevoke)
    }

    fn keep_alive(self, ttl: i64) -> Self {
        self.done(Request::LeaseKeepAlive { id: 7 }, 1, Body::LeaseKeepAlive { id: 7, ttl })
    }

    fn watch(mut self, start_revision: i64, answers: Vec<WatchAnswer>) -> Self {
        self.line(What::WatchOpened {
            watch: 1,
            client: 1,
            member: "m1".to_owned(),
            key: "a".to_owned(),
            end: Some("\0".to_owned()),
            start_revision,
            prev_kv: false,
            continues: None,
        });
        self.line(What::WatchAnswered { watch: 1, answer: WatchAnswer::Created { revision: 1 } });
        for answer in answers {
            self.line(What::WatchAnswered { watch: 1, answer });
        }
        self
    }

    fn kinds(&self) -> Vec<Kind> {
        let verdict = check(&self.lines, &Options::default());
        let kinds = verdict.violations.iter().map(|violation| violation.kind);
        kinds.filter(|kind| *kind != Kind::NotLinearizable).collect()
    }
}

fn put(key: &str, value: &str, lease: i64) -> Request {
    let (key, value) = (key.to_owned(), value.to_owned());
    Request::Put(Put { key, value, lease, prev_kv: false })
}

fn delete(key: &str) -> Request {
    Request::Delete(Delete { key: key.to_owned(), end: None, prev_kv: false })
}

fn read(key: &str, revision: i64) -> Request {
    let key = key.to_owned();
    Request::Range(Range { key, revision, ..Range::default() })
}

#[test]
fn many_unanswered_writes_are_told_apart_by_a_later_read() {
    // Twelve of them were done, and the twelve that are tried first were not.
    let keys: Vec<String> = (0..24).map(|number| format!("k{number}")).collect();
    let mut history = HistoryBuilder::default();
    for (key, revision) in keys.iter().zip(2..) {
        history = history.put(key, key, 0, revision);
    }
    for key in &keys {
        history = history.unanswered(delete(key));
    }
    for (key, revision) in keys[..12].iter().zip(2..) {
        history = history.done(read(key, 0), 37, found(key, key, revision));
    }
    assert_eq!(history.kinds(), []);
}

fn nothing() -> Body {
    Body::Range { kvs: Vec::new(), count: 0, more: false }
}

fn shown(key: &str, value: &str, revision: i64) -> KeyValue {
    KeyValue {
        key: key.to_owned(),
        value: value.to_owned(),
        create_revision: revision,
        mod_revision: revision,
        version: 1,
        lease: 0,
    }
}

fn found(key: &str, value: &str, revision: i64) -> Body {
    Body::Range { kvs: vec![shown(key, value, revision)], count: 1, more: false }
}

fn events(events: Vec<(bool, KeyValue)>) -> WatchAnswer {
    let revision = events.last().map_or(0, |(_, kv)| kv.mod_revision);
    let events = events.into_iter().map(|(delete, kv)| Event { delete, kv, prev_kv: None });
    WatchAnswer::Events { revision, events: events.collect() }
}

fn deletion(key: &str, mod_revision: i64) -> (bool, KeyValue) {
    (true, KeyValue { key: key.to_owned(), mod_revision, ..KeyValue::default() })
}

fn history() -> HistoryBuilder {
    HistoryBuilder::default()
}

/// A history that begins with the grant of lease 7.
fn grant(ttl: i64) -> HistoryBuilder {
    history().done(Request::LeaseGrant { id: 7, ttl }, 1, Body::LeaseGrant { id: 7, ttl })
}

#[test]
fn valid_histories() {
    for (name, history) in [
        ("an unanswered put that shows", {
            let history = history().unanswered(put("a", "1", 0));
            history.done(read("a", 0), 2, found("a", "1", 2))
        }),
        ("an unanswered put that does not show", {
            let history = history().unanswered(put("a", "1", 0));
            history.done(read("a", 0), 1, nothing()).put("b", "2", 0, 2)
        }),
        ("an unanswered put that only left a revision", {
            let kvs = vec![KeyValue { create_revision: 2, version: 2, ..shown("a", "2", 3) }];
            let history = history().unanswered(put("a", "1", 0)).put("a", "2", 0, 3);
            history.done(read("a", 0), 3, Body::Range { kvs, count: 1, more: false })
        }),
        ("an unanswered deletion, seen by a watch", {
            let history = history().put("a", "1", 0, 2).unanswered(delete("a"));
            let put = (false, shown("a", "1", 2));
            history.watch(1, vec![events(vec![put]), events(vec![deletion("a", 3)])])
        }),
        ("a lease that ran out in time", {
            let history = grant(1).put("a", "1", 7, 2);
            history.done(read("a", 0), 3, nothing())
        }),
        ("a revoked lease", {
            let history = grant(100).put("a", "1", 7, 2).revoke(3);
            history.refused(put("a", "2", 7), Refusal::LeaseNotFound)
        }),
    ] {
        assert_eq!(history.kinds(), [], "{name}");
    }
}

#[test]
fn invalid_histories() {
    for (name, history, kind) in [
        (
            "a read after a write does not see it",
            history().put("a", "1", 0, 2).done(read("a", 0), 1, nothing()),
            Kind::StaleRead,
        ),
        (
            "a write that a read of its revision does not see",
            history().put("a", "1", 0, 2).done(read("a", 0), 2, nothing()),
            Kind::LostWrite,
        ),
        (
            "a write that a complete watch does not see",
            {
                let history = history().put("a", "1", 0, 2).put("b", "2", 0, 3);
                history.watch(2, vec![events(vec![(false, shown("b", "2", 3))])])
            },
            Kind::LostWrite,
        ),
        (
            "two writes at one revision",
            history().put("a", "1", 0, 2).put("b", "2", 0, 2),
            Kind::RevisionClaimedTwice,
        ),
        (
            "a write below what was seen",
            history().put("a", "1", 0, 3).put("b", "2", 0, 2),
            Kind::WriteOutOfOrder,
        ),
        (
            "a deletion that nobody asked for",
            {
                let history = history().put("a", "1", 0, 2).put("b", "2", 0, 4);
                let written = (false, shown("a", "1", 2));
                let deletes = vec![events(vec![written]), events(vec![deletion("a", 3)])];
                // The last request may have been applied, but cannot explain the deletion.
                history.unanswered(put("c", "3", 0)).watch(1, deletes)
            },
            Kind::UnexplainedChange,
        ),
        (
            "a lease that ends before its time",
            grant(1000).put("a", "1", 7, 2).done(read("a", 0), 3, nothing()),
            Kind::EarlyExpiry,
        ),
        ("a lease that nobody granted", history().put("a", "1", 7, 2), Kind::UnknownLease),
        (
            "a revoked lease that is used",
            grant(1000).revoke(1).put("a", "1", 7, 2),
            Kind::LeaseAfterEnd,
        ),
        (
            "a revoked lease that is kept alive",
            grant(1000).revoke(1).keep_alive(1000),
            Kind::LeaseAfterEnd,
        ),
        ("a lease that is there and denied", grant(1000).keep_alive(0), Kind::WrongRefusal),
        (
            "a read below the compaction",
            history()
                .put("a", "1", 0, 2)
                .put("b", "2", 0, 3)
                .done(Request::Compact { revision: 3 }, 3, Body::Compact)
                .done(read("a", 2), 3, found("a", "1", 2)),
            Kind::ReadBelowCompaction,
        ),
        (
            "a read above the compaction that is refused",
            history()
                .put("a", "1", 0, 2)
                .put("b", "2", 0, 3)
                .done(Request::Compact { revision: 2 }, 3, Body::Compact)
                .refused(read("a", 2), Refusal::Compacted),
            Kind::UnaskedCompaction,
        ),
        (
            "a watch from the compaction on that is ended",
            history()
                .put("a", "1", 0, 2)
                .done(Request::Compact { revision: 2 }, 2, Body::Compact)
                .watch(2, vec![WatchAnswer::Compacted { compact_revision: 2 }]),
            Kind::WatchWronglyCompacted,
        ),
        (
            "a request that is answered twice",
            {
                let mut history = history().put("a", "1", 0, 2);
                history.answer(1, 2, Body::Put { prev_kv: None });
                history
            },
            Kind::MalformedHistory,
        ),
    ] {
        let kinds = history.kinds();
        assert!(kinds.contains(&kind), "{name} is {kind}, not {kinds:?}");
    }
}
