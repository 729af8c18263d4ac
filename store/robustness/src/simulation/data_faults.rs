//! Fault injection into the data of running members: their values on disk, and the transfer of entries
//! and snapshots.

use std::io;
use std::ops::Range;

use super::faults::Targets;
use super::member::{Member, Status};
use super::network::{MILLI, Nanos};
use super::plan::Rates;
use super::random::Random;
use super::slow_link::{SlowLink, propose_ballast};
use super::snapshot_race::RACE;
use crate::damage::Damage;

/// Bandwidth of a slow link: from one on which appends time out to 4 Mbit/s.
const BYTES_PER_SECOND: Range<u64> = 10_000..500_000;
const SLOW_TIME: Range<Nanos> = 300 * MILLI..3000 * MILLI;
/// Entries of ballast for a slow link. With eight or more, the leader asks which ones a member has.
const BALLAST_ENTRIES: usize = 16;

pub struct DataFaults {
    random: Random,
    /// Races come one at a time, because each needs a quorum without its follower.
    racing_until: Nanos,
}

impl DataFaults {
    pub fn new(random: Random) -> Self {
        Self { random, racing_until: 0 }
    }

    /// Injects the random faults of so many `seconds`, and describes them.
    pub fn inject(
        &mut self,
        targets: &Targets<'_>,
        rates: &Rates,
        seconds: f64,
    ) -> io::Result<Vec<String>> {
        let mut injected = Vec::new();
        if let Some(member) = self.victim(targets.members, rates.rot * seconds) {
            injected.push(self.damage(member, Damage::Flipped)?);
        }
        if let Some(member) = self.victim(targets.members, rates.failed_write_back * seconds) {
            let damage = Damage::of_write_back(&mut self.random);
            injected.push(self.damage(member, damage)?);
        }
        if let Some(member) = self.victim(targets.members, rates.slow_link * seconds) {
            let rate = self.random.magnitude(BYTES_PER_SECOND);
            let until = targets.now + self.random.within(SLOW_TIME);
            targets.network.slow_down(&member.url, SlowLink::new(rate, until));
            propose_ballast(targets.network, &member.url, self.random.index(BALLAST_ENTRIES));
            injected.push(format!("{} receives {rate} bytes a second", member.name));
        }
        if let Some(member) = self.victim(targets.members, rates.snapshot_race * seconds)
            && self.racing_until <= targets.now
            && member.facts().is_some_and(|facts| !facts.leads && facts.applied_index > 0)
        {
            self.racing_until = targets.now + RACE;
            targets.invariants.races.begin(targets.network, targets.members, member, targets.now);
            injected.push(format!("{} builds a snapshot slowly and falls behind", member.name));
        }
        Ok(injected)
    }

    /// With this probability a random member, if that runs.
    fn victim<'m>(&mut self, members: &'m [Member], probability: f64) -> Option<&'m Member> {
        if !self.random.happens(probability) {
            return None;
        }
        self.random.pick(members).filter(|member| member.status() == Status::Running)
    }

    fn damage(&mut self, member: &Member, damage: Damage) -> io::Result<String> {
        let what = damage.inflict(&member.data_dir(), &mut self.random)?;
        Ok(format!("{} has {what}", member.name))
    }
}
