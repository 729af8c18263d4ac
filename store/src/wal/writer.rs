//! The WAL writer: group commit of queued records.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use base::metrics::Histogram;
use base::task::handoff;
use serde::{Deserialize, Serialize};
use store_state::failpoint;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot, watch};

use super::disposal::Disposal;
use super::index::{Index, Run, Span};
use super::mark::{Mark, SyncedPosition};
use super::outline::Outline;
use super::position::Position;
use super::record::{self, Record};
use super::recovery::WalError;
use super::stall::DiskWatch;
use super::{reader, segment, threads};
use crate::disk::Disk;
use crate::failure::Failure;
use crate::raft::entries::Log;
use crate::raft::tuning::is_light;
use crate::raft::types::*;
#[cfg(any(test, feature = "simulation"))]
use crate::work;

/// Capacity of the writer's queue. Raft's core waits when it is full.
const QUEUE: usize = 1024;

/// A group closes when it holds this many bytes: more would only add latency.
const GROUP_BYTES: usize = 4 << 20;

/// The encoding buffer is kept for the next group up to this size.
const KEPT_BUFFER_BYTES: usize = 2 << 20;

/// Longer syncs are logged, as in etcd.
pub(super) const SLOW_SYNC: Duration = Duration::from_secs(1);

/// Settings of a WAL.
#[derive(Clone, Debug)]
pub struct Options {
    pub disk: Arc<dyn Disk>,
    /// Size of the segments of a long log.
    pub segment_bytes: usize,
    /// Bytes of entries that the recovered log keeps in memory.
    pub memory_bytes: usize,
    /// Sync each group. If off, a crash of the machine (not of the process) loses data.
    pub fsync: bool,
    /// The file that records how far the log is synced. Not written without syncs.
    pub mark: PathBuf,
    /// Set to the reason when the WAL fails permanently.
    pub failed: watch::Sender<Option<Failure>>,
}

/// Receiver of the notification that a job is durable.
#[derive(Debug)]
pub enum Done {
    Flushed(FlushedCallback),
    Caller(oneshot::Sender<io::Result<()>>),
}

/// openraft's callback, which has no `Debug` of its own.
pub struct FlushedCallback(pub Flushed);

impl std::fmt::Debug for FlushedCallback {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("FlushedCallback")
    }
}

impl Done {
    fn tell(self, result: io::Result<()>) {
        match self {
            Self::Flushed(FlushedCallback(callback)) => callback.io_completed(result),
            // The caller may have gone away.
            Self::Caller(caller) => drop(caller.send(result)),
        }
    }
}

#[derive(Debug)]
pub(super) enum Message {
    Write(Job),
    /// Write what is queued before this, then end.
    Stop,
}

#[derive(Debug)]
pub(super) struct Job {
    records: Vec<Record>,
    done: Done,
    /// Work on the segments once the group is durable, and the receiver of its result.
    upkeep: Option<(Upkeep, oneshot::Sender<Segments>)>,
}

/// A group whose callers are yet to be notified.
pub(super) struct Written {
    group: Vec<Job>,
    bytes: usize,
    result: io::Result<()>,
    /// True if the request to stop came next.
    pub(super) is_last: bool,
}

impl Written {
    /// True for a few small appends that leave the writer nothing else to do.
    pub(super) fn is_light(&self) -> bool {
        let records = self.group.iter().map(|job| job.records.len()).sum();
        // Other jobs may be followed by work on the segments.
        let only_appends = self.group.iter().all(|job| matches!(job.done, Done::Flushed(_)));
        !self.is_last && only_appends && is_light(records, self.bytes)
    }
}

#[derive(Clone, Copy, Debug)]
enum Upkeep {
    Rotate,
    RemovePurged,
}

/// The extent of the log on disk.
#[derive(Clone, Copy, Debug)]
pub struct Segments {
    /// Sequence of the oldest segment.
    pub oldest: u64,
    /// Sequence of the segment that is being written.
    pub open: u64,
    /// Offset of the end of the records in that segment.
    pub written: usize,
    /// Greatest index in the segments before the open one, truncated entries included.
    pub sealed_index: Option<u64>,
}

/// A segment on disk.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct SegmentInfo {
    pub(super) sequence: u64,
    pub(super) salt: u64,
    /// Greatest index of its entries.
    pub(super) last_index: Option<u64>,
}

type Thread = JoinHandle<Option<Outline>>;

/// A handle to the writer. Clones share it; [`Wal::stop`] ends it.
#[derive(Clone, Debug)]
pub struct Wal {
    dir: Arc<Path>,
    jobs: mpsc::Sender<Message>,
    bytes: Arc<AtomicU64>,
    sync_times: Arc<Histogram>,
    disk_watch: DiskWatch,
    thread: Arc<std::sync::Mutex<Option<Thread>>>,
}

impl Wal {
    pub(super) fn start(
        dir: PathBuf,
        options: Options,
        segments: Vec<SegmentInfo>,
        position: Option<Position>,
        mark: Option<Mark>,
        log: &Log,
    ) -> io::Result<Self> {
        let (jobs, queue) = mpsc::channel(QUEUE);
        let bytes = Arc::new(AtomicU64::new(0));
        let sync_times = Arc::new(Histogram::default());
        let disk_watch = DiskWatch::default();
        let writer = Writer {
            dir: dir.clone(),
            index: log.index.clone(),
            options,
            segments,
            position,
            mark,
            checkpoint: Checkpoint { vote: log.vote, purged: log.purged, committed: log.committed },
            owes_checkpoint: true,
            buffer: Vec::new(),
            bytes: Arc::clone(&bytes),
            sync_times: sync_times.clone(),
            disk_watch: disk_watch.clone(),
            disposal: Disposal::default(),
            failure: None,
        };
        writer.count_bytes();
        let thread = writer.spawn(queue)?;
        let thread = Arc::new(std::sync::Mutex::new(thread));
        Ok(Self { dir: dir.into(), jobs, bytes, sync_times, disk_watch, thread })
    }

    /// Queues records. `done` is notified when they are durable, in the order of submission.
    pub async fn submit(&self, records: Vec<Record>, done: Done) {
        let done = if failpoint!(AcknowledgeBeforeSync) {
            done.tell(Ok(()));
            Done::Caller(oneshot::channel().0)
        } else {
            done
        };
        if self.disk_watch.busy_for().is_some() || self.jobs.capacity() < QUEUE {
            // Under load, replication takes its turn behind other requests, and so sends more at once.
            handoff::end_chain();
        }
        let message = Message::Write(Job { records, done, upkeep: None });
        if let Err(mpsc::error::SendError(Message::Write(job))) = self.jobs.send(message).await {
            job.done.tell(Err(stopped()));
        }
    }

    /// Queues records and waits until they are durable.
    pub async fn write(&self, records: Vec<Record>) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.submit(records, Done::Caller(sender)).await;
        receiver.await.unwrap_or_else(|_| Err(stopped()))
    }

    /// Seals the open segment if it holds entries, so that a purge can remove all that was
    /// submitted before.
    pub async fn rotate(&self) -> io::Result<Segments> {
        self.request(Upkeep::Rotate).await
    }

    /// Returns once the segments whose entries are all purged are removed, as far as they can be.
    pub async fn remove_purged(&self) -> io::Result<Segments> {
        self.request(Upkeep::RemovePurged).await
    }

    /// A segment of the log whose file is gone.
    pub async fn missing_segment(&self) -> io::Result<Option<PathBuf>> {
        let Segments { oldest, open, .. } = self.remove_purged().await?;
        let path = |sequence| segment::path(&self.dir, sequence);
        let Some(missing) =
            (oldest..=open).rfind(|sequence| matches!(path(*sequence).try_exists(), Ok(false)))
        else {
            return Ok(None);
        };
        // It may have been purged meanwhile.
        Ok((self.remove_purged().await?.oldest <= missing).then(|| path(missing)))
    }

    async fn request(&self, upkeep: Upkeep) -> io::Result<Segments> {
        let (done, written) = oneshot::channel();
        let (report, segments) = oneshot::channel();
        let job =
            Job { records: Vec::new(), done: Done::Caller(done), upkeep: Some((upkeep, report)) };
        self.jobs.send(Message::Write(job)).await.map_err(|_| stopped())?;
        written.await.map_err(|_| stopped())??;
        segments.await.map_err(|_| stopped())
    }

    /// Reads the entries of `runs` from the segments. Blocks.
    pub fn read(&self, runs: &[Run]) -> Result<Vec<Entry>, WalError> {
        reader::read(&self.dir, runs)
    }

    /// The whole entries of a damaged run. Blocks.
    pub fn salvage(&self, run: &Run) -> Vec<Entry> {
        reader::salvage(&self.dir, run)
    }

    /// Bytes of all segments on disk.
    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Histogram of sync durations.
    pub fn sync_times(&self) -> Arc<Histogram> {
        self.sync_times.clone()
    }

    /// Measures the duration of the current write.
    pub fn disk_watch(&self) -> DiskWatch {
        self.disk_watch.clone()
    }

    /// Writes what is queued, then ends the writer. The first call returns the outline of a log that
    /// is wholly synced.
    pub async fn stop(&self) -> Option<Outline> {
        // An error means that the writer has ended already.
        let _ = self.jobs.send(Message::Stop).await;
        self.jobs.closed().await;
        let thread =
            self.thread.lock().expect("no code panics while it holds the handle").take()?;
        let Ok(Ok(outline)) = crate::work::blocking(move || thread.join()).await else {
            tracing::error!("the writer of the write-ahead log ended abnormally");
            return None;
        };
        outline
    }
}

fn stopped() -> io::Error {
    io::Error::new(io::ErrorKind::BrokenPipe, "the write-ahead log is closed")
}

/// Records that each new segment repeats, because old segments may be removed.
#[derive(Debug, Default)]
struct Checkpoint {
    vote: Option<Vote>,
    purged: Option<LogId>,
    committed: Option<LogId>,
}

impl Checkpoint {
    fn observe(&mut self, record: &Record) {
        match record {
            Record::Vote(vote) => self.vote = Some(*vote),
            Record::Purge(upto) => self.purged = Some(*upto),
            Record::Committed(log_id) => self.committed = Some(*log_id),
            Record::Entry(_) | Record::TruncateAfter(_) | Record::Follows(_) | Record::Seal => {}
        }
    }

    fn records(&self) -> Vec<Record> {
        let vote = self.vote.map(Record::Vote);
        let purged = self.purged.map(Record::Purge);
        let committed = self.committed.map(Record::Committed);
        [vote, purged, committed].into_iter().flatten().collect()
    }
}

/// The state of the thread that writes.
#[derive(Debug)]
pub(super) struct Writer {
    dir: PathBuf,
    index: Index,
    options: Options,
    segments: Vec<SegmentInfo>,
    position: Option<Position>,
    /// `None` where nothing is synced.
    mark: Option<Mark>,
    checkpoint: Checkpoint,
    /// The checkpoint of a recovered segment may have been in its torn tail, so it is repeated.
    owes_checkpoint: bool,
    buffer: Vec<u8>,
    bytes: Arc<AtomicU64>,
    sync_times: Arc<Histogram>,
    disk_watch: DiskWatch,
    disposal: Disposal,
    failure: Option<String>,
}

impl Writer {
    /// Starts processing `queue`: in a thread, or in a task if work is done in line.
    fn spawn(self, queue: mpsc::Receiver<Message>) -> io::Result<Option<Thread>> {
        #[cfg(any(test, feature = "simulation"))]
        if work::is_in_line() {
            tokio::spawn(handoff::run(self.run_in_line(queue)));
            return Ok(None);
        }
        let thread = std::thread::Builder::new().name("store-wal".into());
        let runtime = Handle::try_current().ok();
        thread.spawn(move || threads::run(self, queue, runtime.as_ref())).map(Some)
    }

    #[cfg(any(test, feature = "simulation"))]
    async fn run_in_line(mut self, mut queue: mpsc::Receiver<Message>) {
        let mut running = true;
        while running {
            let Some(Message::Write(job)) = queue.recv().await else { break };
            let _under_way = self.disk_watch.begin();
            // Records that arrive meanwhile share the write.
            if work::blocking(|| ()).await.is_err() {
                return;
            }
            let written = self.write_with(job, &mut queue);
            running = !written.is_last;
            self.finish(written);
        }
        self.close();
    }

    /// Syncs the mark, so that it covers the whole log after an orderly stop.
    pub(super) fn close(&self) {
        if let Some(mark) = &self.mark
            && let Err(error) = mark.sync()
        {
            let path = self.options.mark.display();
            tracing::warn!(%path, %error, "the mark of what was synced is not synced itself");
        }
    }

    pub(super) fn into_outline(self) -> Option<Outline> {
        if self.failure.is_some() || !self.options.fsync {
            return None;
        }
        let end = self.position?.offset;
        let runs = self.index.to_runs();
        let Checkpoint { vote, purged, committed } = self.checkpoint;
        Some(Outline { segments: self.segments, end, runs, vote, purged, committed })
    }

    /// Writes `job` and the jobs queued after it as one group.
    pub(super) fn write_with(&mut self, job: Job, queue: &mut mpsc::Receiver<Message>) -> Written {
        let mut is_last = false;
        let mut bytes = size_of_job(&job);
        let mut group = vec![job];
        while bytes < GROUP_BYTES {
            match queue.try_recv() {
                Ok(Message::Write(job)) => {
                    bytes += size_of_job(&job);
                    group.push(job);
                }
                Ok(Message::Stop) => {
                    is_last = true;
                    break;
                }
                Err(_) => break,
            }
        }
        let result = self.write_group(&group).and_then(|()| self.rotate_if_asked(&group));
        Written { group, bytes, result, is_last }
    }

    /// Notifies the callers of the group, then removes purged segments.
    pub(super) fn finish(&mut self, Written { group, result, .. }: Written) {
        let mut purges = false;
        let mut reports = Vec::new();
        if let Err(error) = &result
            && self.failure.is_none()
        {
            let reason = format!("write-ahead log in {}: {error}", self.dir.display());
            tracing::error!(reason, "the store accepts nothing more");
            self.failure = Some(reason.clone());
            self.options.failed.send_replace(Some(Failure::Wal(reason)));
        }
        for job in group {
            purges |= job.records.iter().any(|record| matches!(record, Record::Purge(_)));
            reports.extend(job.upkeep.map(|(_, report)| report));
            job.done.tell(match &result {
                Ok(()) => Ok(()),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            });
        }
        if result.is_ok() && (purges || !reports.is_empty()) {
            self.remove_purged();
            for report in reports {
                self.disposal.wait();
                // The caller may have gone away.
                let _ = report.send(self.extent());
            }
        }
    }

    fn extent(&self) -> Segments {
        let (open, sealed) = self.segments.split_last().expect("a write opens a segment");
        Segments {
            oldest: sealed.first().unwrap_or(open).sequence,
            open: open.sequence,
            written: self.position.as_ref().expect("a write opens a segment").offset,
            sealed_index: sealed.iter().filter_map(|info| info.last_index).max(),
        }
    }

    fn rotate_if_asked(&mut self, group: &[Job]) -> io::Result<()> {
        let asked = group.iter().any(|job| matches!(job.upkeep, Some((Upkeep::Rotate, _))));
        if !asked || self.segments.last().is_none_or(|open| open.last_index.is_none()) {
            return Ok(());
        }
        let _under_way = self.disk_watch.begin();
        self.seal()?;
        self.begin_segment(record::size(&Record::Seal))
    }

    fn write_group(&mut self, group: &[Job]) -> io::Result<()> {
        if let Some(reason) = &self.failure {
            return Err(io::Error::other(reason.clone()));
        }
        let _under_way = self.disk_watch.begin();
        let mut checkpoint = self.checkpoint.records();
        if !std::mem::take(&mut self.owes_checkpoint) {
            checkpoint.clear();
        }
        let records = || checkpoint.iter().chain(group.iter().flat_map(|job| &job.records));
        let size = records().map(record::size).sum();
        self.make_room(size)?;
        let position = self.position.as_ref().expect("making room opens a segment");
        let (salt, offset) = (position.salt, position.offset);
        self.buffer.clear();
        self.buffer.reserve_exact(size);
        let info = self.segments.last_mut().expect("an open segment is listed");
        let mut spans = Vec::new();
        for record in records() {
            let start = offset + self.buffer.len();
            record::encode(record, salt, offset, offset, &mut self.buffer);
            let end = offset + self.buffer.len();
            spans.push(Span { sequence: info.sequence, salt, start, end });
            if let Record::Entry(entry) = record {
                info.last_index = info.last_index.max(Some(entry.log_id.index));
            }
            self.checkpoint.observe(record);
        }
        self.write_buffer()?;
        for (record, at) in records().zip(spans) {
            self.index.observe(record, at);
        }
        Ok(())
    }

    /// Writes and syncs the buffer at the current position and moves on.
    fn write_buffer(&mut self) -> io::Result<()> {
        let position = self.position.as_mut().expect("a segment is open");
        position.write(&self.buffer)?;
        if self.options.fsync {
            let began = std::time::Instant::now();
            position.file.sync()?;
            let took = began.elapsed();
            self.sync_times.record(took);
            if took > SLOW_SYNC {
                tracing::warn!(?took, expected = ?SLOW_SYNC, "slow fdatasync");
            }
        }
        if let (Some(mark), Some(segment)) = (&mut self.mark, self.segments.last()) {
            mark.set(SyncedPosition {
                sequence: segment.sequence,
                salt: position.salt,
                offset: position.offset,
            })?;
        }
        if self.buffer.capacity() > KEPT_BUFFER_BYTES {
            self.buffer = Vec::new();
        }
        Ok(())
    }

    /// Starts a new segment unless `size` bytes and a seal fit into the current one.
    fn make_room(&mut self, size: usize) -> io::Result<()> {
        let seal = record::size(&Record::Seal);
        if let Some(position) = &self.position {
            if position.offset + size + seal <= position.length {
                return Ok(());
            }
            self.seal()?;
        }
        self.begin_segment(size + seal)
    }

    /// Ends the open segment, which always has room for that.
    fn seal(&mut self) -> io::Result<()> {
        let position = self.position.as_ref().expect("a segment is open");
        let (salt, offset) = (position.salt, position.offset);
        self.buffer.clear();
        record::encode(&Record::Seal, salt, offset, offset, &mut self.buffer);
        self.write_buffer()
    }

    /// Creates the next segment, durable with its checkpoint before anything else goes in.
    fn begin_segment(&mut self, room: usize) -> io::Result<()> {
        let previous = self.segments.last();
        let sequence = previous.map_or(1, |last| last.sequence + 1);
        let header = segment::Header { sequence, salt: rand::random() };
        let follows = previous.map(|last| Record::Follows(last.salt));
        let first: Vec<Record> = follows.into_iter().chain(self.checkpoint.records()).collect();
        let needed = segment::HEADER + first.iter().map(record::size).sum::<usize>() + room;
        let log_bytes = self.bytes.load(Ordering::Relaxed);
        let length = needed.max(segment::length(log_bytes, self.options.segment_bytes));
        let file = self.options.disk.create(&segment::path(&self.dir, sequence), length as u64)?;
        self.buffer = header.encode();
        for record in &first {
            record::encode(record, header.salt, 0, segment::HEADER, &mut self.buffer);
        }
        let salt = header.salt;
        self.position = Some(Position { file, salt, offset: 0, length, written: 0 });
        self.segments.push(SegmentInfo { sequence, salt, last_index: None });
        self.count_bytes();
        self.write_buffer()
    }

    /// Removes the oldest segments whose entries are all purged. Each removal is durable before the
    /// next one: otherwise a crash could bring back a segment without its successor, and the log
    /// would have a hole.
    fn remove_purged(&mut self) {
        let Some(purged) = self.checkpoint.purged.as_ref().map(|purged| purged.index) else {
            return;
        };
        while self.segments.len() > 1
            && self.segments[0].last_index.is_none_or(|last| last <= purged)
        {
            let path = segment::path(&self.dir, self.segments[0].sequence);
            self.disposal.hold(&path);
            let disk = &self.options.disk;
            let removed = base::file::optional(disk.remove(&path)).and_then(|_| {
                match failpoint!(SegmentsRemovedTogether) {
                    true => Ok(()),
                    false => disk.sync_dir(&self.dir),
                }
            });
            if let Err(error) = removed {
                tracing::warn!(path = %path.display(), %error, "cannot remove a purged segment");
                break;
            }
            self.segments.remove(0);
        }
        self.disposal.start();
        self.count_bytes();
    }

    fn count_bytes(&self) {
        let size = |info: &SegmentInfo| {
            let path = segment::path(&self.dir, info.sequence);
            std::fs::metadata(path).map_or(0, |metadata| metadata.len())
        };
        self.bytes.store(self.segments.iter().map(size).sum(), Ordering::Relaxed);
    }
}

fn size_of_job(job: &Job) -> usize {
    job.records.iter().map(record::size).sum()
}
