//! The examination of a stopped member: what is damaged, and which state its files still yield.

use std::path::Path;

use openraft::EntryPayload;

use super::error::SalvageError;
use super::loss::{Loss, REVISION_BUMP};
use super::tail::{Tail, is_alone};
use crate::command::Envelope;
use crate::data_dir::DataDir;
use crate::mvcc::{Identity, Machine, State};
use crate::open_error::OpenError;
use crate::raft::types::{Entry, Proposal, SnapshotMeta, StoredMembership, log_id, term_of};
use crate::snapshot::{self, Loaded, Meta, SnapshotDir, SnapshotError};
use crate::values::Values;
use crate::{auth, start, wal, write_behind};

/// The newest state that a damaged member's files yield. The member's directory is locked while
/// this lives, and its data is unchanged until [`Salvage::install`].
#[derive(Debug)]
pub struct Salvage {
    /// The error with which a start refuses the files.
    pub damage: OpenError,
    /// The last revision whose changes are kept.
    pub revision: i64,
    /// `None` if the state has every write that the member has acknowledged.
    pub loss: Option<Loss>,
    /// True if the member is one of several. Others may then have later writes.
    pub has_peers: bool,
    pub(super) meta: Meta,
    pub(super) state: State,
    /// The greatest term in the files.
    pub(super) term: u64,
    pub(super) dir: DataDir,
}

impl Salvage {
    /// Examines the stopped member in `path`. `None` if a start finds no damage there. Blocks.
    pub fn examine(path: &Path) -> Result<Option<Self>, SalvageError> {
        let (mut dir, identity_damage) = DataDir::open_damaged(path)?;
        let known = identity_damage.is_none().then_some(dir.identity);
        let damage = match identity_damage.or_else(|| check(&dir).err()) {
            None => return Ok(None),
            Some(error) if error.is_damage() => error,
            Some(error) => return Err(error.into()),
        };
        let base = newest_state(&dir, known)?;
        let identity = known.or(base.as_ref().map(|base| base.meta.identity()));
        dir.identity = identity.ok_or(SalvageError::NothingWhole)?;
        let me = dir.identity.member_id;
        let mut applied = base.as_ref().map(|base| base.meta.raft_meta()).unwrap_or_default();

        let tail = read_tail(&dir, &applied)?;
        let membership = applied.last_membership.membership();
        let has_peers = !is_alone(tail.last_membership().unwrap_or(membership), me)
            || tail.vote.is_some_and(|vote| vote.leader_id.voted_for != me);
        let term = tail.term.max(tail.vote.map_or(0, |vote| vote.leader_id.term));
        // As if a blank entry followed, so that the new snapshot is newer than every file.
        let position = log_id(tail.term, tail.end);
        let (entries, loss) = tail.split(membership, me);
        if base.is_none() && entries.is_empty() {
            return Err(SalvageError::NothingWhole);
        }
        let mut machine =
            Machine::new(dir.identity, base.map(|base| base.state).unwrap_or_default());
        for entry in entries {
            apply(&mut machine, &mut applied.last_membership, entry)?;
        }
        applied.last_log_id = Some(position);
        let has_peers = has_peers || !is_alone(applied.last_membership.membership(), me);

        let mut state = machine.state().clone();
        let revision = state.revision;
        if loss.is_some() {
            state.revision = revision.saturating_add(REVISION_BUMP);
            state.compact_loaded(state.revision);
        }
        let meta = Meta::new(dir.identity, &applied, &state);
        Ok(Some(Self { damage, revision, loss, has_peers, meta, state, term, dir }))
    }

    /// Number of keys in the salvaged state.
    pub fn keys(&self) -> u64 {
        self.meta.keys
    }
}

/// The checks that a start makes of the log and the snapshot.
fn check(dir: &DataDir) -> Result<(), OpenError> {
    let purged = wal::check(&dir.wal(), &dir.wal_mark())?;
    if let Some((path, _)) = start::snapshot(dir, &SnapshotDir::new(dir.snapshots()), purged)? {
        snapshot::check(&path)?;
    }
    Ok(())
}

/// The newest whole state in sled or in a snapshot. `identity` is `None` if its file is damaged.
fn newest_state(dir: &DataDir, identity: Option<Identity>) -> Result<Option<Loaded>, OpenError> {
    let is_own = |meta: &Meta| identity.is_none_or(|identity| identity == meta.identity());
    let in_sled = write_behind::read_only(&dir.index(), &dir.values(), is_own)?;
    let identity = identity.or(in_sled.as_ref().map(|held| held.meta.identity()));
    for path in SnapshotDir::new(dir.snapshots()).paths() {
        let Some(meta) = unless_damaged(snapshot::peek(&path))? else { continue };
        if identity.is_some_and(|identity| identity != meta.identity()) {
            return Err(SnapshotError::OtherMember { path }.into());
        }
        if in_sled.as_ref().is_some_and(|held| held.meta.last_log >= meta.last_log) {
            break;
        }
        if let Some(loaded) = unless_damaged(snapshot::load(&path, &Values::temporary(dir.path())))?
        {
            return Ok(Some(loaded));
        }
    }
    Ok(in_sled)
}

fn unless_damaged<T>(read: Result<T, SnapshotError>) -> Result<Option<T>, OpenError> {
    match read.map_err(OpenError::from) {
        Err(error) if error.is_damage() => Ok(None),
        read => read.map(Some),
    }
}

fn read_tail(dir: &DataDir, base: &SnapshotMeta) -> Result<Tail, SalvageError> {
    let mut tail = Tail::after(base.last_log_id);
    wal::survey(&dir.wal(), &dir.wal_mark(), &mut |piece| tail.observe(piece))
        .map_err(OpenError::from)?;
    if let Some(last) = base.last_log_id {
        if tail.has_diverged {
            return Err(SalvageError::Diverged { index: last.index });
        }
        tail.reaches(last.index);
    }
    // The name of a damaged snapshot still tells how far the member had come.
    if let Some(index) = SnapshotDir::new(dir.snapshots()).newest_index() {
        tail.reaches(index);
    }
    Ok(tail)
}

/// Applies an entry as the running member does, without the effects outside the state.
fn apply(
    machine: &mut Machine,
    membership: &mut StoredMembership,
    entry: Entry,
) -> Result<(), SalvageError> {
    let id = entry.log_id;
    let failed = |reason: String| SalvageError::Entry { index: id.index, reason };
    match entry.payload {
        EntryPayload::Blank => {}
        EntryPayload::Membership(new) => *membership = StoredMembership::new(Some(id), new),
        EntryPayload::Normal(Proposal(encoded)) => {
            let envelope = Envelope::decode(encoded).map_err(|error| failed(error.to_string()))?;
            if auth::recheck_permission(machine.state(), &envelope).is_ok() {
                let decision =
                    machine.decide(&envelope.command).map_err(|error| failed(error.to_string()))?;
                machine.apply_decided(term_of(&id), envelope.command, &decision);
            }
        }
    }
    Ok(())
}
