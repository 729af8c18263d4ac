//! Assigns an operation to every revision.

use super::candidates::{Pool, Strictness};
use super::observations::Observations;
use super::replay::{Context, Replay, State};
use super::sightings::Sightings;
use super::timeline::{Cause, Timeline};
use crate::check::evidence::Evidence;
use crate::check::facts::Facts;
use crate::check::leases::Lifetimes;
use crate::check::options::Options;
use crate::check::verdict::{Kind, Violation};
use crate::check::watches::Coverage;

/// Limit on revisions that are replayed again after a wrong choice. Beyond it, the choices that
/// explained most revisions are used, and a violation says so.
const REPLAYED_AGAIN: usize = 200_000;

/// Replays the history. If no assignment explains it, reports the violations of the one that
/// explained most revisions.
pub(in crate::check) fn check(
    facts: &Facts<'_>,
    evidence: &Evidence<'_>,
    coverage: &Coverage<'_>,
    lifetimes: &Lifetimes,
    options: &Options,
) -> (Timeline, Vec<Violation>) {
    let context = Context {
        facts,
        evidence,
        observations: &Observations::of(facts),
        sightings: &Sightings::of(facts),
        coverage,
        lifetimes,
        lease_times: options.lease_times,
        kept: Context::kept(facts),
    };
    let pool = Pool::of(facts, &evidence.shown);
    match explain(&context, &pool) {
        Ok(timeline) => (timeline, Vec::new()),
        Err(Failure::NoneFits(furthest)) => collect(&context, &pool, &furthest),
        Err(Failure::GivenUp(furthest)) => {
            let (timeline, mut violations) = collect(&context, &pool, &furthest);
            violations.insert(0, given_up());
            (timeline, violations)
        }
    }
}

/// The assignment that explained most revisions, and why the search ended.
enum Failure {
    NoneFits(Vec<Cause>),
    GivenUp(Vec<Cause>),
}

fn given_up() -> Violation {
    let text = format!(
        "which of the unanswered writes were done was not found within {REPLAYED_AGAIN} replayed \
         revisions; what follows may come from a wrong guess: record a watch on every key to tell"
    );
    Violation::new(Kind::GivenUp, [], text)
}

/// A revision with more than one candidate: the state before it, and those not tried yet.
struct Choice {
    before: State,
    untried: std::vec::IntoIter<Cause>,
}

/// Searches an assignment without violations; otherwise returns the one that explained most
/// revisions.
fn explain(context: &Context<'_>, pool: &Pool) -> Result<Timeline, Failure> {
    let last = context.facts.last_revision;
    let mut replay = Replay::new(context);
    let mut begin = Vec::new();
    replay.observe(1, &mut begin);
    if !begin.is_empty() {
        return Err(Failure::NoneFits(Vec::new()));
    }
    let mut choices: Vec<Choice> = Vec::new();
    let mut furthest: Vec<Cause> = Vec::new();
    let budget = usize::try_from(last).unwrap_or(usize::MAX).saturating_add(REPLAYED_AGAIN);
    for _ in 0..budget {
        if replay.next() > last {
            return Ok(replay.timeline);
        }
        let candidates = replay.candidates(pool, Strictness::Strict);
        let is_choice = candidates.len() > 1;
        let mut untried = candidates.into_iter();
        let first = untried.next();
        if is_choice {
            choices.push(Choice { before: replay.state.clone(), untried });
        }
        if first.is_some_and(|cause| fits(&mut replay, cause)) {
            continue;
        }
        if replay.timeline.causes.len() > furthest.len() {
            furthest.clone_from(&replay.timeline.causes);
        }
        if !backtrack(&mut replay, &mut choices) {
            return Err(Failure::NoneFits(furthest));
        }
    }
    Err(Failure::GivenUp(furthest))
}

/// Applies `cause` as the next revision. Returns true if that agrees with all observations.
fn fits(replay: &mut Replay<'_>, cause: Cause) -> bool {
    replay.advance(cause).is_empty() && replay.is_as_seen()
}

/// Backtracks to the last choice with an untried candidate, and takes it.
fn backtrack(replay: &mut Replay<'_>, choices: &mut Vec<Choice>) -> bool {
    while let Some(choice) = choices.last_mut() {
        let before = choice.before.clone();
        for cause in choice.untried.by_ref() {
            replay.rewind(before.clone());
            if fits(replay, cause) {
                return true;
            }
        }
        choices.pop();
    }
    false
}

/// Replays with the assignment `furthest`, and beyond it with the likeliest candidates. Returns all
/// violations.
fn collect(context: &Context<'_>, pool: &Pool, furthest: &[Cause]) -> (Timeline, Vec<Violation>) {
    let mut replay = Replay::new(context);
    let mut violations = Vec::new();
    replay.observe(1, &mut violations);
    while replay.next() <= context.facts.last_revision {
        let known = furthest.get(replay.next() as usize).copied();
        let cause = known.or_else(|| replay.candidates(pool, Strictness::Lenient).first().copied());
        let cause = cause.unwrap_or(Cause::Unexplained);
        violations.extend(contradiction(&replay, cause));
        violations.extend(replay.advance(cause));
    }
    (replay.timeline, violations)
}

/// The violation if `cause` cannot have made the next revision.
fn contradiction(replay: &Replay<'_>, cause: Cause) -> Option<Violation> {
    let Context { facts, evidence, lifetimes, lease_times, .. } = replay.context;
    let revision = replay.next();
    let line = facts.seen(revision);
    let seen = &evidence.revisions[revision as usize];
    match cause {
        Cause::Operation(_) => None,
        Cause::Expiry(lease) if *lease_times && !lifetimes.may_expire(lease, line, facts) => {
            let text = format!(
                "lease {lease} ended at revision {revision}, before its time and without being \
                 revoked"
            );
            Some(Violation::new(Kind::EarlyExpiry, [line], text))
        }
        Cause::Expiry(_) => None,
        Cause::Unexplained if seen.puts.is_empty() && seen.deletes.is_empty() => {
            let text = format!(
                "revision {revision} is missing: later ones were seen, but no request made it"
            );
            Some(Violation::new(Kind::RevisionGap, [line], text))
        }
        Cause::Unexplained => {
            let text = format!(
                "no request and no lease explains revision {revision} (deleted: {:?})",
                seen.deletes.iter().map(|(key, _)| *key).collect::<Vec<_>>()
            );
            Some(Violation::new(Kind::UnexplainedChange, [line], text))
        }
    }
}
