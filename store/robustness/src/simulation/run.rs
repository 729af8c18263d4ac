//! One simulated run.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use serde::{Deserialize, Serialize};
use store::simulation::{Bug, enable, observe, work_in_line};
use store::{InitialState, KeyRange};
use tokio::runtime::Runtime;

use super::clients::{ClientContext, make_requests};
use super::determinism;
use super::faults::{Faults, Targets};
use super::invariants::{AppliedEntries, Invariants, ViolatedInvariant, note_panics};
use super::lost_disks::is_whole;
use super::member::{Member, Shared, named};
use super::network::{MILLI, Nanos, SimulatedNetwork};
use super::plan::Plan;
use super::random::Random;
use super::recovery;
use super::returns;
use super::slow_link::{BALLAST_BYTES, SlowLink, propose_ballast};
use super::votes::Votes;
use super::watchers::watch_on;
use crate::check::{self, Options};
use crate::history::{Line, Outcome as Answer, Recorder, What};
use crate::traffic::{Profile, RequestGenerator};

/// Time limit for clients to finish.
const CLOSING_BOUND: Nanos = 10_000 * MILLI;

/// Time in which an earlier cluster is founded, and its members meet each other.
const FORMER_LASTS: Nanos = 3000 * MILLI;

/// A slow link that a member must cope with: 1 Mbit/s, with room for fast clocks.
const SLOW_BYTES_PER_SECOND: u64 = 200_000;
/// Entries of ballast that take more than twice a call's timeout on that link.
const SLOW_ENTRIES: usize = 32;

/// The result of a run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Outcome {
    pub seed: u64,
    /// `None` if no violation was found.
    pub failure: Option<Failure>,
    /// A hash of everything that happened: equal runs have equal digests.
    pub digest: u64,
    pub statistics: Statistics,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statistics {
    pub simulated_ms: u64,
    pub entries: u64,
    pub acknowledged: u64,
    pub unknown: u64,
    pub refused: u64,
    pub events: u64,
    pub faults: u64,
    pub messages: u64,
    pub disk_changes: u64,
    pub terms: u64,
    pub repaired_values: u64,
    /// Snapshots that were being built when a newer one was installed.
    pub overtaken_snapshots: u64,
}

impl Statistics {
    pub fn add(&mut self, other: &Self) {
        self.simulated_ms += other.simulated_ms;
        self.entries += other.entries;
        self.acknowledged += other.acknowledged;
        self.unknown += other.unknown;
        self.refused += other.refused;
        self.events += other.events;
        self.faults += other.faults;
        self.messages += other.messages;
        self.disk_changes += other.disk_changes;
        self.terms += other.terms;
        self.repaired_values += other.repaired_values;
        self.overtaken_snapshots += other.overtaken_snapshots;
    }
}

/// A violation.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{what}: {how}")]
pub struct Failure {
    /// The violated invariant, or the kind of violation in the history.
    pub what: String,
    pub how: String,
    pub at_ms: u64,
}

pub(super) struct SimulatedCluster {
    pub now: Nanos,
    plan: Plan,
    random: Random,
    pub network: SimulatedNetwork,
    pub members: Vec<Member>,
    pub shared: Shared,
    invariants: Invariants,
    applied: AppliedEntries,
    faults: Faults,
    pub clients: Runtime,
    context: ClientContext,
    time: Arc<AtomicU64>,
}

/// Runs `seed` in this thread. Replaces random numbers and clock of the whole process. Files are
/// stored in `directory`.
pub fn run(
    seed: u64,
    members: Option<usize>,
    bug: Option<Bug>,
    directory: &Path,
) -> anyhow::Result<(Outcome, Vec<Line>)> {
    determinism::simulate(seed);
    match bug {
        // An invariant has to find it, even if an assertion does too.
        Some(bug) => enable(bug),
        None => note_panics(),
    }
    let former = run_former_cluster(seed, members, &directory.join("former"))?;
    let mut cluster = SimulatedCluster::new(seed, members, directory)?;
    cluster.faults.lost_disks.former = former;
    let found = cluster.go()?;
    let lines = cluster.context.recorder.lines();
    // The leader's clock times leases, and may be off.
    let options = Options { lease_times: cluster.plan.drift == 0, ..Options::default() };
    let failure = found.or_else(|| check_history(&lines, &options, cluster.now));
    let mut outcome = Outcome {
        seed,
        failure,
        digest: cluster.digest(&lines),
        statistics: cluster.statistics(&lines),
    };
    if let Some(fault) = cluster.plan.returning
        && outcome.failure.is_none()
    {
        let size = cluster.plan.members;
        drop(cluster);
        let second = SimulatedCluster::new(seed, Some(1), &directory.join("returns"))?;
        outcome.failure = returns::run(second, size, fault)?;
    }
    Ok((outcome, lines))
}

/// The stopped members of an earlier cluster with the same flags and other writes, if the plan has one.
fn run_former_cluster(
    seed: u64,
    members: Option<usize>,
    directory: &Path,
) -> anyhow::Result<Vec<Member>> {
    if !Plan::of(seed, members).has_former_cluster {
        return Ok(Vec::new());
    }
    let mut cluster = SimulatedCluster::new(seed, members, directory)?;
    cluster.network.end_faults();
    for member in &mut cluster.members {
        member.start()?;
    }
    cluster.start_clients();
    while cluster.now < FORMER_LASTS {
        cluster.step(false)?;
    }
    let is_usable = is_whole(&cluster.members);
    cluster.members.iter_mut().for_each(Member::kill);
    Ok(if is_usable { cluster.members } else { Vec::new() })
}

impl SimulatedCluster {
    fn new(seed: u64, members: Option<usize>, directory: &Path) -> anyhow::Result<Self> {
        let plan = Plan::of(seed, members);
        tracing::info!(?plan, "the plan of seed {seed}");
        let network = SimulatedNetwork::new(Random::of(seed, "wires"));
        network.set_conditions(plan.conditions);
        let (applied, votes) = (AppliedEntries::default(), Votes::default());
        observe(Box::new({
            let applied = applied.clone();
            move |news| applied.note(news)
        }));
        let slowness = Arc::new(AtomicU64::new(1));
        work_in_line(Box::new({
            let (mut random, slowness) = (Random::of(seed, "work"), Arc::clone(&slowness));
            let takes = plan.disk_takes;
            move || {
                let slowness = slowness.load(Ordering::SeqCst);
                Duration::from_nanos(random.within(takes / 10..takes + 1) * slowness)
            }
        }));
        let shared = Shared {
            network: network.clone(),
            votes: votes.clone(),
            seed,
            directory: directory.to_owned(),
            settings: plan.settings,
        };
        let time = Arc::new(AtomicU64::new(0));
        let recorder = Arc::new(Recorder::new({
            let time = Arc::clone(&time);
            move || time.load(Ordering::SeqCst)
        }));
        let mut faults =
            Faults::new(seed, plan.rates, plan.drift, Arc::clone(&recorder), slowness, directory);
        let names: Vec<String> = (0..plan.members).map(|number| format!("m{number}")).collect();
        let initial: Vec<_> = names.iter().map(|name| named(name)).collect();
        let mut places = Vec::new();
        for name in &names {
            let mut member = Member::new(&shared, name, initial.clone(), InitialState::New)
                .context("cannot make a member's directory")?;
            member.pace = faults.pace();
            places.push(member);
        }
        let context = ClientContext {
            network: network.clone(),
            recorder,
            members: Arc::new(Mutex::new(
                places.iter().map(|member| (member.name.clone(), member.url.clone())).collect(),
            )),
            finishing: Arc::new(AtomicBool::new(false)),
        };
        let clients = tokio::runtime::Builder::new_current_thread()
            .enable_time()
            .start_paused(true)
            .build()?;
        Ok(Self {
            now: 0,
            random: Random::of(seed, "world"),
            network,
            members: places,
            shared,
            invariants: Invariants::new(applied.clone(), votes),
            applied,
            faults,
            clients,
            context,
            time,
            plan,
        })
    }

    /// Runs the phases: faults, recovery, final reads. Returns the first violation.
    fn go(&mut self) -> anyhow::Result<Option<Failure>> {
        for member in &mut self.members {
            member.start()?;
        }
        let working = self.start_clients();
        while self.now < self.plan.lasts {
            if let Some(failure) = self.step(true)? {
                return Ok(Some(failure));
            }
        }
        let (mut targets, faults) = self.targets();
        faults.end(&mut targets)?;
        if let Some(failure) = self.until_served()? {
            return Ok(Some(failure));
        }
        self.context.finishing.store(true, Ordering::SeqCst);
        let bound = self.now + CLOSING_BOUND;
        while self.now < bound && !working.iter().all(tokio::task::JoinHandle::is_finished) {
            if let Some(failure) = self.step(false)? {
                return Ok(Some(failure));
            }
        }
        if self.plan.ends_with_slow_link
            && let Some(failure) = self.cross_slow_link()?
        {
            return Ok(Some(failure));
        }
        let closed = Arc::new(AtomicBool::new(false));
        let members = recovery::serving(&self.members);
        self.clients.spawn(recovery::close(self.context.clone(), members, Arc::clone(&closed)));
        self.until("the last reads", recovery::BOUND, |_| {
            (!closed.load(Ordering::SeqCst)).then(|| "reads are not answered".into())
        })
    }

    /// Starts clients and watchers, and returns those that the last reads wait for.
    fn start_clients(&self) -> Vec<tokio::task::JoinHandle<()>> {
        let seed = self.shared.seed;
        let mut working = Vec::new();
        for client in 1..=self.plan.clients {
            let profile = Profile { keys: self.plan.keys, ..Profile::default() };
            let generator =
                RequestGenerator::new(client, profile, Random::of(seed, &format!("draw {client}")));
            let random = Random::of(seed, &format!("client {client}"));
            let asking =
                make_requests(self.context.clone(), client, generator, random, self.plan.pause_ms);
            working.push(self.clients.spawn(asking));
        }
        for watcher in 1..=self.plan.watchers {
            let mut random = Random::of(seed, &format!("watcher {watcher}"));
            let range = match random.index(3) {
                0 => KeyRange::prefix(""),
                1 => KeyRange::prefix("k"),
                _ => KeyRange::single("k01"),
            };
            let prev_kv = random.happens(0.7);
            let watching = watch_on(self.context.clone(), 100 + watcher, range, prev_kv, random);
            let watching = self.clients.spawn(watching);
            // A watcher finishes only when it switches members, which takes it seconds.
            if self.plan.idles {
                working.push(watching);
            }
        }
        working
    }

    fn targets(&mut self) -> (Targets<'_>, &mut Faults) {
        let targets = Targets {
            now: self.now,
            members: &mut self.members,
            network: &self.network,
            shared: &self.shared,
            invariants: &mut self.invariants,
        };
        (targets, &mut self.faults)
    }

    pub fn failure(&self, what: impl Into<String>, how: impl Into<String>) -> Failure {
        Failure { what: what.into(), how: how.into(), at_ms: self.now / MILLI }
    }

    /// Runs network, members and clients for one step. Returns the members that a fault has stopped in a write.
    pub fn advance(&mut self) -> Vec<usize> {
        let elapsed = self.plan.step;
        self.now += elapsed;
        determinism::set_time(self.now);
        self.time.store(self.now, Ordering::SeqCst);
        self.network.deliver(self.now);
        let first = self.random.index(self.members.len());
        let mut down = Vec::new();
        for turn in 0..self.members.len() {
            let at = (first + turn) % self.members.len();
            let member = &mut self.members[at];
            if self.applied.during(member.is_outsider, || member.step(self.now, elapsed)) {
                down.push(at);
            }
        }
        let pause = Duration::from_nanos(elapsed);
        self.clients.block_on(async { tokio::time::sleep(pause).await });
        down
    }

    /// Advances the simulation by one step.
    fn step(&mut self, with_faults: bool) -> anyhow::Result<Option<Failure>> {
        let elapsed = self.plan.step;
        let down = self.advance();
        if let Err(ViolatedInvariant { invariant, how }) = self.invariants.check(&self.members) {
            return Ok(Some(self.failure(invariant, how)));
        }
        let (mut targets, faults) = self.targets();
        for at in down {
            faults.ended_at_write(&mut targets, at)?;
        }
        faults.restart_members(&mut targets)?;
        if with_faults {
            faults.inject(&mut targets, elapsed)?;
        }
        let members = self.members.iter().filter(|member| !member.removed && !member.is_outsider);
        let members: Vec<_> =
            members.map(|member| (member.name.clone(), member.url.clone())).collect();
        *self.context.members.lock().expect("nobody panics with the members") = members;
        Ok(None)
    }

    /// Continues until `lacking` returns `None`, at most for `bound`.
    fn until(
        &mut self,
        what: &str,
        bound: Nanos,
        mut lacking: impl FnMut(&Self) -> Option<String>,
    ) -> anyhow::Result<Option<Failure>> {
        let end = self.now + bound;
        loop {
            if let Some(failure) = self.step(false)? {
                return Ok(Some(failure));
            }
            match lacking(self) {
                None => return Ok(None),
                Some(how) if self.now >= end => {
                    return Ok(Some(self.failure("not-live", format!("{what}: {how}"))));
                }
                Some(_) => {}
            }
        }
    }

    fn until_served(&mut self) -> anyhow::Result<Option<Failure>> {
        let missing = |cluster: &Self| recovery::missing(&cluster.members);
        if let Some(failure) = self.until("after the faults", recovery::BOUND, missing)? {
            return Ok(Some(failure));
        }
        let served = Arc::new(AtomicBool::new(false));
        let members = recovery::serving(&self.members);
        self.clients.spawn(recovery::probe(self.context.clone(), members, Arc::clone(&served)));
        self.until("after the faults", recovery::BOUND, |cluster| {
            if !served.load(Ordering::SeqCst) {
                return Some("a member takes no writes".into());
            }
            recovery::missing(&cluster.members)
        })
    }

    /// Checks that a follower behind a slow link catches up, with at most twice the bytes that it lacks.
    fn cross_slow_link(&mut self) -> anyhow::Result<Option<Failure>> {
        let serving = recovery::serving(&self.members);
        let follows = |member: &&Member| {
            member.founder
                && serving.iter().any(|(name, _)| *name == member.name)
                && member.facts().is_some_and(|facts| !facts.leads)
        };
        let Some(follower) = self.members.iter().find(follows) else { return Ok(None) };
        let (name, url, terms) =
            (follower.name.clone(), follower.url.clone(), self.invariants.terms());
        self.network.slow_down(&url, SlowLink::new(SLOW_BYTES_PER_SECOND, Nanos::MAX));
        // The last entry queues behind all that was sent twice.
        for entries in [SLOW_ENTRIES - 1, 1] {
            let ended = propose_ballast(&self.network, &url, entries);
            let lacking = |cluster: &Self| match ended.is_cancelled() {
                true => recovery::missing(&cluster.members),
                false => Some("writes are not answered".into()),
            };
            if let Some(failure) = self.until("behind a slow link", recovery::BOUND, lacking)? {
                return Ok(Some(failure));
            }
        }
        let (sent, lacked) =
            (self.network.sent_slowly(&url), (SLOW_ENTRIES * BALLAST_BYTES) as u64);
        // With a new leader or member, replication starts again.
        let is_steady =
            terms == self.invariants.terms() && self.members.iter().all(|member| member.founder);
        let how = format!("{name} lacked {lacked} bytes and was sent {sent}");
        Ok((is_steady && sent > 2 * lacked).then(|| self.failure("bounded-transfer", how)))
    }

    fn digest(&self, lines: &[Line]) -> u64 {
        let mut digest = self.applied.digest() ^ self.network.delivered().rotate_left(7);
        for member in &self.members {
            digest = digest.rotate_left(9) ^ member.disk.changes();
        }
        for line in lines {
            let text = serde_json::to_string(line).expect("lines are plain data");
            for byte in text.bytes() {
                digest = (digest ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
            }
        }
        digest
    }

    fn statistics(&self, lines: &[Line]) -> Statistics {
        let mut statistics = Statistics {
            simulated_ms: self.now / MILLI,
            entries: self.applied.last(),
            faults: self.faults.count,
            messages: self.network.delivered(),
            disk_changes: self.members.iter().map(|member| member.disk.changes()).sum(),
            terms: self.invariants.terms() as u64,
            repaired_values: self.members.iter().map(Member::repaired_values).sum(),
            overtaken_snapshots: self.invariants.races.overtaken(),
            ..Statistics::default()
        };
        for line in lines {
            match &line.what {
                What::Return { outcome: Answer::Done(_), .. } => statistics.acknowledged += 1,
                What::Return { outcome: Answer::Unknown(_), .. } => statistics.unknown += 1,
                What::Return { outcome: Answer::Refused(_), .. } => statistics.refused += 1,
                What::WatchAnswered { .. } => statistics.events += 1,
                What::Invoke { .. }
                | What::WatchOpened { .. }
                | What::WatchClosed { .. }
                | What::Fault { .. } => {}
            }
        }
        statistics
    }
}

/// Checks the clients' history.
fn check_history(lines: &[Line], options: &Options, now: Nanos) -> Option<Failure> {
    let verdict = check::check(lines, options);
    let first = verdict.violations.first()?;
    Some(Failure { what: first.kind.to_string(), how: verdict.to_string(), at_ms: now / MILLI })
}
