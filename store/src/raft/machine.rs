//! openraft's state machine: applies committed entries and publishes the results.
//!
//! Ordering, for each batch of entries: apply all → store the values → publish the state → notify
//! watchers → answer the proposers. So a client that has its answer reads its own write, and every
//! synced watch has the event queued already.

use std::io;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::task::handoff;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt, TryStreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use store_state::failpoint;

use super::entries::command_bytes;
use super::log::{LogStore, is_placeholder};
use super::snapshot_policy::Backlog;
use super::snapshots::{Builder, Current, Snapshot};
use super::tuning::is_light;
use super::types::*;
use crate::alarm::AlarmKind;
use crate::auth;
use crate::command::{Command, Envelope};
use crate::meters;
use crate::mvcc::{Applied, Changes, Decision, Identity, Machine, State};
use crate::published::Published;
use crate::reply::Reply;
use crate::snapshot::{self, Image, SnapshotDir};
use crate::types::Damaged;
use crate::work;

/// Entries applied before their effect is published. Bounds the latency of the first one in a long
/// queue.
const PUBLISH_BATCH: usize = 128;

/// A batch also closes when its commands have this many bytes.
const PUBLISH_BYTES: usize = 1 << 20;

/// Pause between two attempts to read a value that other members are asked for.
const REPAIR_PAUSE: Duration = Duration::from_millis(100);

/// openraft's view of the store's state.
#[derive(Debug)]
pub struct StateMachine {
    machine: Machine,
    published: Arc<Published>,
    last_applied: Option<LogId>,
    membership: StoredMembership,
    /// The snapshot directory; `None` keeps the last snapshot in memory.
    snapshots: Option<SnapshotDir>,
    current: Current,
    backlog: Backlog,
    /// True while the log since the last snapshot has an entry that the former release cannot replay.
    has_cleanup: bool,
    /// The source of the entries for which openraft has placeholders. Set by [`Self::replay`].
    log: LogStore,
}

/// Initial state of a state machine.
#[derive(Debug)]
pub struct Start {
    pub applied: SnapshotMeta,
    pub state: State,
    /// The durable snapshot, which may be older than the state.
    pub snapshot: Option<(SnapshotMeta, PathBuf)>,
}

/// A committed entry that is ready to be applied.
struct Decoded {
    log_id: LogId,
    content: Content,
    responder: Option<ApplyResponder<TypeConfig>>,
    command_bytes: usize,
    #[cfg(feature = "simulation")]
    checksum: u32,
}

enum Content {
    Blank,
    Membership(Membership),
    Command(Envelope),
}

impl Decoded {
    fn of((entry, responder): EntryResponder<TypeConfig>) -> io::Result<Self> {
        let (log_id, command_bytes) = (entry.log_id, command_bytes(&entry));
        #[cfg(feature = "simulation")]
        let checksum = crate::simulation::checksum(&entry.payload);
        let content = match entry.payload {
            EntryPayload::Blank => Content::Blank,
            EntryPayload::Membership(membership) => Content::Membership(membership),
            EntryPayload::Normal(Proposal(encoded)) => Envelope::decode(encoded)
                .map(Content::Command)
                .map_err(|error| io::Error::other(format!("entry {log_id}: {error}")))?,
        };
        Ok(Self {
            log_id,
            content,
            responder,
            command_bytes,
            #[cfg(feature = "simulation")]
            checksum,
        })
    }
}

/// Effects of applied entries that are not published yet.
#[derive(Default)]
struct Pending {
    changes: Vec<(i64, Arc<Changes>)>,
    answers: Vec<(ApplyResponder<TypeConfig>, Answer)>,
    /// Answers to proposals that this member has forwarded.
    forwarded: Vec<(u64, Result<Reply, crate::Error>)>,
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
            machine.current.advance(meta, Image::File(path));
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
        let backlog = Backlog::after(state.size());
        // A start from a checkpoint does not see the entries before it.
        let has_cleanup = state.side.alarms.any(AlarmKind::NoSpace);
        Self {
            machine: Machine::new(identity, state).keeping_in(&published.values),
            current: Current::new(Arc::clone(&published)),
            published,
            last_applied: None,
            membership: StoredMembership::default(),
            snapshots,
            backlog,
            has_cleanup,
            log: LogStore::default(),
        }
    }

    /// The state with its metadata, for a client's snapshot request.
    pub fn capture(&self) -> (snapshot::Meta, State) {
        let state = self.machine.state().clone();
        (snapshot::Meta::new(self.published.identity, &self.meta(), &state), state)
    }

    /// A handle on the current snapshot, for sending it to other members.
    pub fn current(&self) -> Current {
        self.current.clone()
    }

    fn meta(&self) -> SnapshotMeta {
        SnapshotMeta { last_log_id: self.last_applied, last_membership: self.membership.clone() }
    }

    /// Publishes a state that was replaced by a snapshot.
    fn publish_all(&mut self) {
        // The new state may contain forwarded proposals or not: they were not applied here. This comes first, because
        // a proposal that still waits when a later term is published takes itself for lost, and is sent again.
        self.published.waiters.abandon();
        #[cfg(feature = "simulation")]
        self.tell_applied(None);
        self.publish(&mut Pending::default());
        let state = self.machine.state();
        self.published.hub.reset(state.revision);
        self.published.lessor.reset(state);
    }

    /// Frees up to `limit` compacted revisions and publishes the state without them. Returns true
    /// if there are more.
    pub fn sweep(&mut self, limit: usize) -> bool {
        self.machine.sweep(limit);
        self.publish(&mut Pending::default());
        let is_swept = self.machine.state().is_swept();
        if is_swept {
            // The state has shrunk, and the next write may be far off.
            self.request_snapshot();
        }
        !is_swept
    }

    /// Applies what `log` knows to be committed, before Raft starts. openraft would do so too, but it
    /// reads 64 entries at a time, whatever their size.
    pub async fn replay(&mut self, log: &LogStore) -> io::Result<()> {
        let first = self.last_applied.map_or(0, |last| last.index + 1);
        if let Some(snapshots) = &self.snapshots {
            let covered = self.after_snapshot()..first;
            let entries = covered.end.saturating_sub(covered.start);
            self.backlog = Backlog::found(snapshots.bytes(), entries, log.bytes_on_disk(&covered));
        }
        self.log = log.clone();
        self.apply_entries(log.committed_from(first), Vec::new()).await
    }

    /// Applies `entries` in batches. `responders` has an item for each of them, as far as it reaches.
    async fn apply_entries(
        &mut self,
        mut entries: BoxStream<'static, io::Result<Entry>>,
        responders: Vec<Option<ApplyResponder<TypeConfig>>>,
    ) -> io::Result<()> {
        let mut responders = responders.into_iter();
        let (mut batch, mut bytes) = (Vec::new(), 0);
        while let Some(entry) = entries.next().await {
            let entry = Decoded::of((entry?, responders.next().flatten()))?;
            bytes += entry.command_bytes;
            batch.push(entry);
            if batch.len() >= PUBLISH_BATCH || bytes >= PUBLISH_BYTES {
                self.apply_batch(std::mem::take(&mut batch)).await?;
                bytes = 0;
            }
        }
        if !batch.is_empty() {
            self.apply_batch(batch).await?;
        }
        if responders.next().is_some() {
            return Err(io::Error::other("the log lacks a committed entry"));
        }
        self.request_snapshot();
        Ok(())
    }

    /// The index of the first entry that the snapshot does not cover.
    fn after_snapshot(&self) -> u64 {
        self.current.last().map_or(0, |last| last.index + 1)
    }

    /// Requests a snapshot if one is due.
    fn request_snapshot(&mut self) {
        let size = self.machine.state().size();
        // A snapshot in memory shares everything with the state.
        let cost = if self.snapshots.is_some() { size } else { 0 };
        let has_space = !self.machine.state().side.alarms.any(AlarmKind::NoSpace);
        let ends_cleanups = has_space && std::mem::take(&mut self.has_cleanup);
        if ends_cleanups || self.backlog.is_due(cost, self.published.space.snapshot_count()) {
            self.backlog = Backlog::after(size);
            self.published.snapshot_due.notify_one();
        }
    }

    /// Applies and publishes entries. Their values are stored with one write.
    async fn apply_batch(&mut self, mut batch: Vec<Decoded>) -> io::Result<()> {
        if failpoint!(ApplyOutOfOrder)
            && let [first, second, ..] = &mut batch[..]
        {
            std::mem::swap(first, second);
            std::mem::swap(&mut first.log_id, &mut second.log_id);
        }

        let bytes = batch.iter().map(|entry| entry.command_bytes).sum();
        if !is_light(batch.len(), bytes) {
            // Nothing waits behind this batch, and several threads can send its answers.
            handoff::leave_chain().await;
            handoff::end_chain();
        } else if handoff::others_wait() {
            // Storing the values may block, and no heartbeat may wait for that.
            handoff::leave_chain().await;
        }

        let mut pending = Pending::default();
        for entry in batch {
            let decision = loop {
                let Content::Command(envelope) = &entry.content else { break Decision::default() };
                match self.machine.decide(&envelope.command) {
                    Ok(decision) => break decision,
                    // It is refused whatever the value is.
                    Err(_) if auth::recheck_permission(self.machine.state(), envelope).is_err() => {
                        break Decision::default();
                    }
                    Err(damaged) => {
                        // A loss is judged by the published state.
                        self.publish(&mut pending);
                        self.await_repair(damaged).await?;
                    }
                }
            };
            self.apply_entry(entry, &decision, &mut pending);
        }
        self.publish(&mut pending);
        Ok(())
    }

    /// Pauses before the next attempt, or fails if no repair will come. The member then stops, since any guess
    /// could make it differ from the others.
    async fn await_repair(&self, damaged: Damaged) -> io::Result<()> {
        if damaged == Damaged::Lost || !self.published.values.ask_others() {
            return Err(damaged.into());
        }
        self.published.awaits_repair.store(true, Ordering::Relaxed);
        tokio::time::sleep(REPAIR_PAUSE).await;
        self.published.awaits_repair.store(false, Ordering::Relaxed);
        Ok(())
    }

    fn apply_entry(&mut self, entry: Decoded, decision: &Decision, pending: &mut Pending) {
        let log_id = entry.log_id;
        let answer = match entry.content {
            Content::Blank => Answer::None,
            Content::Membership(membership) => {
                self.membership = StoredMembership::new(Some(log_id), membership);
                Answer::None
            }
            Content::Command(envelope) => {
                let request_id = envelope.request_id;
                self.has_cleanup |= matches!(envelope.command, Command::Cleanup(_));
                let reply = self.apply_envelope(&log_id, envelope, decision, pending);
                if request_id != 0 && self.published.waiters.has(request_id) {
                    pending.forwarded.push((request_id, reply.clone()));
                }
                Answer::Command(reply)
            }
        };
        if let Some(responder) = entry.responder {
            pending.answers.push((responder, answer));
        }
        self.backlog.add(entry.command_bytes);
        self.last_applied = Some(log_id);
        #[cfg(feature = "simulation")]
        self.tell_applied(Some(entry.checksum));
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
        decision: &Decision,
        pending: &mut Pending,
    ) -> Result<Reply, crate::Error> {
        auth::recheck_permission(self.machine.state(), &envelope)?;
        let tokens = auth::Effect::of(&envelope.command, log_id.index);
        let reply = self.apply_command(term_of(log_id), envelope.command, decision, pending)?;
        Ok(match tokens {
            Some(effect) => self.published.tokens.apply(effect, reply),
            None => reply,
        })
    }

    fn apply_command(
        &mut self,
        term: u64,
        command: Command,
        decision: &Decision,
        pending: &mut Pending,
    ) -> Result<Reply, crate::Error> {
        let revoked = match &command {
            Command::LeaseRevoke { id } => Some(*id),
            Command::Put(_)
            | Command::DeleteRange(_)
            | Command::Txn(_)
            | Command::Cleanup(_)
            | Command::Compact { .. }
            | Command::LeaseGrant { .. }
            | Command::LeaseCheckpoint(_)
            | Command::Alarm { .. }
            | Command::Auth(_)
            | Command::Downgrade { .. } => None,
        };
        let compaction_hash = if let Command::Compact { revision } = command {
            Some(crate::maintenance::CompactionHash::new(self.machine.state().clone(), revision))
        } else {
            None
        };
        let (began, what) = (std::time::Instant::now(), command.name());
        let Applied { reply, changes } = self.machine.apply_decided(term, command, decision);
        let index = self.last_applied.as_ref().map_or(0, |last| last.index) + 1;
        self.published.space.note_apply(began.elapsed(), index, what);
        if let (Ok(_), Some(hash)) = (&reply, compaction_hash) {
            self.published.compaction_hash.store(Some(Arc::new(hash)));
        }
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
        self.machine.flush();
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
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = Image;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.last_applied, self.membership.clone()))
    }

    async fn apply<Strm>(&mut self, entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let (entries, responders): (Vec<Entry>, Vec<_>) = entries.try_collect().await?;
        let Some(first) = entries.first().map(|first| first.log_id.index) else { return Ok(()) };
        let range = first..first + entries.len() as u64;
        let entries = if entries.iter().any(is_placeholder) {
            self.log.to_apply(range)
        } else {
            self.log.note_applied(range.end);
            futures::stream::iter(entries).map(Ok).boxed()
        };
        self.apply_entries(entries, responders).await
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        self.backlog = Backlog::after(self.machine.state().size());
        Builder {
            meta: self.meta(),
            state: self.machine.state().clone(),
            snapshots: self.snapshots.clone(),
            current: self.current(),
            fallback: None,
        }
    }

    async fn try_create_snapshot_builder(&mut self, force: bool) -> Option<Builder> {
        // Resets the backlog, so a snapshot that is put off is not due again at once.
        let builder = self.get_snapshot_builder().await;
        if force {
            return Some(builder);
        }
        let bytes = builder.state.size();
        if self.published.space.reserve().is_some_and(|reserve| !reserve.fits_snapshot(bytes)) {
            tracing::warn!(bytes, "the disk has no room for a snapshot; the log is kept instead");
            return None;
        }
        // Until its first snapshot, a member's log starts from the initial state.
        let initial =
            || Snapshot { meta: SnapshotMeta::default(), snapshot: Image::Memory(Box::default()) };
        Some(Builder { fallback: Some(self.current.get().unwrap_or_else(initial)), ..builder })
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, image: Image) -> io::Result<()> {
        let state = match image {
            Image::Memory(state) => *state,
            Image::File(path) => {
                let values = self.published.values.clone();
                let loading = move || snapshot::load(&path, &values).map_err(io::Error::other);
                work::blocking_io(loading).await?.state
            }
        };
        self.machine.replace(state);
        self.last_applied = meta.last_log_id;
        self.membership = meta.last_membership.clone();
        // Encoded again, because a start refuses a file that names another member.
        let mut builder = self.get_snapshot_builder().await;
        builder.build_snapshot().await?;
        self.publish_all();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.current.get())
    }
}
