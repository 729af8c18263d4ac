//! Entry point: runs all checkers on a history.

use super::compactions::Compactions;
use super::evidence::Evidence;
use super::facts::Facts;
use super::leases::{self, Lifetimes};
use super::options::Options;
use super::revisions;
use super::search;
use super::verdict::{Search, Verdict};
use super::watches::{self, Coverage};
use crate::history::Line;

/// Checks a history.
pub fn check(lines: &[Line], options: &Options) -> Verdict {
    let (facts, malformed) = Facts::of(lines);
    let mut verdict = statistics(&facts);
    verdict.add(malformed);
    let (evidence, conflicts) = Evidence::of(&facts);
    verdict.add(conflicts);
    let mut lifetimes = Lifetimes::of(&facts);
    let coverage = Coverage::of(&facts);
    let (timeline, violations) =
        revisions::check(&facts, &evidence, &coverage, &lifetimes, options);
    verdict.add(revisions::check_real_time(&facts, &timeline));
    verdict.add(violations);
    let compactions = Compactions::of(&facts);
    verdict.add(compactions.check(&facts));
    verdict.add(leases::check(&facts, &timeline, &mut lifetimes, options));
    verdict.add(watches::check(&facts, &evidence, &timeline, &compactions));
    if facts.operations.len() <= options.searched_operations {
        let (outcome, violation) = search::check(&facts);
        verdict.search = outcome;
        verdict.add(violation);
    }
    verdict
}

fn statistics(facts: &Facts<'_>) -> Verdict {
    let answers = facts.watches.iter().flat_map(|watch| &watch.answers);
    Verdict {
        violations: Vec::new(),
        omitted: 0,
        operations: facts.operations.len(),
        unknown: facts.operations.iter().filter(|operation| operation.is_unknown()).count(),
        watches: facts.watches.len(),
        events: answers.map(|(_, answer)| answer.events().len()).sum(),
        revision: facts.last_revision,
        search: Search::NotTried,
    }
}
