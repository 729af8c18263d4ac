//! Linearizability search: looks for an order of the operations that agrees with real time and in
//! which the model gives every answer.
//!
//! The algorithm is Wing and Gong's with Lowe's memoization: depth first over the possible next
//! operations, never twice from the same set of operations and the same state. It does not rely on
//! revisions, events or values, except that revisions never decrease: an operation whose revision
//! the state has passed cannot be placed any more.

use std::borrow::Cow;
use std::collections::HashSet;

use super::facts::{Answer, Facts, Operation, changed};
use super::model::Model;
use super::verdict::{Kind, Search, Violation};
use crate::history::*;

/// Limit on steps of one search. A history that takes more stays undecided.
const STEPS: usize = 50_000;

/// Searches for an order.
pub(super) fn check(facts: &Facts<'_>) -> (Search, Option<Violation>) {
    let mut searcher = Searcher::new(facts);
    let outcome = searcher.run();
    let violation = (outcome == Search::Violation).then(|| {
        let stuck = searcher.stuck.iter().map(|index| &facts.operations[*index]);
        let numbers: Vec<String> = stuck.clone().map(|stuck| stuck.number.to_string()).collect();
        let text = format!(
            "no order of the operations gives these answers; the longest one ends before any of \
             operations {}",
            numbers.join(", ")
        );
        Violation::new(Kind::NotLinearizable, stuck.flat_map(Operation::lines), text)
    });
    (outcome, violation)
}

/// An element of the order.
#[derive(Clone, Copy)]
enum What {
    Operation(usize),
    /// The expiry of a lease, which is optional.
    Expiry(i64),
}

struct Entry {
    what: What,
    /// It must come after everything that returned before this line, and before everything that was
    /// invoked after `before`.
    after: usize,
    /// `None` if it may come at any later time, or never.
    before: Option<usize>,
}

/// A set of entries, as bits.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Placed(Vec<u64>);

impl Placed {
    fn has(&self, entry: usize) -> bool {
        self.0[entry / 64] & (1 << (entry % 64)) != 0
    }

    fn with(&self, entry: usize) -> Self {
        let mut placed = self.clone();
        placed.0[entry / 64] |= 1 << (entry % 64);
        placed
    }
}

struct Searcher<'a> {
    facts: &'a Facts<'a>,
    /// In the order of `after`.
    entries: Vec<Entry>,
    /// Revisions in answers, with their entries; sorted.
    answered: Vec<(i64, usize)>,
    kept: HashSet<i64>,
    /// Leases that an answer reports as missing: they may have expired unobserved.
    missing: HashSet<i64>,
    granted: HashSet<i64>,
    steps: usize,
    /// The next answered operations at the deepest point of the search.
    stuck: Vec<usize>,
    furthest: usize,
}

/// A node of the search: the placed entries, the state, and the entries to try next.
struct Place {
    placed: Placed,
    count: usize,
    model: Model,
    untried: std::vec::IntoIter<usize>,
}

impl<'a> Searcher<'a> {
    fn new(facts: &'a Facts<'a>) -> Self {
        let mut searcher = Self {
            facts,
            entries: Vec::new(),
            answered: Vec::new(),
            kept: HashSet::new(),
            missing: HashSet::new(),
            granted: HashSet::new(),
            steps: 0,
            stuck: Vec::new(),
            furthest: 0,
        };
        for (index, operation) in facts.operations.iter().enumerate() {
            searcher.note(index, operation);
        }
        searcher.entries.sort_by_key(|entry| entry.after);
        for (index, entry) in searcher.entries.iter().enumerate() {
            let What::Operation(operation) = entry.what else { continue };
            let operation = &facts.operations[operation];
            if let Some(response) = operation.done().filter(|_| is_exact(operation.request)) {
                searcher.answered.push((response.revision, index));
            }
        }
        searcher.answered.sort_unstable();
        searcher
    }

    fn note(&mut self, index: usize, operation: &Operation<'_>) {
        self.kept.extend(operation.request.ranges().map(|range| range.revision));
        self.note_missing(operation);
        let reads = matches!(operation.request, Request::Range(_) | Request::LeaseKeepAlive { .. });
        match operation.answer {
            // It had no effect.
            Answer::Refused(Refusal::NotServed { .. }) => return,
            Answer::Unknown if reads => return,
            Answer::Done(_) | Answer::Refused(_) | Answer::Unknown => {}
        }
        let before = operation.returned.filter(|_| !operation.is_unknown());
        // A serializable read may show any state from before its answer.
        let after = match operation.request {
            Request::Range(range) if range.serializable => 0,
            _ => operation.invoked,
        };
        self.entries.push(Entry { what: What::Operation(index), after, before });
        if !operation.is_refused()
            && let Request::LeaseGrant { id, .. } = *granted(operation)
        {
            let after = operation.invoked;
            self.entries.push(Entry { what: What::Expiry(id), after, before: None });
        }
    }

    fn note_missing(&mut self, operation: &Operation<'_>) {
        match (operation.request, operation.answer) {
            // Granted again: it had ended.
            (Request::LeaseGrant { id, .. }, _) if !self.granted.insert(*id) => {
                self.missing.insert(*id);
            }
            (
                Request::LeaseKeepAlive { id },
                Answer::Done(Response { body: Body::LeaseKeepAlive { ttl: 0, .. }, .. }),
            )
            | (Request::LeaseRevoke { id }, Answer::Refused(Refusal::LeaseNotFound)) => {
                self.missing.insert(*id);
            }
            (request, Answer::Refused(Refusal::LeaseNotFound)) => {
                self.missing.extend(request.puts().map(|put| put.lease));
            }
            _ => {}
        }
    }

    fn run(&mut self) -> Search {
        let mut tried: HashSet<(Placed, Model)> = HashSet::new();
        let placed = Placed(vec![0; self.entries.len().div_ceil(64)]);
        let mut path = Vec::new();
        match self.place(placed, 0, Model::default()) {
            None => return Search::Ok,
            Some(place) => path.push(place),
        }
        while let Some(place) = path.last_mut() {
            let Some(entry) = place.untried.next() else {
                path.pop();
                continue;
            };
            self.steps += 1;
            if self.steps > STEPS {
                return Search::Undecided;
            }
            let Some(model) = self.step(entry, &place.model) else { continue };
            let (placed, count) = (place.placed.with(entry), place.count + 1);
            if self.is_past_someone(&placed, &model)
                || !tried.insert((placed.clone(), model.clone()))
            {
                continue;
            }
            match self.place(placed, count, model) {
                None => return Search::Ok,
                Some(place) => path.push(place),
            }
        }
        Search::Violation
    }

    /// The next node; `None` if all answered operations are placed.
    fn place(&mut self, placed: Placed, count: usize, model: Model) -> Option<Place> {
        let open = || self.entries.iter().enumerate().filter(|(index, _)| !placed.has(*index));
        let first_return = open().filter_map(|(_, entry)| entry.before).min()?;
        let next = open().take_while(|(_, entry)| entry.after < first_return);
        // Mandatory entries before optional ones.
        let (must, may): (Vec<_>, Vec<_>) = next.partition(|(_, entry)| entry.before.is_some());
        if count >= self.furthest {
            self.furthest = count;
            let stuck = must.iter().filter_map(|(_, entry)| match entry.what {
                What::Operation(operation) => Some(operation),
                What::Expiry(_) => None,
            });
            self.stuck = stuck.collect();
        }
        // An operation with a correct answer and no effect can always come first, so nothing else
        // needs to be tried.
        let harmless = must
            .iter()
            .map(|(index, _)| *index)
            .find(|index| self.changes_nothing(*index) && self.step(*index, &model).is_some());
        let untried: Vec<usize> = match harmless {
            Some(index) => vec![index],
            None => must.into_iter().chain(may).map(|(index, _)| index).collect(),
        };
        Some(Place { placed, count, model, untried: untried.into_iter() })
    }

    /// True if the answer says that nothing was changed.
    fn changes_nothing(&self, entry: usize) -> bool {
        let What::Operation(index) = self.entries[entry].what else { return false };
        let operation = &self.facts.operations[index];
        match (operation.request, operation.answer) {
            (_, Answer::Refused(_)) => true,
            (_, Answer::Unknown) => false,
            (Request::Range(_) | Request::LeaseKeepAlive { .. }, Answer::Done(_)) => true,
            (
                Request::Put(_) | Request::Delete(_) | Request::Txn(_),
                Answer::Done(Response { body, .. }),
            ) => !changed(body),
            (
                Request::Compact { .. } | Request::LeaseGrant { .. } | Request::LeaseRevoke { .. },
                Answer::Done(_),
            ) => false,
        }
    }

    /// True if an unplaced operation was answered with a revision that the state has passed.
    fn is_past_someone(&self, placed: &Placed, model: &Model) -> bool {
        let first = self.answered.iter().find(|(_, entry)| !placed.has(*entry));
        first.is_some_and(|(revision, _)| *revision < model.keys.revision)
    }

    /// The state after `entry`, if it can follow `model`.
    fn step(&self, entry: usize, model: &Model) -> Option<Model> {
        let index = match self.entries[entry].what {
            What::Operation(index) => index,
            What::Expiry(lease) => {
                let shows =
                    self.missing.contains(&lease) || model.keys.keys_of(lease).next().is_some();
                return (model.has_lease(lease) && shows).then(|| model.expire(lease, &self.kept));
            }
        };
        let operation = &self.facts.operations[index];
        let outcome = model.apply(&granted(operation), &self.kept);
        match (operation.answer, outcome) {
            (Answer::Refused(told), Err(refusal)) => (*told == refusal).then(|| model.clone()),
            (Answer::Refused(_), Ok(_)) | (Answer::Done(_) | Answer::Unknown, Err(_)) => None,
            // Operations without effect need not be placed.
            (Answer::Unknown, Ok((next, _))) => (next != *model).then_some(next),
            (Answer::Done(response), Ok((next, evaluated))) => {
                let Response { revision, body } = response;
                let revision_fits = match is_exact(operation.request) {
                    true => *revision == next.keys.revision,
                    false => true,
                };
                (revision_fits && alike(&evaluated.body, body)).then_some(next)
            }
        }
    }
}

/// The request; for a lease grant with the id and TTL that the store chose.
fn granted<'a>(operation: &Operation<'a>) -> Cow<'a, Request> {
    match (operation.request, operation.answer) {
        (
            Request::LeaseGrant { .. },
            Answer::Done(Response { body: Body::LeaseGrant { id, ttl }, .. }),
        ) => Cow::Owned(Request::LeaseGrant { id: *id, ttl: *ttl }),
        (request, _) => Cow::Borrowed(request),
    }
}

/// True if the answer's revision is that of the state after the request. Answers about leases have
/// the current revision of the called member.
fn is_exact(request: &Request) -> bool {
    match request {
        Request::Range(_)
        | Request::Put(_)
        | Request::Delete(_)
        | Request::Txn(_)
        | Request::Compact { .. } => true,
        Request::LeaseGrant { .. }
        | Request::LeaseRevoke { .. }
        | Request::LeaseKeepAlive { .. } => false,
    }
}

/// True if the answer is the expected one. Remaining TTLs are not compared.
fn alike(expected: &Body, answered: &Body) -> bool {
    match (expected, answered) {
        (Body::LeaseKeepAlive { id, ttl }, Body::LeaseKeepAlive { id: got, ttl: left }) => {
            id == got && (*ttl > 0) == (*left > 0)
        }
        (expected, answered) => expected == answered,
    }
}
