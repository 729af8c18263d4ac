//! Faults: a member's own directory returns, from an earlier time.
//!
//! An old copy may lose acknowledged writes, which the checks of a history forbid. So these faults get a cluster of
//! their own, grown from one member, and these checks:
//!
//! - *members-differ*: linearizable reads at two members agree, whenever both answer.
//! - *lost-write*: only writes between an old copy and its return are lost.
//! - *not-live*: every member votes and serves again. A member that ends is started again, and nothing else is done.

use std::collections::BTreeSet;
use std::ops::Range;
use std::time::Duration;

use anyhow::{Result, bail};
use futures::future::BoxFuture;
use store::{InitialMember, InitialState};

use super::clients::ask;
use super::invariants::check_panics;
use super::lost_disks::is_whole;
use super::member::{Member, Status, named};
use super::network::{Executor, Job, MILLI, Nanos};
use super::random::Random;
use super::recovery::{self, BOUND};
use super::run::{Failure, SimulatedCluster};
use crate::history::{self, Body, KeyValue, Outcome, Put, Request, Response};

/// Share of the seeds with one of these faults.
const SHARE: f64 = 0.3;
const CLIENT: u64 = 1;
const REQUEST_TIMEOUT: Duration = Duration::from_millis(300);
/// Writes in a row. The greater numbers make members with short logs purge them.
const WRITES: Range<u64> = 1..40;
/// More entries than a run has.
const LONG_LOG: u64 = 5000;
/// Pause of the supervisor before it starts a member again.
const RESTART_PAUSE: Nanos = 100 * MILLI;
/// Time in which the others elect a leader and call a lone member. Until then that cannot know of them.
const CALL_BOUND: Nanos = 3000 * MILLI;

#[derive(Clone, Copy, Debug)]
pub enum Returning {
    /// The first member is put back to a copy from before the others joined.
    FirstMember,
    /// A member is put back to a copy, and elects one of a minority that lags.
    OldCopy,
    /// Members start once without their disks.
    DiskAway,
}

impl Returning {
    /// The old copy is drawn most often, because it has the most variants.
    pub fn draw(random: &mut Random) -> Option<Self> {
        let kinds = [Self::FirstMember, Self::OldCopy, Self::OldCopy, Self::DiskAway];
        random.pick(&kinds).copied().filter(|_| random.happens(SHARE))
    }
}

/// Grows a `cluster` of one member to `size`, and injects the `fault`. Returns the first violation.
pub fn run(cluster: SimulatedCluster, size: usize, fault: Returning) -> Result<Option<Failure>> {
    if size < 3 {
        return Ok(None);
    }
    tracing::info!("a second cluster, for the fault {fault:?}");
    let random = Random::of(cluster.shared.seed, "returns");
    let mut trial =
        Trial { cluster, random, written: 0, kept: BTreeSet::new(), restarts: Vec::new() };
    let Err(error) = trial.run(size, fault) else { return Ok(None) };
    let failure: Failure = error.downcast()?;
    Ok(Some(Failure { how: format!("{fault:?}: {}", failure.how), ..failure }))
}

/// Its methods return a violation as an error of the type [`Failure`].
struct Trial {
    cluster: SimulatedCluster,
    random: Random,
    /// Number of puts so far. Each has a key of its own.
    written: u64,
    /// The keys that must not be lost.
    kept: BTreeSet<String>,
    restarts: Vec<Restart>,
}

struct Restart {
    member: usize,
    at: Nanos,
}

impl Trial {
    fn run(&mut self, size: usize, fault: Returning) -> Result<()> {
        self.cluster.network.end_faults();
        // Entries of a term that was used twice differ only in their checksums, and a purged entry has none. That gap is
        // known (`docs/design/store.md`), so a run has one or the other.
        let reuses_terms = matches!(fault, Returning::OldCopy) && self.random.happens(0.6);
        if reuses_terms {
            self.cluster.shared.settings.catchup_entries = LONG_LOG;
            self.cluster.members[0].settings = self.cluster.shared.settings;
        }
        self.cluster.members[0].start()?;
        self.write_some(0)?;
        if matches!(fault, Returning::FirstMember) {
            self.cluster.members[0].save_copy()?;
        }
        for _ in 1..size {
            self.add_member()?;
        }
        self.settle()?;
        match fault {
            Returning::FirstMember => self.put_back_first_member(),
            Returning::OldCopy => {
                let forgotten_elections = if reuses_terms { self.random.within(1..4) } else { 0 };
                self.elect_by_old_copy(forgotten_elections)
            }
            Returning::DiskAway => self.take_disks_away(),
        }
    }

    fn put_back_first_member(&mut self) -> Result<()> {
        self.write_some(0)?;
        self.kill(0);
        self.cluster.members[0].put_back_copy()?;
        self.pause(0..2000)?;
        self.cluster.members[0].start()?;
        self.wait(CALL_BOUND)?;
        self.settle()
    }

    fn elect_by_old_copy(&mut self, forgotten_elections: u64) -> Result<()> {
        let size = self.cluster.members.len();
        let copied = self.random.index(size);
        let others: Vec<usize> = (1..size).map(|offset| (copied + offset) % size).collect();
        let lagging = &others[..size / 2];
        let ahead = &others[size / 2..];
        let kept = self.kept.clone();
        lagging.iter().for_each(|member| self.kill(*member));
        // The leader may have been among them.
        self.write(copied)?;
        self.cluster.members[copied].save_copy()?;
        // The copy does not know these elections, so the lost history may have the same terms, or later ones.
        for _ in 0..forgotten_elections {
            self.write(copied)?;
            let successor = if self.random.happens(0.5) { copied } else { ahead[0] };
            self.move_leader(successor)?;
        }
        self.write_some(ahead[0])?;

        self.kill(copied);
        self.cluster.members[copied].put_back_copy()?;
        // Cut off, a leader of the lost history returns as a leader.
        let is_cut_off = self.random.happens(0.4);
        for member in ahead {
            if is_cut_off {
                self.cut_off(*member);
            } else {
                self.kill(*member);
            }
        }
        for member in lagging.iter().chain([&copied]) {
            self.cluster.members[*member].start()?;
        }
        self.write_some(copied)?;

        // Which history wins is open until all have met.
        self.kept = kept;
        self.cluster.network.heal_all();
        for member in ahead {
            self.cluster.members[*member].start()?;
        }
        self.settle()
    }

    fn take_disks_away(&mut self) -> Result<()> {
        let size = self.cluster.members.len();
        let first = self.random.index(size);
        let count = if self.random.happens(0.3) { size } else { 1 };
        let members: Vec<usize> = (0..count).map(|offset| (first + offset) % size).collect();
        for member in &members {
            self.kill(*member);
            let machine = &mut self.cluster.members[*member];
            machine.save_copy()?;
            machine.wipe(InitialState::Existing)?;
            // The first member's flags have named nobody whom it could join.
            machine.initial = first_members(size);
            machine.start()?;
            if count == 1 && self.random.happens(0.5) {
                // The disk may return in the middle of the member's replacement.
                self.pause(1..1500)?;
            } else {
                self.settle()?;
            }
        }
        for member in members {
            self.kill(member);
            self.cluster.members[member].put_back_copy()?;
            self.cluster.members[member].start()?;
            self.settle()?;
        }
        Ok(())
    }

    fn add_member(&mut self) -> Result<()> {
        let count = self.cluster.members.len();
        let name = format!("m{count}");
        let initial = first_members(count + 1);
        let mut member = Member::new(&self.cluster.shared, &name, initial, InitialState::Existing)?;
        member.founder = true;
        member.start()?;
        self.cluster.members.push(member);
        // The leader refuses until the member before has been connected for a while.
        self.until("a member joins", |trial| {
            let urls = named(&name).peer_urls;
            let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
                Box::pin(async move { drop(here.store.member_add(&urls, false).await) })
            });
            drop(trial.cluster.network.run_at(&trial.cluster.members[0].url, job));
            trial.wait(RESTART_PAUSE)?;
            Ok(recovery::missing(&trial.cluster.members))
        })
    }

    fn move_leader(&mut self, to: usize) -> Result<()> {
        let Some(id) = self.cluster.members[to].facts().map(|facts| facts.member_id) else {
            return Ok(());
        };
        for member in &self.cluster.members {
            let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
                Box::pin(async move { drop(here.store.move_leader(id).await) })
            });
            drop(self.cluster.network.run_at(&member.url, job));
        }
        self.pause(50..200)
    }

    fn kill(&mut self, member: usize) {
        tracing::info!("fault: m{member} is killed");
        self.restarts.retain(|restart| restart.member != member);
        self.cluster.members[member].kill();
    }

    fn cut_off(&self, member: usize) {
        tracing::info!("fault: m{member} is cut off");
        let url = &self.cluster.members[member].url;
        for other in self.cluster.members.iter().filter(|other| other.url != *url) {
            self.cluster.network.cut(url, &other.url);
            self.cluster.network.cut(&other.url, url);
        }
    }

    /// Compares the members until all vote, take a write, and have the keys that must be kept.
    fn settle(&mut self) -> Result<()> {
        let size = self.cluster.members.len();
        self.until("all members serve", |trial| {
            let first = trial.random.index(size);
            trial.compare(first, (first + 1) % size)?;
            let members = &trial.cluster.members;
            let unready = || (!is_whole(members)).then(|| "a member is not ready".to_owned());
            Ok(recovery::missing(members).or_else(unready))
        })?;
        for member in 0..size {
            self.write(member)?;
        }
        for member in 0..size {
            self.until("the last reads", |trial| {
                let is_answered = trial.compare(member, (member + 1) % size)?;
                Ok((!is_answered).then(|| format!("m{member} or the next does not answer")))
            })?;
        }
        Ok(())
    }

    /// Reads at `other` between two reads at `member`. Returns false if a read fails, or a write came between.
    fn compare(&mut self, member: usize, other: usize) -> Result<bool> {
        let Some(before) = self.read(member)? else { return Ok(false) };
        let Some(between) = self.read(other)? else { return Ok(false) };
        if self.read(member)?.as_ref() != Some(&before) {
            return Ok(false);
        }
        if between != before {
            let how =
                format!("m{member} has {:?}, and m{other} has {:?}", keys(&before), keys(&between));
            bail!(self.cluster.failure("members-differ", how));
        }
        Ok(true)
    }

    /// All keys, if the member answers a linearizable read.
    fn read(&mut self, member: usize) -> Result<Option<Vec<KeyValue>>> {
        let all = "\0".to_owned();
        let range =
            history::Range { key: all.clone(), end: Some(all), ..history::Range::default() };
        let Outcome::Done(Response { body: Body::Range { kvs, .. }, .. }) =
            self.request(member, Request::Range(range))?
        else {
            return Ok(None);
        };
        let found = keys(&kvs);
        if let Some(lost) = self.kept.iter().find(|key| !found.contains(key.as_str())) {
            bail!(self.cluster.failure("lost-write", format!("m{member} lacks {lost}")));
        }
        Ok(Some(kvs))
    }

    fn write_some(&mut self, member: usize) -> Result<()> {
        (0..self.random.magnitude(WRITES)).try_for_each(|_| self.write(member))
    }

    /// Puts new keys until one is acknowledged.
    fn write(&mut self, member: usize) -> Result<()> {
        self.until("a write", |trial| {
            trial.written += 1;
            let key = format!("k{}", trial.written);
            let put = Put { key: key.clone(), value: key.clone(), ..Put::default() };
            Ok(match trial.request(member, Request::Put(put))? {
                Outcome::Done(_) => {
                    trial.kept.insert(key);
                    None
                }
                outcome @ (Outcome::Refused(_) | Outcome::Unknown(_)) => {
                    Some(format!("m{member}: {outcome:?}"))
                }
            })
        })
    }

    fn request(&mut self, member: usize, request: Request) -> Result<Outcome> {
        let network = self.cluster.network.clone();
        let url = self.cluster.members[member].url.clone();
        let asking = async move { ask(&network, CLIENT, &url, request, REQUEST_TIMEOUT).await };
        let asking = self.cluster.clients.spawn(asking);
        while !asking.is_finished() {
            self.step()?;
        }
        Ok(self.cluster.clients.block_on(asking)?)
    }

    /// Repeats `attempt`, which must take time, until it names nothing that is lacking.
    fn until(
        &mut self,
        what: &str,
        mut attempt: impl FnMut(&mut Self) -> Result<Option<String>>,
    ) -> Result<()> {
        let end = self.cluster.now + BOUND;
        while let Some(lacking) = attempt(self)? {
            if self.cluster.now >= end {
                bail!(self.cluster.failure("not-live", format!("{what}: {lacking}")));
            }
        }
        Ok(())
    }

    fn pause(&mut self, milliseconds: Range<u64>) -> Result<()> {
        let time = self.random.within(milliseconds) * MILLI;
        self.wait(time)
    }

    fn wait(&mut self, time: Nanos) -> Result<()> {
        let end = self.cluster.now + time;
        while self.cluster.now < end {
            self.step()?;
        }
        Ok(())
    }

    fn step(&mut self) -> Result<()> {
        self.cluster.advance();
        if let Err(panic) = check_panics() {
            bail!(self.cluster.failure(panic.invariant, panic.how));
        }
        let now = self.cluster.now;
        for (member, machine) in self.cluster.members.iter_mut().enumerate() {
            if let status @ (Status::Ended(_) | Status::Refused(_)) = machine.status() {
                tracing::info!("{} will be started again: {status:?}", machine.name);
                machine.kill();
                self.restarts.push(Restart { member, at: now + RESTART_PAUSE });
            }
        }
        for restart in self.restarts.extract_if(.., |restart| restart.at <= now) {
            self.cluster.members[restart.member].start()?;
        }
        Ok(())
    }
}

fn first_members(count: usize) -> Vec<InitialMember> {
    (0..count).map(|number| named(&format!("m{number}"))).collect()
}

fn keys(pairs: &[KeyValue]) -> BTreeSet<&str> {
    pairs.iter().map(|pair| pair.key.as_str()).collect()
}
