//! State and loop of one watch.

use std::collections::VecDeque;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt, stream};
use resources::Status;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::batch::BATCH_BYTES;
use super::render::Renderer;
use super::tap::Tap;
use crate::cache::{
    Change, ChangeType, Cursor, Entry, Lagged, PausedReplay, Position, Reflector, Replay, Replayed,
    ResourceCache, Subscription, is_damage,
};
use crate::filter::Filter;
use crate::intercept::WatchEnd;
use crate::registry::Registry;
use crate::registry::conversion::Converter;

/// Interval of bookmarks, as upstream: about a minute.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);

/// Time before the end of a watch at which it gets a last bookmark, as upstream.
const LAST_BOOKMARK: Duration = Duration::from_secs(2);

/// The starting point of a watch.
pub struct Beginning {
    /// The existing objects, which are sent first.
    pub initial: Vec<Arc<Entry>>,
    /// The watch's position in the ring.
    pub cursor: Cursor,
    /// False if no change after the cursor is older than the watch's subscription, which tells of the
    /// others.
    pub has_unread: bool,
    /// Changes up to this revision are skipped: the client has them, or asked for later ones.
    pub after: i64,
}

pub struct WatchStream {
    pub cache: Arc<ResourceCache>,
    pub subscription: Subscription,
    pub reflector: Arc<Reflector>,
    /// Set if a webhook converts the objects.
    pub conversion: Option<(Arc<Converter>, Arc<Registry>)>,
    pub filter: Filter,
    pub renderer: Renderer,
    /// True if an annotated bookmark follows the initial objects.
    pub marks_end: bool,
    /// True if an item of the stream may have several initial objects, which spares a copy of each.
    pub joins_initial: bool,
    pub bookmarks: bool,
    pub deadline: Instant,
    /// Cancelled when the server stops.
    pub stopping: CancellationToken,
    /// Set only in a test cluster.
    pub tap: Option<Box<Tap>>,
}

/// The encoded events of a watch, each with a newline. One that cannot begin has a single event, the
/// error.
pub fn events(
    watch: WatchStream,
    beginning: Result<Beginning, Status>,
) -> impl Stream<Item = Bytes> + Send {
    let Beginning { initial, cursor, has_unread, after } = match beginning {
        Ok(beginning) => beginning,
        Err(status) => return stream::iter([watch.renderer.error(&status)]).left_stream(),
    };
    let running = Running {
        initial: initial.into_iter(),
        initial_end: watch.marks_end.then_some(after),
        cursor,
        position: Position { revision: after.saturating_add(1), read_through: None },
        replay: None,
        after,
        reached: after,
        has_unread,
        next_bookmark: next_bookmark_at(Instant::now(), watch.deadline),
        bookmark: None,
        marked: after,
        deletion: None,
        ready: VecDeque::new(),
        stopping: false,
        ended: false,
        watch,
    };
    // Boxed, because the state moves into a future and back for each event.
    stream::unfold(Box::new(running), |mut running| async move {
        running.next().await.map(|frame| (frame, running))
    })
    .right_stream()
}

/// Time of the next bookmark: in a minute, or shortly before the end. `None` if that has passed.
fn next_bookmark_at(now: Instant, deadline: Instant) -> Option<Instant> {
    let last = deadline.checked_sub(LAST_BOOKMARK)?;
    let next = (now + BOOKMARK_INTERVAL).min(last);
    (next > now).then_some(next)
}

struct Running {
    watch: WatchStream,
    initial: std::vec::IntoIter<Arc<Entry>>,
    /// Version of the annotated bookmark after the initial objects.
    initial_end: Option<i64>,
    cursor: Cursor,
    /// The cursor's place in the store's history, for the case that the ring overtakes it.
    position: Position,
    /// Set while changes come from the store's history.
    replay: Option<PausedReplay>,
    after: i64,
    /// Revision of the last change that was read. More changes may have it: a batch can end within one.
    reached: i64,
    /// False if nothing between the cursor and the next mark concerns this watch.
    has_unread: bool,
    next_bookmark: Option<Instant>,
    /// Version of a bookmark that is due once all changes up to it were sent.
    bookmark: Option<i64>,
    /// Version of the last bookmark that was sent.
    marked: i64,
    /// The last deletion, until it is known whether another event has its revision.
    deletion: Option<Arc<Change>>,
    ready: VecDeque<Bytes>,
    /// The server stops.
    stopping: bool,
    /// The stream ends after the pending events.
    ended: bool,
}

impl Running {
    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(frame) = self.ready.pop_front() {
                return Some(frame);
            }
            if self.ended {
                return None;
            }
            if self.stopping || Instant::now() >= self.watch.deadline {
                self.finish_revision().await;
                continue;
            }
            if self.initial.len() > 0 {
                self.send_initial();
                continue;
            }
            // Frees the list's buffer.
            self.initial = Default::default();
            if let Some(revision) = self.initial_end.take() {
                return Some(self.watch.renderer.bookmark(revision, true));
            }
            if self.take_changes().await {
                continue;
            }
            match self.bookmark.take().filter(|revision| *revision >= self.reached) {
                Some(revision) => self.send_bookmark(revision),
                None => self.wait().await,
            }
        }
    }

    /// Sends the next initial object, or a batch of them.
    fn send_initial(&mut self) {
        let limit = if self.watch.joins_initial { BATCH_BYTES } else { 0 };
        let size = self.initial.as_slice().first().map_or(0, |entry| entry.size());
        // With room for an event that crosses the limit, since growing would copy the batch.
        let room = size.saturating_mul(self.initial.len()).min(limit + limit / 4);
        let mut batch = Vec::with_capacity(room);
        let mut outcome = Ok(());
        for entry in self.initial.by_ref() {
            let start = batch.len();
            let renderer = &mut self.watch.renderer;
            match caught(|| Some(renderer.kept_into(&mut batch, &entry, ChangeType::Added))) {
                Some(Ok(())) => {}
                failed => {
                    batch.truncate(start);
                    outcome = failed.unwrap_or(Ok(()));
                }
            }
            if outcome.is_err() || batch.len() >= limit {
                break;
            }
        }
        if !batch.is_empty() {
            self.ready.push_back(batch.into());
        }
        if let Err(damaged) = outcome {
            self.fail(&damaged.into());
        }
    }

    fn send_bookmark(&mut self, revision: i64) {
        self.marked = revision;
        self.ready.push_back(self.watch.renderer.bookmark(revision, false));
    }

    /// Moves the cursor to the changes that can concern this watch.
    fn note_mark(&mut self) {
        let Some(marked) = self.watch.subscription.take() else { return };
        if std::mem::replace(&mut self.has_unread, true) {
            return self.cursor.extend_to(*marked.sequences.end());
        }
        self.cursor.narrow_to(&marked.sequences);
        if marked.revision > self.position.revision {
            self.position = Position { revision: marked.revision, read_through: None };
        }
    }

    /// Copies new changes from the ring; `false` if there are none for this watch.
    async fn take_changes(&mut self) -> bool {
        self.note_mark();
        if !self.has_unread {
            return false;
        }
        let Some(changes) = self.read_or_fail().await else { return true };
        if self.watch.tap.is_some() {
            Box::pin(self.render_with_faults(&changes)).await;
        } else {
            self.render(&changes);
        }
        if let Some(last) = changes.last() {
            self.reached = last.revision.max(self.reached);
        }
        self.has_unread = !changes.is_empty();
        self.has_unread || !self.ready.is_empty()
    }

    /// Reads on to the end of the revision that was begun, and then ends the stream. The client resumes after
    /// the last revision that it saw, and would never get the rest.
    async fn finish_revision(&mut self) {
        // The version is read before the marks of the changes up to it.
        let newest = self.watch.reflector.revision();
        self.note_mark();
        let has_all = !self.has_unread && self.initial.len() == 0 && self.initial_end.is_none();
        // In a busy cluster, the ring no longer has the version of an earlier bookmark when the client returns.
        if has_all && self.watch.bookmarks && newest > self.reached.max(self.marked) {
            self.send_bookmark(newest);
        }
        if !self.has_unread || self.reached == self.after {
            self.ended = true;
            return;
        }
        let Some(mut changes) = self.read_or_fail().await else { return };
        changes.retain(|change| change.revision == self.reached);
        self.render(&changes);
        self.ended |= changes.is_empty();
    }

    /// No changes mean that the revision that was read last is complete.
    fn render(&mut self, changes: &[Arc<Change>]) {
        let after = self.after;
        for change in changes.iter().filter(|change| change.revision > after) {
            let filter = &self.watch.filter;
            let Some(seen_as) = caught(|| change.seen_by(|entry| filter.matches(entry))) else {
                continue;
            };
            self.send_deletion(Some(change.revision));
            match seen_as {
                ChangeType::Deleted => self.deletion = Some(change.clone()),
                _ => self.send_change(change, seen_as, change.revision),
            }
        }
        if changes.is_empty() {
            self.send_deletion(None);
        }
    }

    /// As `render`, but late, or with the end of the watch in the place of a change.
    async fn render_with_faults(&mut self, changes: &[Arc<Change>]) {
        let (mut due, mut ending) = (Instant::now(), None);
        let WatchStream { tap: Some(tap), filter, reflector, .. } = &mut self.watch else { return };
        for (at, change) in changes.iter().enumerate() {
            let seen_as = caught(|| change.seen_by(|entry| filter.matches(entry)));
            if change.revision <= self.after || seen_as.is_none() {
                continue;
            }
            let (not_before, end) = tap.decide(change, reflector.revision());
            due = due.max(not_before);
            if let Some(end) = end {
                ending = Some((at, end));
                break;
            }
        }
        if due > Instant::now() {
            let _lagging = tap.lags();
            let lag = tokio::time::sleep_until(due.min(self.watch.deadline));
            self.watch.stopping.run_until_cancelled(lag).await;
        }
        let Some((at, end)) = ending else { return self.render(changes) };
        let revision = changes[at].revision;
        if at > 0 {
            self.render(&changes[..at]);
        }
        self.send_deletion(Some(revision));
        if end == WatchEnd::Expired {
            let expired = Status::too_old_resource_version(self.reached, revision);
            self.ready.push_back(self.watch.renderer.error(&expired));
        }
        self.ended = true;
    }

    /// The end of a lease deletes many objects in one revision, and a connection can break between them.
    /// All but the last carry the version before, so a client that resumes there gets them again.
    fn send_deletion(&mut self, next_revision: Option<i64>) {
        let Some(change) = self.deletion.take() else { return };
        let version = change.revision - i64::from(next_revision == Some(change.revision));
        self.send_change(&change, ChangeType::Deleted, version);
    }

    fn send_change(&mut self, change: &Change, seen_as: ChangeType, version: i64) {
        self.send(|renderer| {
            renderer
                .change(change, seen_as, version)
                .map_err(|error| expired_if_damaged(error.into()))
        });
    }

    /// An error ends the stream, and no event follows it.
    fn send(&mut self, encode: impl FnOnce(&mut Renderer) -> Result<Bytes, Status>) {
        if self.ended {
            return;
        }
        match caught(|| Some(encode(&mut self.watch.renderer))).transpose() {
            Ok(frame) => self.ready.extend(frame.filter(|frame| !frame.is_empty())),
            Err(status) => self.fail(&status),
        }
    }

    fn fail(&mut self, status: &Status) {
        self.ready.push_back(self.watch.renderer.error(status));
        self.ended = true;
    }

    /// The next batch; `None` if an error ends the stream.
    async fn read_or_fail(&mut self) -> Option<Vec<Arc<Change>>> {
        self.read_changes().await.map_err(|status| self.fail(&expired_if_damaged(status))).ok()
    }

    async fn read_changes(&mut self) -> Result<Vec<Arc<Change>>, Status> {
        let changes = match self.watch.cache.changes(self.cursor) {
            Ok((changes, next)) => {
                self.cursor = next;
                changes
            }
            // Boxed, so that a watch that keeps up does not carry the state of a replay.
            Err(Lagged { oldest }) => {
                let changes = Box::pin(self.read_history()).await;
                changes.ok_or_else(|| Status::too_old_resource_version(self.reached, oldest))?
            }
        };
        if let Some(last) = changes.last().filter(|last| last.revision >= self.position.revision) {
            self.position =
                Position { revision: last.revision, read_through: Some(last.key.clone()) };
        }
        match &self.watch.conversion {
            Some((converter, registry)) => Box::pin(converter.changes(registry, &changes)).await,
            None => Ok(changes),
        }
    }

    /// The next batch of a watch that the ring has overtaken; `None` if the store does not have it either.
    /// The cursor stays overtaken until the replay replaces it.
    async fn read_history(&mut self) -> Option<Vec<Arc<Change>>> {
        loop {
            let mut replay = match self.replay.take().and_then(PausedReplay::resume) {
                Some(replay) => replay,
                None => {
                    let (reflector, cache) =
                        (self.watch.reflector.clone(), self.watch.cache.clone());
                    let interest = self.watch.subscription.interest().clone();
                    let from = self.position.clone();
                    let opening = Replay::open(reflector, cache, interest, self.cursor, from);
                    Box::new(self.watch.stopping.run_until_cancelled(opening).await??)
                }
            };
            match replay.next().await? {
                Replayed::Changes(changes) => {
                    self.replay = Some(PausedReplay::new(replay));
                    return Some(changes);
                }
                Replayed::Rejoined(cursor) => self.cursor = cursor,
            }
            if let Ok((changes, next)) = self.watch.cache.changes(self.cursor) {
                self.cursor = next;
                return Some(changes);
            }
        }
    }

    async fn wait(&mut self) {
        let watch = &self.watch;
        if let Some(pause) = watch.subscription.take_pause() {
            tokio::time::sleep(pause).await;
        }
        let next_bookmark = self.next_bookmark.filter(|_| watch.bookmarks);
        let bookmark_due = async {
            match next_bookmark {
                Some(at) => tokio::time::sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        // Changes come last: a busy resource must not delay the rest.
        tokio::select! {
            biased;
            () = watch.stopping.cancelled() => self.stopping = true,
            () = tokio::time::sleep_until(watch.deadline) => {}
            () = bookmark_due => {
                // The version is read before the changes up to it, which are sent first.
                self.bookmark = Some(watch.reflector.revision());
                self.next_bookmark = next_bookmark_at(Instant::now(), watch.deadline);
            }
            () = watch.subscription.woken() => {}
        }
    }
}

/// Makes the client list again after a damaged change. If it resumed, it would meet a lost value for ever, or
/// miss the rest of a revision.
fn expired_if_damaged(status: Status) -> Status {
    if is_damage(&status) { Status::expired(status.message) } else { status }
}

/// A step in making an event. One that fails is logged and left out: neither a foreign value nor a bug in
/// one kind's code may end a watch.
fn caught<T>(step: impl FnOnce() -> Option<T>) -> Option<T> {
    std::panic::catch_unwind(AssertUnwindSafe(step)).unwrap_or_else(|_| {
        tracing::error!("encoding an event of a watch panicked; the watch goes on without it");
        None
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bookmarks_come_by_the_minute_and_before_the_end() {
        let now = Instant::now();
        let seconds = |seconds| now + Duration::from_secs(seconds);
        for (deadline, expected) in
            [(600, Some(60)), (62, Some(60)), (61, Some(59)), (3, Some(1)), (2, None), (0, None)]
        {
            let found = next_bookmark_at(now, seconds(deadline));
            assert_eq!(found, expected.map(seconds), "{deadline}");
        }
    }

    #[test]
    fn an_event_that_cannot_be_encoded_is_left_out() {
        assert_eq!(caught(|| Some("x")), Some("x"));
        assert_eq!(caught::<&str>(|| panic!("a bug")), None);
    }
}
