//! Tests of the checkers with histories of a store that has one bug: each must be reported with the
//! right kind.

use super::testing::{Fault, Shape, history};
use super::*;

const SEEDS: u64 = 200;
/// Number of checked seeds in which the fault occurs.
const OCCASIONS: usize = 12;
const REQUESTS: usize = 100;
/// Number of requests before the fault: early enough for later requests to show its effect.
const BEFORE_FAULT: usize = 40;

fn shape(fault: Fault) -> Shape {
    Shape {
        requests: REQUESTS,
        unanswered: 0,
        compactions: false,
        fault: Some((BEFORE_FAULT, fault)),
        ..Shape::default()
    }
}

#[test]
fn every_fault_is_found() {
    for (fault, kinds, searched) in [
        (Fault::LosesPut, &[Kind::LostWrite][..], true),
        (Fault::LosesDeletion, &[Kind::LostWrite, Kind::RevisionClaimedTwice], true),
        (Fault::PutsTwice, &[Kind::DuplicatedWrite], true),
        (Fault::ReadsOldState, &[Kind::StaleRead], true),
        (Fault::SkipsRevision, &[Kind::RevisionGap], true),
        (Fault::RefusesAndPuts, &[Kind::RefusedButDone], true),
        (Fault::ExpiresEarly, &[Kind::EarlyExpiry], false),
        (Fault::KeepsKeysOfLease, &[Kind::WrongAnswer], false),
    ] {
        let mut found = 0;
        for seed in 0..SEEDS {
            let right = history(seed, Shape { fault: None, ..shape(fault) });
            let lines = history(seed, shape(fault));
            if lines == right {
                continue; // The fault did not occur.
            }
            if found == OCCASIONS {
                break;
            }
            found += 1;
            let verdict = check(&lines, &Options::default());
            assert!(
                kinds.iter().any(|kind| verdict.names(*kind)),
                "{fault:?} of seed {seed} is not named:\n{verdict}"
            );
            assert!(
                !searched || verdict.search == Search::Violation,
                "{fault:?} of seed {seed} is not found by search:\n{verdict}"
            );
        }
        assert_eq!(found, OCCASIONS, "{fault:?} had too few occasions");
    }
}
