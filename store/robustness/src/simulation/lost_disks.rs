//! Fault injection: a member loses its disk, and starts empty or with a directory of another history.
//!
//! ```text
//!  a minority is killed ─► the others acknowledge writes ─► they are killed, and one loses its disk
//!                       ─► all but those that have the writes start ─► the rest starts
//! ```
//!
//! One disk is lost at a time. The operator follows the messages: a member that is refused gets an empty
//! directory, and is started as `existing`.

use std::io;
use std::ops::Range;

use store::InitialState;

use super::faults::Targets;
use super::member::{Member, Status};
use super::network::{MILLI, Nanos};
use super::random::Random;

/// Time for writes that the minority misses.
const WRITING: Range<Nanos> = 100 * MILLI..1200 * MILLI;
/// Longer than any message is under way, so that none of a client reaches the new directory.
const REPLACING: Nanos = 700 * MILLI;
/// Time for which the members without the writes are alone: up to several elections.
const ALONE: Range<Nanos> = MILLI..2500 * MILLI;

pub struct LostDisks {
    random: Random,
    /// The members of an earlier cluster with the same flags, whose directories may return.
    pub former: Vec<Member>,
    /// The time of the next loss, once the minority is down.
    loss_at: Option<Nanos>,
}

/// The effect of a step of the fault.
#[derive(Default)]
pub struct Injected {
    pub note: Option<String>,
    /// Members that were killed, with the times of their starts.
    pub starts: Vec<(Nanos, String)>,
}

impl LostDisks {
    pub fn new(random: Random) -> Self {
        Self { random, former: Vec::new(), loss_at: None }
    }

    /// Goes on with a loss, or begins one with this `probability`.
    pub fn inject(&mut self, targets: &mut Targets<'_>, probability: f64) -> io::Result<Injected> {
        match self.loss_at {
            Some(at) if at <= targets.now => {
                self.loss_at = None;
                self.lose(targets)
            }
            None if self.random.happens(probability) && is_whole(targets.members) => {
                Ok(self.begin(targets))
            }
            Some(_) | None => Ok(Injected::default()),
        }
    }

    fn begin(&mut self, targets: &mut Targets<'_>) -> Injected {
        let loss_at = targets.now + self.random.within(WRITING);
        self.loss_at = Some(loss_at);
        let minority = (targets.members.iter().filter(|member| member.founder).count() - 1) / 2;
        let follows = |member: &&mut Member| {
            member.founder && member.facts().is_some_and(|facts| !facts.leads)
        };
        let mut starts = Vec::new();
        for member in targets.members.iter_mut().filter(follows).take(minority) {
            member.kill();
            targets.invariants.forget(&member.name);
            starts.push((loss_at + MILLI, member.name.clone()));
        }
        Injected { note: Some("a minority is killed before a disk is lost".into()), starts }
    }

    fn lose(&mut self, targets: &mut Targets<'_>) -> io::Result<Injected> {
        let is_up = |at: &usize| {
            targets.members[*at].founder && targets.members[*at].status() == Status::Running
        };
        let running: Vec<usize> = (0..targets.members.len()).filter(is_up).collect();
        let Some(&victim) = self.random.pick(&running) else { return Ok(Injected::default()) };
        let back = targets.now + REPLACING;
        let mut starts = Vec::new();
        for at in running {
            let member = &mut targets.members[at];
            member.kill();
            targets.invariants.forget(&member.name);
            let delay = if at == victim { 0 } else { self.random.within(ALONE) };
            starts.push((back + delay, member.name.clone()));
        }
        let member = &mut targets.members[victim];
        member.has_lost_disk = true;
        let former = self.former.iter().position(|former| former.name == member.name);
        let note = if let Some(former) = former {
            member.take_disk_of(self.former.swap_remove(former), back);
            format!("{} gets its directory from an earlier cluster", member.name)
        } else {
            let state =
                if self.random.happens(0.5) { InitialState::New } else { InitialState::Existing };
            member.wipe(state)?;
            format!("{} loses its disk, and is started as {state:?}", member.name)
        };
        Ok(Injected { note: Some(note), starts })
    }
}

/// True if there are at least three founders, which are all ready and vote.
pub fn is_whole(members: &[Member]) -> bool {
    let Some(leader) = members.iter().filter_map(Member::facts).find(|facts| facts.leads) else {
        return false;
    };
    let founders = || members.iter().filter(|member| member.founder);
    let votes = |member: &Member| {
        let store = member.store().filter(|_| !member.is_outsider);
        store.is_some_and(|store| {
            *store.ready().borrow() && leader.voters.contains(&store.member_id())
        })
    };
    founders().count() >= 3 && founders().all(votes)
}
