//! Fault injection into members, disks, clocks and the network.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use futures::future::BoxFuture;
use store::{Failure, InitialState};

use super::data_faults::DataFaults;
use super::disk::{self, Down};
use super::invariants::Invariants;
use super::lost_disks::LostDisks;
use super::member::{Member, Pace, Shared, Status, named};
use super::network::{Executor, Job, MILLI, Nanos, SimulatedNetwork};
use super::plan::Rates;
use super::random::Random;
use crate::history::Recorder;

/// Greatest downtime of a member.
const LONGEST_DOWN: Nanos = 2500 * MILLI;
/// Greatest pause of a process.
const LONGEST_FREEZE: Nanos = 3000 * MILLI;
/// The power loss or kill happens at one of this many next writes.
const ENDS_WITHIN: u64 = 120;
/// A process that was killed at a write restarts within the first time, and its machine may lose
/// power within the second: before the cached data is synced.
const SOON_BACK: Nanos = 100 * MILLI;
const SOON_AFTER: Nanos = 600 * MILLI;
/// Greatest number of members that are added during one run.
const MAX_ADDED: usize = 3;
/// Factor by which a slow disk is slower.
const SLOW_FACTOR: u64 = 100;

/// The faults of one run.
pub struct Faults {
    random: Random,
    data: DataFaults,
    pub lost_disks: LostDisks,
    rates: Rates,
    drift: u64,
    recorder: Arc<Recorder>,
    /// Restart times of members that are down.
    starts: Vec<(Nanos, String)>,
    /// Times of power losses.
    power_goes: Vec<(Nanos, String)>,
    /// Times at which full disks get space again.
    space_at: Vec<(Nanos, String)>,
    added: usize,
    /// Current slowdown of the disks.
    slowness: Arc<AtomicU64>,
    slow_until: Nanos,
    pub count: u64,
    directory: String,
}

/// The targets of faults.
pub struct Targets<'s> {
    pub now: Nanos,
    pub members: &'s mut Vec<Member>,
    pub network: &'s SimulatedNetwork,
    pub shared: &'s Shared,
    pub invariants: &'s mut Invariants,
}

impl Faults {
    pub fn new(
        seed: u64,
        rates: Rates,
        drift: u64,
        recorder: Arc<Recorder>,
        slowness: Arc<AtomicU64>,
        directory: &Path,
    ) -> Self {
        Self {
            directory: directory.display().to_string(),
            random: Random::of(seed, "faults"),
            data: DataFaults::new(Random::of(seed, "data faults")),
            lost_disks: LostDisks::new(Random::of(seed, "lost disks")),
            rates,
            drift,
            recorder,
            starts: Vec::new(),
            power_goes: Vec::new(),
            space_at: Vec::new(),
            added: 0,
            slowness,
            slow_until: 0,
            count: 0,
        }
    }

    fn note(&mut self, text: String) {
        // Paths differ between runs.
        let text = text.replace(&self.directory, "");
        tracing::info!("fault: {text}");
        self.count += 1;
        self.recorder.fault(text);
    }

    /// A clock with a random rate.
    pub fn pace(&mut self) -> Pace {
        let off = self.random.within(0..2 * self.drift + 1);
        Pace { permille: 1000 + off - self.drift }
    }

    fn down_for(&mut self, targets: &Targets<'_>, name: &str) {
        let until = targets.now + self.random.magnitude(MILLI..LONGEST_DOWN);
        self.starts.push((until, name.to_owned()));
    }

    /// Handles members that have ended by themselves, and restarts members whose downtime is over.
    pub fn restart_members(&mut self, targets: &mut Targets<'_>) -> std::io::Result<()> {
        for at in 0..targets.members.len() {
            let name = targets.members[at].name.clone();
            match targets.members[at].status() {
                Status::Ended(_) if targets.members[at].has_set_aside() => {
                    self.note(format!("{name} has set its store aside"));
                    targets.members[at].kill();
                    targets.invariants.forget(&name);
                    self.down_for(targets, &name);
                }
                Status::Ended(Some(refusal @ (Failure::Forgotten(_) | Failure::Outsider)))
                | Status::Refused(refusal @ Failure::Forgotten(_))
                    if targets.members[at].has_lost_disk =>
                {
                    self.note(format!("{name} is wiped and joins, as it was told: {refusal}"));
                    targets.members[at].kill();
                    targets.members[at].wipe(InitialState::Existing)?;
                    targets.invariants.forget(&name);
                    self.down_for(targets, &name);
                }
                Status::Ended(failure) => {
                    let reason =
                        failure.as_ref().map_or("stopped in order".into(), Failure::to_string);
                    self.note(format!("{name} ended: {reason}"));
                    targets.members[at].kill();
                    targets.invariants.forget(&name);
                    if failure == Some(Failure::Removed) {
                        targets.members[at].removed = true;
                    } else {
                        self.down_for(targets, &name);
                    }
                }
                // A member that cannot join yet, or whose disk is full, tries again.
                Status::Refused(reason) => {
                    self.note(format!("{name} did not start: {reason}"));
                    targets.members[at].kill();
                    self.down_for(targets, &name);
                }
                Status::Down | Status::Opening | Status::Running => {}
            }
        }
        let now = targets.now;
        let is_present = |name: &str| {
            targets.members.iter().all(|member| member.name != name || member.is_present(now))
        };
        let due: Vec<_> =
            self.starts.extract_if(.., |(at, name)| *at <= now && is_present(name)).collect();
        for (_, name) in due {
            if let Some(member) = targets.members.iter_mut().find(|member| member.name == name)
                && !member.removed
            {
                tracing::info!("{name} starts");
                member.start()?;
            }
        }
        for (_, name) in self.space_at.extract_if(.., |(at, _)| *at <= now) {
            if let Some(member) = targets.members.iter().find(|member| member.name == name) {
                let faults = member.disk.faults();
                member.disk.set_faults(disk::Faults { full: false, ..faults });
            }
        }
        if self.slow_until <= now {
            self.slowness.store(1, Ordering::SeqCst);
        }
        Ok(())
    }

    /// Handles a power loss or kill in the middle of a write.
    pub fn ended_at_write(&mut self, targets: &mut Targets<'_>, at: usize) -> std::io::Result<()> {
        let name = targets.members[at].name.clone();
        targets.invariants.forget(&name);
        if targets.members[at].disk.down() == Some(Down::Power) {
            self.note(format!("{name} lost power while it wrote"));
            targets.members[at].lose_power()?;
            self.down_for(targets, &name);
            return Ok(());
        }
        self.note(format!("{name} was killed while it wrote"));
        targets.members[at].kill();
        let back = targets.now + self.random.magnitude(MILLI..SOON_BACK);
        if self.random.happens(0.6) {
            let goes = back + self.random.magnitude(MILLI..SOON_AFTER);
            self.power_goes.push((goes, name.clone()));
        }
        self.starts.push((back, name));
        Ok(())
    }

    /// Injects the random faults of the time `elapsed`.
    pub fn inject(&mut self, targets: &mut Targets<'_>, elapsed: Nanos) -> std::io::Result<()> {
        let seconds = elapsed as f64 / 1e9;
        let rates = self.rates;
        if self.random.happens(rates.kill * seconds) {
            let at = self.victim(targets);
            self.take_down(targets, at, false)?;
        }
        if self.random.happens(rates.power_loss * seconds) {
            let at = self.victim(targets);
            self.take_down(targets, at, true)?;
        }
        if self.random.happens(rates.total_power_loss * seconds) {
            self.note("all machines lose power".into());
            for at in 0..targets.members.len() {
                self.take_down(targets, at, true)?;
            }
        }
        if self.random.happens(rates.power_loss_at_write * seconds) {
            self.end_at_write(targets, Down::Power);
        }
        if self.random.happens(rates.kill_at_write * seconds) {
            self.end_at_write(targets, Down::Process);
        }
        let now = targets.now;
        let going: Vec<_> = self.power_goes.extract_if(.., |(at, _)| *at <= now).collect();
        for (_, name) in going {
            if let Some(at) = targets.members.iter().position(|member| member.name == name) {
                self.take_down(targets, at, true)?;
            }
        }
        if self.random.happens(rates.sync_error * seconds) {
            let at = self.victim(targets);
            let failing = &targets.members[at].disk;
            failing.set_faults(disk::Faults { sync_fails: true, ..failing.faults() });
            self.note(format!("the next sync of {} fails", targets.members[at].name));
        }
        if self.random.happens(rates.disk_full * seconds) {
            let at = self.victim(targets);
            let (name, full) = (targets.members[at].name.clone(), &targets.members[at].disk);
            full.set_faults(disk::Faults { full: true, ..full.faults() });
            let until = targets.now + self.random.within(200..3000) * MILLI;
            self.note(format!("the disk of {name} is full"));
            self.space_at.push((until, name));
        }
        if self.random.happens(rates.slow_disk * seconds) {
            self.slowness.store(self.random.magnitude(2..SLOW_FACTOR), Ordering::SeqCst);
            self.slow_until = targets.now + self.random.within(100..2000) * MILLI;
            self.note("disks are slow".into());
        }
        if self.random.happens(rates.freeze * seconds) {
            let at = self.victim(targets);
            let until = targets.now + self.random.magnitude(10 * MILLI..LONGEST_FREEZE);
            targets.members[at].freeze(until);
            self.note(format!("{} stands still", targets.members[at].name));
        }
        for text in self.data.inject(targets, &rates, seconds)? {
            self.note(text);
        }
        let lost = self.lost_disks.inject(targets, rates.lost_disk * seconds)?;
        self.starts.extend(lost.starts);
        if let Some(text) = lost.note {
            self.note(text);
        }
        self.inject_network(targets, seconds);
        self.inject_orderly(targets, seconds)
    }

    fn end_at_write(&mut self, targets: &mut Targets<'_>, what: Down) {
        let at = self.victim(targets);
        let after = self.random.within(0..ENDS_WITHIN);
        let ending = &targets.members[at].disk;
        ending.set_faults(disk::Faults { ends_after: Some((what, after)), ..ending.faults() });
    }

    fn inject_network(&mut self, targets: &mut Targets<'_>, seconds: f64) {
        let rates = self.rates;
        let names: Vec<(String, String)> = targets
            .members
            .iter()
            .map(|member| (member.name.clone(), member.url.clone()))
            .collect();
        if self.random.happens(rates.isolate * seconds) {
            let at = self.victim(targets);
            let (name, url) = &names[at];
            for (_, other) in names.iter().filter(|(_, other)| other != url) {
                targets.network.cut(url, other);
                targets.network.cut(other, url);
            }
            self.note(format!("{name} is cut off"));
        }
        if self.random.happens(rates.cut_one_way * seconds) && names.len() > 1 {
            let (from, to) = (self.random.index(names.len()), self.random.index(names.len()));
            if from != to {
                targets.network.cut(&names[from].1, &names[to].1);
                self.note(format!("nothing gets from {} to {}", names[from].0, names[to].0));
            }
        }
        if targets.network.cuts() > 0 && self.random.happens(rates.heal * seconds) {
            targets.network.heal_all();
            self.note("all lines are mended".into());
        }
    }

    fn inject_orderly(&mut self, targets: &mut Targets<'_>, seconds: f64) -> std::io::Result<()> {
        let rates = self.rates;
        if self.random.happens(rates.stop_in_order * seconds) {
            let at = self.victim(targets);
            self.note(format!("{} is stopped", targets.members[at].name));
            targets.members[at].stop_in_order();
        }
        if self.random.happens(rates.move_leader * seconds) {
            let to = self.victim(targets);
            if let Some(to) = targets.members[to].facts().map(|facts| facts.member_id) {
                self.note(format!("leadership is to go to {to:x}"));
                for member in targets.members.iter().filter(|member| member.store().is_some()) {
                    let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
                        Box::pin(async move { drop(here.store.move_leader(to).await) })
                    });
                    drop(targets.network.run_at(&member.url, job));
                }
            }
        }
        if self.random.happens(rates.change_members * seconds) {
            self.change_members(targets)?;
        }
        Ok(())
    }

    /// A random remaining member; the leader in half of the cases.
    fn victim(&mut self, targets: &Targets<'_>) -> usize {
        let leader = targets
            .members
            .iter()
            .position(|member| member.facts().is_some_and(|facts| facts.leads));
        match leader {
            Some(leader) if self.random.happens(0.5) => leader,
            Some(_) | None => self.random.index(targets.members.len()),
        }
    }

    fn take_down(
        &mut self,
        targets: &mut Targets<'_>,
        at: usize,
        power: bool,
    ) -> std::io::Result<()> {
        let member = &mut targets.members[at];
        if member.status() == Status::Down {
            return Ok(());
        }
        let name = member.name.clone();
        if power {
            member.lose_power()?;
        } else {
            member.kill();
        }
        targets.invariants.forget(&name);
        self.note(format!("{name} {}", if power { "loses power" } else { "is killed" }));
        self.down_for(targets, &name);
        Ok(())
    }

    /// Adds a member, promotes a learner, or removes one that was added.
    fn change_members(&mut self, targets: &mut Targets<'_>) -> std::io::Result<()> {
        let running: Vec<String> = targets
            .members
            .iter()
            .filter(|member| member.status() == Status::Running && !member.removed)
            .map(|member| member.url.clone())
            .collect();
        let Some(asked) = self.random.pick(&running).cloned() else { return Ok(()) };
        let extra: Vec<usize> = (0..targets.members.len())
            .filter(|at| !targets.members[*at].founder && !targets.members[*at].removed)
            .collect();
        if extra.is_empty() && self.added < MAX_ADDED {
            self.added += 1;
            let name = format!("n{}", self.added);
            let is_learner = self.random.happens(0.5);
            self.note(format!("{name} is added, as a learner: {is_learner}"));
            let urls = named(&name).peer_urls;
            let adding = urls.clone();
            let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
                Box::pin(async move { drop(here.store.member_add(&adding, is_learner).await) })
            });
            drop(targets.network.run_at(&asked, job));
            let mut initial: Vec<_> = targets
                .members
                .iter()
                .filter(|member| !member.removed)
                .map(|member| named(&member.name))
                .collect();
            initial.push(named(&name));
            let mut member = Member::new(targets.shared, &name, initial, InitialState::Existing)?;
            member.pace = self.pace();
            targets.members.push(member);
            self.down_for(targets, &name);
            return Ok(());
        }
        let Some(at) = self.random.pick(&extra).copied() else { return Ok(()) };
        let Some(id) = targets.members[at].facts().map(|facts| facts.member_id) else {
            return Ok(());
        };
        let promotes = self.random.happens(0.5);
        let what = if promotes { "promoted" } else { "removed" };
        self.note(format!("{} is to be {what}", targets.members[at].name));
        let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
            Box::pin(async move {
                if promotes {
                    drop(here.store.member_promote(id).await);
                } else {
                    drop(here.store.member_remove(id).await);
                }
            })
        });
        drop(targets.network.run_at(&asked, job));
        Ok(())
    }

    /// Ends all faults and starts every member.
    pub fn end(&mut self, targets: &mut Targets<'_>) -> std::io::Result<()> {
        self.rates = Rates::default();
        self.slowness.store(1, Ordering::SeqCst);
        self.slow_until = 0;
        self.starts.clear();
        self.power_goes.clear();
        self.space_at.clear();
        targets.network.heal_all();
        targets.network.end_faults();
        self.note("all faults are healed".into());
        for at in 0..targets.members.len() {
            let member = &mut targets.members[at];
            member.disk.set_faults(disk::Faults::default());
            if !member.removed && member.status() == Status::Down {
                if member.is_present(targets.now) {
                    member.start()?;
                } else {
                    self.starts.push((targets.now, member.name.clone()));
                }
            }
        }
        Ok(())
    }
}
