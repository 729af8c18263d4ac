//! The behaviour of one container over its runs. Pure.

use crate::hollow::Behaviour;
use crate::pod::time::nanos_after;

#[derive(Default)]
pub struct Script {
    behaviour: Behaviour,
    /// The first attempt that has met the behaviour's exit.
    first_exit: Option<u32>,
    /// The attempt that waits for its start, and since when.
    starting: Option<(u32, i64)>,
}

impl Script {
    pub fn behaviour(&self) -> &Behaviour {
        &self.behaviour
    }

    pub fn follow(&mut self, behaviour: Behaviour) {
        if behaviour.exit != self.behaviour.exit {
            self.first_exit = None;
        }
        self.behaviour = behaviour;
    }

    /// The behaviour of a running attempt, which has no exit once that has had its `times`.
    pub fn of_attempt(&mut self, attempt: u32) -> Behaviour {
        let earlier = attempt.saturating_sub(*self.first_exit.get_or_insert(attempt));
        let mut behaviour = self.behaviour.clone();
        behaviour.exit.take_if(|exit| exit.times.is_some_and(|times| earlier >= times));
        behaviour
    }

    /// The time before which an attempt does not start, if that is still to come.
    pub fn start_at(&mut self, attempt: u32, now: i64) -> Option<i64> {
        let delay = self.behaviour.start_after?;
        self.starting.take_if(|(waiting, _)| *waiting != attempt);
        let (_, since) = *self.starting.get_or_insert((attempt, now));
        Some(nanos_after(since, delay)).filter(|time| *time > now)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::hollow::Exit;

    #[test]
    fn times_count_from_the_first_run_that_meets_the_rule() {
        let mut script = Script::default();
        assert_eq!(script.of_attempt(1).exit, None);
        let exit = Exit { times: Some(2), ..Exit::default() };
        script.follow(Behaviour { exit: Some(exit), ..Behaviour::default() });
        let exits = [3, 3, 4, 5].map(|attempt| script.of_attempt(attempt).exit.is_some());
        assert_eq!(exits, [true, true, true, false]);
    }

    #[test]
    fn each_attempt_waits_from_its_first_try() {
        let mut script = Script::default();
        let start_after = Some(Duration::from_nanos(10));
        script.follow(Behaviour { start_after, ..Behaviour::default() });
        let tries = [(0, 100), (0, 105), (0, 110), (1, 200)];
        let waits = tries.map(|(attempt, now)| script.start_at(attempt, now));
        assert_eq!(waits, [Some(110), Some(110), None, Some(210)]);
    }
}
