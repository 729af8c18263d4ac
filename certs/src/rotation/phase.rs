//! Phases of an authority's rollover and the choice of the next step. Pure functions of state and time.

use time::OffsetDateTime;

use super::record::Pace;
use crate::cluster::Validity;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Phase {
    /// No rollover: one authority signs and is trusted.
    Settled,
    /// The new authority is trusted but does not sign yet.
    Announced { since: OffsetDateTime, pace: Pace },
    /// The new authority signs; the former one is still trusted.
    Switched { since: OffsetDateTime, pace: Pace },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    Announce,
    Switch,
    Retire,
}

impl Step {
    pub const ALL: [Self; 3] = [Self::Announce, Self::Switch, Self::Retire];

    pub fn name(self) -> &'static str {
        match self {
            Self::Announce => "announce",
            Self::Switch => "switch",
            Self::Retire => "retire",
        }
    }
}

/// The next automatic step of an authority.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Next {
    Now(Step),
    At(OffsetDateTime),
    /// None: it proceeds by command, or cannot be replaced here.
    Never,
}

impl Next {
    /// Time of the next check.
    pub fn time(self, now: OffsetDateTime) -> Option<OffsetDateTime> {
        match self {
            Self::Now(_) => Some(now),
            Self::At(time) => Some(time),
            Self::Never => None,
        }
    }
}

/// `validity` is that of the signing certificate. `renewable` is true if a successor can be generated
/// here.
pub fn next(phase: Phase, validity: &Validity, renewable: bool, now: OffsetDateTime) -> Next {
    match phase {
        Phase::Settled if !renewable => Next::Never,
        Phase::Settled => at(validity.renewal(), Step::Announce, now),
        Phase::Announced { since, pace } => after(since, pace, Step::Switch, now),
        Phase::Switched { since, pace } => after(since, pace, Step::Retire, now),
    }
}

fn after(since: OffsetDateTime, pace: Pace, step: Step, now: OffsetDateTime) -> Next {
    match pace {
        Pace::ByHand => Next::Never,
        Pace::Every(pause) => at(since + pause, step, now),
    }
}

fn at(time: OffsetDateTime, step: Step, now: OffsetDateTime) -> Next {
    if now >= time { Next::Now(step) } else { Next::At(time) }
}

#[cfg(test)]
mod tests {
    use time::Duration;

    use super::*;

    #[test]
    fn an_authority_rolls_over_at_its_pace() {
        let begin = OffsetDateTime::UNIX_EPOCH;
        let day = |days| begin + Duration::days(days);
        let validity = Validity { not_before: begin, not_after: day(3) };
        let pace = Pace::Every(Duration::days(1));
        let announced = Phase::Announced { since: day(2), pace };
        let switched = Phase::Switched { since: day(3), pace };
        let waiting = Phase::Announced { since: day(2), pace: Pace::ByHand };
        for (phase, renewable, now, expected) in [
            (Phase::Settled, true, day(1), Next::At(day(2))),
            (Phase::Settled, true, day(2), Next::Now(Step::Announce)),
            (Phase::Settled, false, day(2), Next::Never),
            (announced, true, day(2), Next::At(day(3))),
            (announced, true, day(3), Next::Now(Step::Switch)),
            (switched, true, day(3), Next::At(day(4))),
            (switched, true, day(9), Next::Now(Step::Retire)),
            (waiting, true, day(9), Next::Never),
        ] {
            assert_eq!(next(phase, &validity, renewable, now), expected, "{phase:?} at {now}");
        }
    }
}
