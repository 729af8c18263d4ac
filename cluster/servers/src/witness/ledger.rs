//! The witness's whole state, and its decisions.

use serde::{Deserialize, Serialize};

/// Pairs that are remembered. Forgetting one is safe: nobody wins a pair that is unknown.
const MAX_PAIRS: usize = 32;

/// Member ids of two voters, in ascending order.
pub type Pair = [u64; 2];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Intent {
    /// Says that the pair has just had a quorum.
    Enlist,
    /// Asks to go on alone.
    Claim,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize, Serialize)]
pub enum Verdict {
    /// Not both have enlisted: the other may have won at another witness, or on a disk that is lost.
    Incomplete,
    Undecided,
    Won,
    Lost,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
pub struct Ledger(Vec<Entry>);

#[derive(Clone, Debug, PartialEq, Deserialize, Serialize)]
struct Entry {
    pair: Pair,
    enlisted: [bool; 2],
    winner: Option<u64>,
}

impl Ledger {
    /// A change must be durable before the verdict is sent.
    pub fn decide(&mut self, pair: Pair, member: u64, intent: Intent) -> Verdict {
        let Some(seat) = pair.iter().position(|id| *id == member) else { return Verdict::Lost };
        let at = self.0.iter().position(|entry| entry.pair == pair).unwrap_or_else(|| {
            self.0.truncate(MAX_PAIRS - 1);
            self.0.insert(0, Entry { pair, enlisted: [false; 2], winner: None });
            0
        });
        let entry = &mut self.0[at];
        entry.enlisted[seat] |= intent == Intent::Enlist;
        if entry.enlisted != [true; 2] {
            return Verdict::Incomplete;
        }
        if intent == Intent::Claim {
            entry.winner.get_or_insert(member);
        }
        match entry.winner {
            None => Verdict::Undecided,
            Some(winner) if winner == member => Verdict::Won,
            Some(_) => Verdict::Lost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every order of seven steps: a request of either member, or the loss of the witness's disk. A
    /// member that has won stops its store, and so never enlists with this pair again.
    #[test]
    fn at_most_one_of_a_pair_ever_wins() {
        let mut decided = 0;
        for order in 0..5_u32.pow(7) {
            let (mut ledger, mut has_won) = (Ledger::default(), [false; 2]);
            for step in (0..7).map(|place| order / 5_u32.pow(place) % 5) {
                let (member, intent) =
                    (step % 2, if step < 2 { Intent::Enlist } else { Intent::Claim });
                if step == 4 {
                    ledger = Ledger::default();
                } else if !has_won[member as usize] {
                    has_won[member as usize] =
                        ledger.decide([0, 1], member.into(), intent) == Verdict::Won;
                }
            }
            assert_ne!(has_won, [true; 2], "order {order}");
            decided += u32::from(has_won != [false; 2]);
        }
        assert!(decided > 0);
    }
}
