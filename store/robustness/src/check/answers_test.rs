//! Tests of the checkers: one answer of a correct history is changed, and must be reported with the
//! right kind.

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

mod requests;
mod watches;

use super::testing::{Shape, history};
use super::*;
use crate::history::*;

const SEEDS: u64 = 30;
/// Minimum number of seeds in which the change applies.
const LEAST_CHANGED: usize = 10;

/// Who must find a change.
#[derive(Clone, Copy, PartialEq, Eq)]
enum By {
    Checkers,
    /// The checkers and the search.
    Both,
}

fn shape() -> Shape {
    Shape { unanswered: 0, compactions: false, ..Shape::default() }
}

/// Asserts that `change` is reported as one of `kinds`. It returns false if it does not apply to a
/// history.
fn find(name: &str, kinds: &[Kind], by: By, change: impl Fn(&mut Vec<Line>, &mut StdRng) -> bool) {
    let mut changed = 0;
    for seed in 0..SEEDS {
        let mut lines = history(seed, shape());
        if !change(&mut lines, &mut StdRng::seed_from_u64(seed)) {
            continue;
        }
        changed += 1;
        let searched_operations = if by == By::Both { lines.len() } else { 0 };
        let options = Options { searched_operations, ..Options::default() };
        let verdict = check(&lines, &options);
        assert!(
            kinds.iter().any(|kind| verdict.names(*kind)),
            "{name} of seed {seed} is not named: {verdict}"
        );
        assert!(
            by == By::Checkers || verdict.search == Search::Violation,
            "{name} of seed {seed} is not found by search: {verdict}"
        );
    }
    assert!(changed >= LEAST_CHANGED, "{name} changed {changed} histories");
}

/// One of `indices` at random.
fn pick(indices: &[usize], random: &mut StdRng) -> Option<usize> {
    (!indices.is_empty()).then(|| indices[random.random_range(0..indices.len())])
}
