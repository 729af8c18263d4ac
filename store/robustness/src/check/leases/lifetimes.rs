//! Possible lifetimes of leases.

use std::collections::HashMap;

use crate::check::facts::{Answer, Facts};
use crate::history::*;

/// Events of each lease. Lines are indices into the history.
#[derive(Default)]
pub(in crate::check) struct Lifetimes {
    by_id: HashMap<i64, Lifetime>,
}

#[derive(Default)]
struct Lifetime {
    grants: Vec<Span>,
    renewals: Vec<Renewal>,
    revokes: Vec<Span>,
    /// Certain ends.
    ends: Vec<Span>,
}

/// An event that happened between two lines, if at all.
#[derive(Clone, Copy, Debug)]
struct Span {
    after: usize,
    /// `None` if its outcome is unknown.
    before: Option<usize>,
}

/// An acknowledged grant or keep-alive: the lease exists for its TTL after the request.
#[derive(Clone, Copy, Debug)]
struct Renewal {
    asked: usize,
    deadline: u64,
}

const NANOSECONDS: u64 = 1_000_000_000;

impl Lifetimes {
    pub(in crate::check) fn of(facts: &Facts<'_>) -> Self {
        let mut lifetimes = Self::default();
        for operation in &facts.operations {
            let span = Span {
                after: operation.invoked,
                before: operation.returned.filter(|_| operation.done().is_some()),
            };
            let deadline = |ttl: i64| {
                let ttl = u64::try_from(ttl).unwrap_or(0).saturating_mul(NANOSECONDS);
                facts.at(operation.invoked).saturating_add(ttl)
            };
            match (operation.request, operation.answer) {
                (_, Answer::Refused(_)) => {}
                (Request::LeaseGrant { id, ttl }, answer) => {
                    let (id, ttl) = match answer {
                        Answer::Done(Response { body: Body::LeaseGrant { id, ttl }, .. }) => {
                            (*id, *ttl)
                        }
                        _ => (*id, *ttl),
                    };
                    let lifetime = lifetimes.by_id.entry(id).or_default();
                    lifetime.grants.push(span);
                    let asked = operation.invoked;
                    lifetime.renewals.push(Renewal { asked, deadline: deadline(ttl) });
                }
                (Request::LeaseRevoke { id }, _) => {
                    let lifetime = lifetimes.by_id.entry(*id).or_default();
                    lifetime.revokes.push(span);
                    if span.before.is_some() {
                        lifetime.ends.push(span);
                    }
                }
                (
                    Request::LeaseKeepAlive { id },
                    Answer::Done(Response { body: Body::LeaseKeepAlive { ttl, .. }, .. }),
                ) if *ttl > 0 => {
                    let lifetime = lifetimes.by_id.entry(*id).or_default();
                    let asked = operation.invoked;
                    lifetime.renewals.push(Renewal { asked, deadline: deadline(*ttl) });
                }
                _ => {}
            }
        }
        lifetimes
    }

    /// Records that `lease` ended between the lines `after` and `before`.
    pub(in crate::check) fn ended(&mut self, lease: i64, after: usize, before: usize) {
        let lifetime = self.by_id.entry(lease).or_default();
        lifetime.ends.push(Span { after, before: Some(before) });
    }

    /// True if `lease` may have been granted before line `line`.
    pub(in crate::check) fn granted_before(&self, lease: i64, line: usize) -> bool {
        self.by_id
            .get(&lease)
            .is_some_and(|lifetime| lifetime.grants.iter().any(|grant| grant.after < line))
    }

    /// True if `lease` may have been granted again after an end after line `line`.
    pub(in crate::check) fn granted_again_after(&self, lease: i64, line: usize) -> bool {
        let Some(lifetime) = self.by_id.get(&lease) else { return false };
        let late = |grant: &&Span| grant.before.is_none_or(|before| before > line);
        lifetime.grants.len() > 1 && lifetime.grants.iter().any(|grant| late(&grant))
    }

    /// True if `lease` can have existed at some time between the two lines.
    pub(super) fn may_exist(&self, lease: i64, from: usize, to: usize) -> bool {
        let Some(lifetime) = self.by_id.get(&lease) else { return false };
        lifetime.grants.iter().filter(|grant| grant.after < to).any(|grant| {
            let Some(granted) = grant.before else { return true };
            !lifetime
                .ends
                .iter()
                .any(|end| end.after > granted && end.before.is_some_and(|before| before <= from))
        })
    }

    /// True if `lease` certainly existed during the whole time between the two lines. `times` are
    /// the timestamps of the lines, if they are reliable: without them any lease may have expired.
    pub(super) fn must_exist(
        &self,
        lease: i64,
        (from, to): (usize, usize),
        facts: &Facts<'_>,
        times: bool,
    ) -> bool {
        let Some(lifetime) = self.by_id.get(&lease) else { return false };
        let granted = |grant: &&Span| grant.before.is_some_and(|before| before <= from);
        let Some(grant) = lifetime.grants.iter().rfind(|grant| granted(grant)) else {
            return false;
        };
        let revoked = lifetime
            .revokes
            .iter()
            .chain(&lifetime.ends)
            .any(|end| end.after < to && end.before.is_none_or(|before| before > grant.after));
        let renewed = lifetime.renewals.iter().filter(|renewal| renewal.asked < from);
        let deadline = renewed.map(|renewal| renewal.deadline).max().unwrap_or(0);
        times && !revoked && facts.at(to) < deadline
    }

    /// True if `lease` can have expired before line `line`.
    pub(in crate::check) fn may_expire(&self, lease: i64, line: usize, facts: &Facts<'_>) -> bool {
        let Some(lifetime) = self.by_id.get(&lease) else { return false };
        let before = lifetime.renewals.iter().filter(|renewal| renewal.asked < line);
        facts.at(line) >= before.map(|renewal| renewal.deadline).max().unwrap_or(0)
    }
}
