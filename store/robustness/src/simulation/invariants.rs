//! Safety invariants over all members, checked after every step.
//!
//! - *one-leader-per-term*: no two members lead in one term.
//! - *one-vote-per-term*: no member gives two members its vote in one term.
//! - *committed-never-lost*: what one member has applied at an index is what every member applies
//!   there, ever, and a leader's log holds it.
//! - *equal-state*: members that have applied the same have the same state, whether they came to it
//!   by entries or by a snapshot.
//! - *gapless-revisions*: an entry moves the revision by one, or leaves it.
//! - *no-step-back*: what a running member has applied never becomes less.
//! - *entries-readable*: no member fails because it cannot read an entry that has left its memory.
//! - *damage-repaired*: log and snapshot are whole, so no damaged value stops a member or raises an alarm.
//! - *snapshots-move-forward*: a member's current snapshot is never replaced by an older one.
//! - *one-history*: only a member that has lost its disk ends because the others have another history.
//! - *no-panic*: no task panics. Its runtime would only end that task, and the others may hide the loss.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use store::simulation::{Applied, Facts};
use store::{Embedded, Failure};

use super::member::{Member, Status};
use super::snapshot_race::Races;
use super::votes::Votes;

/// A violated invariant.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViolatedInvariant {
    pub invariant: &'static str,
    pub how: String,
}

/// The first panic of this process, which runs one seed.
static PANIC: OnceLock<String> = OnceLock::new();

/// Makes every later panic a violation.
pub fn note_panics() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        PANIC.get_or_init(|| panic.to_string());
        print(panic);
    }));
}

pub fn check_panics() -> Result<(), ViolatedInvariant> {
    PANIC
        .get()
        .map_or(Ok(()), |how| Err(ViolatedInvariant { invariant: "no-panic", how: how.clone() }))
}

/// Entries that members have applied. Clones share it.
#[derive(Clone, Debug, Default)]
pub struct AppliedEntries(Arc<Mutex<Entries>>);

#[derive(Debug, Default)]
struct Entries {
    /// By index: term and content of the entry.
    entries: BTreeMap<u64, (u64, u32)>,
    /// By index: revision and state after it.
    states: BTreeMap<u64, (i64, u32)>,
    broken: Option<ViolatedInvariant>,
    /// True while a member runs that replays the log of another history.
    is_ignoring: bool,
}

impl Entries {
    fn breaks(&mut self, invariant: &'static str, how: String) {
        // Only the first violation is kept: it causes the others.
        self.broken.get_or_insert(ViolatedInvariant { invariant, how });
    }

    fn note(&mut self, news: Applied) {
        let Applied { member_id, term, index, entry, revision, state } = news;
        if let Some(entry) = entry {
            let known = *self.entries.entry(index).or_insert((term, entry));
            if known != (term, entry) {
                let how = format!(
                    "member {member_id:x} applied entry {index} of term {term} ({entry:08x}), which was \
                     applied as one of term {} ({:08x}) before",
                    known.0, known.1
                );
                self.breaks("committed-never-lost", how);
            }
            let before = index.checked_sub(1).and_then(|before| self.states.get(&before));
            if let Some((before, _)) = before
                && !(*before..=before + 1).contains(&revision)
            {
                let how = format!("entry {index} moved the revision from {before} to {revision}");
                self.breaks("gapless-revisions", how);
            }
        }
        let known = *self.states.entry(index).or_insert((revision, state));
        if known != (revision, state) {
            let how = format!(
                "at entry {index} member {member_id:x} has revision {revision} and state {state:08x}; \
                 another had revision {} and state {:08x}",
                known.0, known.1
            );
            self.breaks("equal-state", how);
        }
    }
}

impl AppliedEntries {
    fn lock(&self) -> MutexGuard<'_, Entries> {
        self.0.lock().expect("no code panics while it holds the ledger")
    }

    pub fn note(&self, news: Applied) {
        let mut entries = self.lock();
        if !entries.is_ignoring {
            entries.note(news);
        }
    }

    /// Runs the `step` of a member, and ignores what it applies if it `is_outsider`.
    pub fn during<T>(&self, is_outsider: bool, step: impl FnOnce() -> T) -> T {
        self.lock().is_ignoring = is_outsider;
        let outcome = step();
        self.lock().is_ignoring = false;
        outcome
    }

    /// The last index that any member has applied.
    pub fn last(&self) -> u64 {
        self.lock().states.last_key_value().map_or(0, |(index, _)| *index)
    }

    /// A hash of everything that was applied.
    pub fn digest(&self) -> u64 {
        let applied = self.lock();
        applied.states.iter().fold(0, |digest: u64, (index, (revision, state))| {
            let mixed =
                digest ^ index ^ (*revision as u64).rotate_left(20) ^ u64::from(*state) << 32;
            mixed.wrapping_mul(0x9E37_79B9_7F4A_7C15).rotate_left(17)
        })
    }
}

/// The invariant that forbids a member to stop for this reason.
fn violated_by_stop(failure: &Failure) -> Option<&'static str> {
    match failure {
        Failure::UnreadableEntries(_) => Some("entries-readable"),
        Failure::DamagedValue(_) => Some("damage-repaired"),
        Failure::Removed
        | Failure::Forgotten(_)
        | Failure::Outsider
        | Failure::Diverged(_)
        | Failure::Wal(_)
        | Failure::Raft(_) => None,
    }
}

/// Checks the members after every step.
#[derive(Debug)]
pub struct Invariants {
    applied: AppliedEntries,
    votes: Votes,
    pub races: Races,
    /// Leaders by term.
    leaders: BTreeMap<u64, u64>,
    /// The last state of each running member.
    facts: BTreeMap<String, Facts>,
}

impl Invariants {
    pub fn new(applied: AppliedEntries, votes: Votes) -> Self {
        Self {
            applied,
            votes,
            races: Races::default(),
            leaders: BTreeMap::new(),
            facts: BTreeMap::new(),
        }
    }

    /// Forgets the state of a member whose process has ended.
    pub fn forget(&mut self, name: &str) {
        self.facts.remove(name);
    }

    /// Number of terms with a leader.
    pub fn terms(&self) -> usize {
        self.leaders.len()
    }

    /// Returns the first violation.
    pub fn check(&mut self, members: &[Member]) -> Result<(), ViolatedInvariant> {
        check_panics()?;
        for member in members {
            if let Status::Ended(Some(reason)) | Status::Refused(reason) = member.status()
                && let Some(invariant) = violated_by_stop(&reason)
            {
                let how = format!("{}: {reason}", member.name);
                return Err(ViolatedInvariant { invariant, how });
            }
            if member.status() == Status::Ended(Some(Failure::Outsider)) && !member.has_lost_disk {
                let how = format!("{}: {}", member.name, Failure::Outsider);
                return Err(ViolatedInvariant { invariant: "one-history", how });
            }
            let Some(store) = member.store() else { continue };
            let facts = store.facts();
            if !facts.unreadable.is_empty() {
                let how = format!("{}: {}", member.name, facts.unreadable);
                return Err(ViolatedInvariant { invariant: "entries-readable", how });
            }
            let before = self.facts.get(&member.name);
            if before == Some(&facts) {
                continue;
            }
            if let Some(before) = before
                && (before.applied_index > facts.applied_index || before.revision > facts.revision)
            {
                return Err(ViolatedInvariant {
                    invariant: "no-step-back",
                    how: format!("{}: {before:?}, then {facts:?}", member.name),
                });
            }
            if facts.has_corrupt_alarm {
                let how = format!("{} has applied the alarm CORRUPT", member.name);
                return Err(ViolatedInvariant { invariant: "damage-repaired", how });
            }
            if facts.leads {
                self.check_leader(&store, &facts)?;
            }
            self.facts.insert(member.name.clone(), facts);
        }
        if let Some(how) = self.votes.broken() {
            return Err(ViolatedInvariant { invariant: "one-vote-per-term", how });
        }
        if let Some(how) = self.races.broken() {
            return Err(ViolatedInvariant { invariant: "snapshots-move-forward", how });
        }
        self.applied.lock().broken.clone().map_or(Ok(()), Err)
    }

    fn check_leader(&mut self, store: &Embedded, facts: &Facts) -> Result<(), ViolatedInvariant> {
        let (term, me) = (facts.term, facts.member_id);
        let known = self.leaders.get(&term).copied();
        if let Some(known) = known {
            if known != me {
                let how = format!("{known:x} and {me:x} lead in term {term}");
                return Err(ViolatedInvariant { invariant: "one-leader-per-term", how });
            }
            return Ok(());
        }
        self.leaders.insert(term, me);
        let log = store.logged_from(0);
        let first = log.first().map_or(u64::MAX, |entry| entry.index);
        let held: BTreeMap<u64, (u64, u32)> =
            log.iter().map(|entry| (entry.index, (entry.term, entry.entry))).collect();
        let applied = self.applied.lock();
        for (index, entry) in applied.entries.range(first.min(facts.applied_index + 1)..) {
            // A leader need not have entries of later terms.
            if entry.0 > term || (*index <= facts.applied_index && *index < first) {
                continue;
            }
            if held.get(index) != Some(entry) {
                let how = format!(
                    "{me:x} leads in term {term} without entry {index} of term {}, which was applied",
                    entry.0
                );
                return Err(ViolatedInvariant { invariant: "committed-never-lost", how });
            }
        }
        Ok(())
    }
}
