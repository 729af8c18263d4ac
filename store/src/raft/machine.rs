//! openraft's state machine: applies committed entries and publishes the results.
//!
//! Ordering, for each batch of entries: apply all → publish the state → notify watchers → answer
//! the proposers. So a client that has its answer reads its own write, and every synced watch has
//! the event queued already.

use std::io;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::type_config::alias::SnapshotOf;
use openraft::{EntryPayload, OptionalSend};

use super::types::*;
use crate::auth;
use crate::command::{Command, Envelope};
use crate::disk::is_out_of_space;
use crate::maintenance::Reserve;
use crate::meters;
use crate::mvcc::{Applied, Changes, Identity, Machine, State};
use crate::published::Published;
use crate::reply::Reply;
use crate::snapshot::{self, Image, SnapshotDir};
use crate::work;

/// A snapshot is due when this many entries, or as many as the last one held if those are more,
/// were applied since. So snapshots cost no more than the log, even without compaction. The entries
/// stay in memory until then.
const SNAPSHOT_ENTRIES: u64 = 20_000;

/// A snapshot is due when entries of this many bytes, or as many as the last one had if those are
/// more, were applied since: so snapshots never write more than the WAL does.
const SNAPSHOT_BYTES: u64 = 32 << 20;

/// Entries applied before their effect is published. Bounds the latency of the first one in a long
/// queue.
const PUBLISH_BATCH: usize = 128;

/// openraft's view of the store's state.
#[derive(Debug)]
pub struct StateMachine {
    machine: Machine,
    published: Arc<Published>,
    last_applied: Option<LogId>,
    membership: StoredMembership,
    /// The snapshot directory; `None` keeps the last snapshot in memory.
    snapshots: Option<SnapshotDir>,
    /// The last snapshot, durable if there is a directory.
    snapshot: Arc<Mutex<Option<Kept>>>,
    since_snapshot: Volume,
    /// Size of the state at the last snapshot.
    at_snapshot: Volume,
}

/// Initial state of a state machine.
#[derive(Debug)]
pub struct Start {
    pub applied: SnapshotMeta,
    pub state: State,
    /// The durable snapshot, which may be older than the state.
    pub snapshot: Option<(SnapshotMeta, PathBuf)>,
}

/// A snapshot that Raft may ask for again.
type Kept = (SnapshotMeta, Image);

/// Entries applied and their bytes.
#[derive(Debug, Default)]
struct Volume {
    entries: u64,
    bytes: u64,
}

impl Volume {
    /// The size of a snapshot of `state`.
    fn of(state: &State) -> Self {
        Self { entries: state.entry_count() as u64, bytes: state.size() }
    }

    fn least(&self, other: &Self) -> Self {
        Self { entries: self.entries.min(other.entries), bytes: self.bytes.min(other.bytes) }
    }
}

fn keep(kept: &Mutex<Option<Kept>>, meta: SnapshotMeta, image: Image) {
    *kept.lock().expect("no code panics while it holds the snapshot") = Some((meta, image));
}

/// Effects of applied entries that are not published yet.
#[derive(Default)]
struct Pending {
    changes: Vec<(i64, Arc<Changes>)>,
    answers: Vec<(ApplyResponder<TypeConfig>, Answer)>,
    /// Answers to proposals that this member has forwarded.
    forwarded: Vec<(u64, Result<Reply, crate::Error>)>,
    entries: usize,
}

impl StateMachine {
    /// A state machine in memory, empty.
    pub fn in_memory(identity: Identity, published: Arc<Published>) -> Self {
        Self::new(identity, published, State::default(), None)
    }

    /// A state machine that keeps its snapshots in `snapshots` and starts from `start`.
    pub fn on_disk(
        identity: Identity,
        published: Arc<Published>,
        snapshots: SnapshotDir,
        start: Option<Start>,
    ) -> Self {
        let Some(Start { applied, state, snapshot }) = start else {
            return Self::new(identity, published, State::default(), Some(snapshots));
        };
        let mut machine = Self::new(identity, published, state, Some(snapshots));
        machine.last_applied = applied.last_log_id;
        machine.membership = applied.last_membership;
        if let Some((meta, path)) = snapshot {
            keep(&machine.snapshot, meta, Image::File(path));
        }
        machine.publish_all();
        machine
    }

    fn new(
        identity: Identity,
        published: Arc<Published>,
        state: State,
        snapshots: Option<SnapshotDir>,
    ) -> Self {
        let at_snapshot = Volume::of(&state);
        Self {
            machine: Machine::new(identity, state),
            published,
            last_applied: None,
            membership: StoredMembership::default(),
            snapshots,
            snapshot: Arc::default(),
            since_snapshot: Volume::default(),
            at_snapshot,
        }
    }

    /// The state with its metadata, for a client's snapshot request.
    pub fn capture(&self) -> (snapshot::Meta, State) {
        let state = self.machine.state().clone();
        (snapshot::Meta::new(self.published.identity, &self.meta(), &state), state)
    }

    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }

    /// Publishes a state that was replaced by a snapshot.
    fn publish_all(&mut self) {
        #[cfg(feature = "simulation")]
        self.tell_applied(None);
        self.publish(&mut Pending::default());
        let state = self.machine.state();
        self.published.hub.reset(state.revision);
        self.published.lessor.reset(state);
        // The new state may contain forwarded proposals or not: they were not applied here.
        self.published.waiters.abandon();
    }

    /// Frees up to `limit` compacted revisions and publishes the state without them. Returns true
    /// if there are more.
    pub fn sweep(&mut self, limit: usize) -> bool {
        self.machine.sweep(limit);
        self.publish(&mut Pending::default());
        !self.machine.state().is_swept()
    }

    /// Requests a snapshot when enough was applied since the last one.
    fn note_volume(&mut self) {
        let state = self.machine.state();
        let now = Volume::of(state);
        let held = self.at_snapshot.least(&now);
        let set = self.published.space.snapshot_count();
        let entries = set.unwrap_or(SNAPSHOT_ENTRIES.max(held.entries));
        let due = self.since_snapshot.entries >= entries
            || self.since_snapshot.bytes >= SNAPSHOT_BYTES.max(held.bytes);
        if due {
            self.since_snapshot = Volume::default();
            self.at_snapshot = now;
            self.published.snapshot_due.notify_one();
        }
    }

    fn apply_entry(
        &mut self,
        entry: Entry,
        responder: Option<ApplyResponder<TypeConfig>>,
        pending: &mut Pending,
    ) -> io::Result<()> {
        let log_id = entry.log_id;
        #[cfg(feature = "simulation")]
        let checksum = crate::simulation::checksum(&entry.payload);
        let answer = match entry.payload {
            EntryPayload::Blank => Answer::None,
            EntryPayload::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership);
                Answer::None
            }
            EntryPayload::Normal(Proposal(encoded)) => {
                self.since_snapshot.bytes += encoded.len() as u64;
                let envelope = Envelope::decode(encoded)
                    .map_err(|error| io::Error::other(format!("entry {log_id}: {error}")))?;
                let request_id = envelope.request_id;
                let reply = self.apply_envelope(&log_id, envelope, pending);
                if request_id != 0 && self.published.waiters.has(request_id) {
                    pending.forwarded.push((request_id, reply.clone()));
                }
                Answer::Command(reply)
            }
        };
        if let Some(responder) = responder {
            pending.answers.push((responder, answer));
        }
        pending.entries += 1;
        self.since_snapshot.entries += 1;
        self.last_applied = Some(log_id);
        #[cfg(feature = "simulation")]
        self.tell_applied(Some(checksum));
        Ok(())
    }

    /// Reports this member's state to the simulation's observer.
    #[cfg(feature = "simulation")]
    fn tell_applied(&self, entry: Option<u32>) {
        let Some(last_applied) = &self.last_applied else { return };
        crate::simulation::observe::applied(|| crate::simulation::Applied {
            member_id: self.published.identity.member_id,
            term: term_of(last_applied),
            index: last_applied.index,
            entry,
            revision: self.machine.state().revision,
            state: match last_applied.index % crate::simulation::STATE_INTERVAL {
                0 => self.machine.state().hash_everything(),
                _ => 0,
            },
        });
    }

    /// Applies a command, unless its permissions have changed since they were checked.
    fn apply_envelope(
        &mut self,
        log_id: &LogId,
        envelope: Envelope,
        pending: &mut Pending,
    ) -> Result<Reply, crate::Error> {
        auth::recheck_permission(self.machine.state(), &envelope)?;
        let tokens = auth::Effect::of(&envelope.command, log_id.index);
        let reply = self.apply_command(term_of(log_id), envelope.command, pending)?;
        Ok(match tokens {
            Some(effect) => self.published.tokens.apply(effect, reply),
            None => reply,
        })
    }

    fn apply_command(
        &mut self,
        term: u64,
        command: Command,
        pending: &mut Pending,
    ) -> Result<Reply, crate::Error> {
        let revoked = match &command {
            Command::LeaseRevoke { id } => Some(*id),
            Command::Put(_)
            | Command::DeleteRange(_)
            | Command::Txn(_)
            | Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::LeaseCheckpoint(_)
            | Command::Alarm { .. }
            | Command::Auth(_)
            | Command::Downgrade { .. } => None,
        };
        let (began, what) = (std::time::Instant::now(), command.name());
        let Applied { reply, changes } = self.machine.apply(term, command);
        let index = self.last_applied.as_ref().map_or(0, |last| last.index) + 1;
        self.published.space.note_apply(began.elapsed(), index, what);
        if let Some(changes) = changes {
            pending.changes.push((self.machine.state().revision, changes));
        }
        match (&reply, revoked) {
            (Ok(Reply::LeaseGranted(granted)), _) => {
                meters::count(&self.published.meters.leases_granted);
                self.published.lessor.granted(granted.id, granted.ttl);
            }
            (Ok(_), Some(id)) => {
                meters::count(&self.published.meters.leases_revoked);
                self.published.lessor.revoked(id);
            }
            _ => {}
        }
        reply
    }

    fn publish(&mut self, pending: &mut Pending) {
        let Some(last_applied) = &self.last_applied else { return };
        self.published.publish(self.machine.state().clone(), last_applied, &self.membership);
        for (revision, changes) in pending.changes.drain(..) {
            self.published.meters.changed(&changes);
            self.published.hub.notify(revision, &changes);
        }
        for (responder, answer) in pending.answers.drain(..) {
            responder.send(answer);
        }
        for (request_id, reply) in pending.forwarded.drain(..) {
            self.published.waiters.answer(request_id, reply);
        }
        self.published.applied_in(term_of(last_applied));
        pending.entries = 0;
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Image;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.last_applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let mut pending = Pending::default();
        while let Some(item) = entries.next().await {
            let (mut entry, responder) = item?;
            if failpoint!(ApplyOutOfOrder)
                && let Some(Ok((mut next, next_responder))) = entries.next().await
            {
                std::mem::swap(&mut entry.payload, &mut next.payload);
                self.apply_entry(entry, next_responder, &mut pending)?;
                self.apply_entry(next, responder, &mut pending)?;
                continue;
            }
            self.apply_entry(entry, responder, &mut pending)?;
            if pending.entries >= PUBLISH_BATCH {
                self.publish(&mut pending);
            }
        }
        self.publish(&mut pending);
        self.note_volume();
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            identity: self.published.identity,
            meta: self.meta(),
            state: self.machine.state().clone(),
            snapshots: self.snapshots.clone(),
            kept: Arc::clone(&self.snapshot),
            may_wait_for: None,
        }
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        let may_wait_for = self.published.space.reserve().filter(|_| !force).cloned();
        Some(Builder { may_wait_for, ..self.get_snapshot_builder().await })
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, image: Image) -> io::Result<()> {
        let state = match image {
            Image::Memory(state) => *state,
            Image::File(path) => {
                let loading = move || snapshot::load(&path, true).map_err(io::Error::other);
                work::blocking_io(loading).await?.state
            }
        };
        self.machine.replace(state);
        self.last_applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        let mut builder = self.get_snapshot_builder().await;
        builder.build_snapshot().await?;
        self.publish_all();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<TypeConfig, Image>>> {
        let kept = self.snapshot.lock().expect("no code panics while it holds the snapshot");
        let snapshot =
            kept.clone().map(|(meta, snapshot)| SnapshotOf::<TypeConfig, Image> { meta, snapshot });
        Ok(snapshot)
    }
}

/// Builds a snapshot of the state at the time of the request.
#[derive(Debug)]
pub struct Builder {
    identity: Identity,
    meta: SnapshotMeta,
    state: State,
    snapshots: Option<SnapshotDir>,
    kept: Arc<Mutex<Option<Kept>>>,
    /// The disk's reserve, if the snapshot may be put off for lack of space.
    may_wait_for: Option<Arc<Reserve>>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Image;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<TypeConfig, Image>> {
        let Some(reserve) = self.may_wait_for.clone() else { return self.write().await };
        let bytes = self.state.size();
        if reserve.fits_snapshot(bytes) {
            match self.write().await {
                Err(error) if is_out_of_space(&error) => {}
                written => return written,
            }
        }
        tracing::warn!(bytes, "the disk has no room for a snapshot; the log is kept instead");
        // An error would stop Raft. It ignores a snapshot that covers no entry, and purges nothing.
        let (meta, snapshot) = (SnapshotMeta::default(), Image::Memory(Box::default()));
        Ok(SnapshotOf::<TypeConfig, Image> { meta, snapshot })
    }
}

impl Builder {
    /// Returns when the snapshot is durable, because Raft purges its log then.
    async fn write(&mut self) -> io::Result<SnapshotOf<TypeConfig, Image>> {
        let image = match self.snapshots.clone() {
            None => Image::Memory(Box::new(self.state.clone())),
            Some(snapshots) => {
                let meta = snapshot::Meta::new(self.identity, &self.meta, &self.state);
                let state = self.state.clone();
                Image::File(work::blocking_io(move || snapshots.write(&meta, &state)).await?)
            }
        };
        keep(&self.kept, self.meta.clone(), image.clone());
        Ok(SnapshotOf::<TypeConfig, Image> { meta: self.meta.clone(), snapshot: image })
    }
}
