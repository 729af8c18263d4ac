//! Checks answers that imply that a lease exists, or does not.

use super::lifetimes::Lifetimes;
use crate::check::facts::{Answer, Facts, Operation};
use crate::check::options::Options;
use crate::check::revisions::{Cause, Timeline};
use crate::check::verdict::{Kind, Violation};
use crate::history::*;

/// Compares answers about leases with their possible lifetimes. Adds the expiries in `timeline` to
/// `lifetimes`.
pub(in crate::check) fn check(
    facts: &Facts<'_>,
    timeline: &Timeline,
    lifetimes: &mut Lifetimes,
    options: &Options,
) -> Vec<Violation> {
    record_expiries(facts, timeline, lifetimes);
    let checker = Checker { facts, lifetimes, times: options.lease_times };
    facts
        .operations
        .iter()
        .filter_map(|operation| {
            let (kind, text) = checker.operation(operation)?;
            let text = format!("operation {} {text}", operation.number);
            Some(Violation::new(kind, operation.lines(), text))
        })
        .collect()
}

fn record_expiries(facts: &Facts<'_>, timeline: &Timeline, lifetimes: &mut Lifetimes) {
    let earliest_lines = timeline.earliest_lines(facts);
    for (revision, cause) in timeline.causes.iter().enumerate() {
        let lease = match cause {
            Cause::Expiry(lease) => *lease,
            Cause::Operation(index) => match facts.operations[*index].request {
                Request::LeaseRevoke { id } => *id,
                _ => continue,
            },
            Cause::Unexplained => continue,
        };
        lifetimes.ended(lease, earliest_lines[revision], facts.seen(revision as i64));
    }
}

struct Checker<'a> {
    facts: &'a Facts<'a>,
    lifetimes: &'a Lifetimes,
    times: bool,
}

impl Checker<'_> {
    fn operation(&self, operation: &Operation<'_>) -> Option<(Kind, String)> {
        let response = match operation.answer {
            Answer::Done(response) => response,
            Answer::Refused(refusal) => return self.refused(operation, refusal),
            Answer::Unknown => return None,
        };
        match (operation.request, &response.body) {
            (Request::LeaseGrant { id, ttl }, Body::LeaseGrant { id: got, ttl: got_ttl }) => {
                self.granted(operation, (*id, *ttl), (*got, *got_ttl))
            }
            (Request::LeaseKeepAlive { id }, Body::LeaseKeepAlive { id: got, .. }) if id != got => {
                Some((Kind::WrongAnswer, format!("kept lease {id} alive, but received {got}")))
            }
            (Request::LeaseKeepAlive { id }, Body::LeaseKeepAlive { ttl: 0, .. }) => {
                self.must_exist(operation, *id).then(|| {
                    let text = format!("was answered that lease {id} does not exist, but it did");
                    (Kind::WrongRefusal, text)
                })
            }
            (Request::LeaseKeepAlive { id } | Request::LeaseRevoke { id }, _) => {
                self.used(operation, *id)
            }
            (request, body) => {
                attached(request, body).find_map(|lease| self.used(operation, lease))
            }
        }
    }

    fn granted(
        &self,
        operation: &Operation<'_>,
        (asked, asked_ttl): (i64, i64),
        (id, ttl): (i64, i64),
    ) -> Option<(Kind, String)> {
        if (asked != 0 && asked != id) || ttl < asked_ttl {
            let text = format!(
                "requested lease {asked} of {asked_ttl} s, but was granted {id} of {ttl} s"
            );
            return Some((Kind::WrongAnswer, text));
        }
        self.must_exist(operation, id)
            .then(|| (Kind::WrongAnswer, format!("was granted lease {id}, which was there")))
    }

    /// `lease` was used successfully, so it must have existed.
    fn used(&self, operation: &Operation<'_>, lease: i64) -> Option<(Kind, String)> {
        let (from, to) = self.span(operation);
        if self.lifetimes.may_exist(lease, from, to) {
            return None;
        }
        if self.lifetimes.granted_before(lease, to) {
            Some((Kind::LeaseAfterEnd, format!("used lease {lease} after it had ended")))
        } else {
            Some((Kind::UnknownLease, format!("used lease {lease}, which was never granted")))
        }
    }

    fn refused(&self, operation: &Operation<'_>, refusal: &Refusal) -> Option<(Kind, String)> {
        match (refusal, operation.request) {
            (Refusal::LeaseExists, Request::LeaseGrant { id, .. }) => {
                let (from, to) = self.span(operation);
                (!self.lifetimes.may_exist(*id, from, to)).then(|| {
                    let text = format!("was refused lease {id} as being there, which it was not");
                    (Kind::WrongRefusal, text)
                })
            }
            (Refusal::LeaseExists, _) => {
                Some((Kind::WrongRefusal, "was refused for a lease, but grants none".to_owned()))
            }
            (Refusal::LeaseNotFound, request) => {
                let mut named = leases_named(request).peekable();
                let all_there =
                    named.peek().is_none() || named.all(|lease| self.must_exist(operation, lease));
                all_there.then(|| {
                    let text = "was refused because a lease is missing, but it existed".to_owned();
                    (Kind::WrongRefusal, text)
                })
            }
            (Refusal::Compacted | Refusal::FutureRevision | Refusal::NotServed { .. }, _) => None,
        }
    }

    fn must_exist(&self, operation: &Operation<'_>, lease: i64) -> bool {
        self.lifetimes.must_exist(lease, self.span(operation), self.facts, self.times)
    }

    fn span(&self, operation: &Operation<'_>) -> (usize, usize) {
        (operation.invoked, operation.returned.unwrap_or(self.facts.lines.len()))
    }
}

/// Leases that an acknowledged write attached keys to.
fn attached<'a>(request: &'a Request, body: &Body) -> impl Iterator<Item = i64> + 'a {
    let (put, ops) = match (request, body) {
        (Request::Put(put), _) => (Some(put), None),
        (Request::Txn(txn), Body::Txn { succeeded: true, .. }) => (None, Some(&txn.success)),
        (Request::Txn(txn), Body::Txn { succeeded: false, .. }) => (None, Some(&txn.failure)),
        _ => (None, None),
    };
    let puts = put.into_iter().chain(ops.into_iter().flatten().filter_map(Op::as_put));
    puts.map(|put| put.lease).filter(|lease| *lease != 0)
}

fn leases_named(request: &Request) -> impl Iterator<Item = i64> {
    let revoked = if let Request::LeaseRevoke { id } = request { Some(*id) } else { None };
    revoked.into_iter().chain(request.puts().map(|put| put.lease).filter(|lease| *lease != 0))
}
