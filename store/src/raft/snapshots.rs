//! A member's current snapshot, and the building of the next one.
//!
//! openraft builds a snapshot in a task of its own, which may end after a newer one was installed. So
//! the log position decides which one is current, whatever the order in which they are finished.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::storage::RaftSnapshotBuilder;
use openraft::type_config::alias::SnapshotOf;
use store_state::failpoint;
use tokio::sync::watch;

use super::types::{LogId, SnapshotMeta, TypeConfig};
use crate::disk::{is_out_of_space, lacks_resources};
use crate::mvcc::State;
use crate::published::Published;
use crate::snapshot::{self, Image, SnapshotDir, SnapshotError};
use crate::types::Damaged;
use crate::work;

/// Time after which a damaged snapshot is reported again, because its replacement may have been put off.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) type Snapshot = SnapshotOf<TypeConfig, Image>;

/// The newest snapshot, which is durable if the member has files. Clones share it.
#[derive(Clone, Debug)]
pub struct Current {
    newest: watch::Sender<Option<(SnapshotMeta, Image)>>,
    published: Arc<Published>,
}

impl Current {
    pub(super) fn new(published: Arc<Published>) -> Self {
        Self { newest: watch::Sender::new(None), published }
    }

    pub(super) fn get(&self) -> Option<Snapshot> {
        self.newest.borrow().clone().map(|(meta, snapshot)| Snapshot { meta, snapshot })
    }

    /// The last entry that the snapshot covers.
    pub(super) fn last(&self) -> Option<LogId> {
        self.newest.borrow().as_ref().and_then(|(meta, _)| meta.last_log_id)
    }

    /// Makes a snapshot the current one, unless that is newer.
    pub(super) fn advance(&self, meta: SnapshotMeta, image: Image) {
        self.newest.send_if_modified(|newest| {
            let is_older =
                newest.as_ref().is_some_and(|(kept, _)| meta.last_log_id < kept.last_log_id);
            if is_older && !failpoint!(OlderSnapshotWins) {
                return false;
            }
            *newest = Some((meta, image));
            true
        });
    }

    /// Verifies a snapshot before it is sent. If its file is damaged or missing, this has a new one
    /// written and then fails, so that openraft asks for the current snapshot again.
    pub(super) async fn verify(&self, snapshot: &Snapshot) -> io::Result<()> {
        let Image::File(path) = snapshot.snapshot.clone() else { return Ok(()) };
        let mut newest = self.newest.subscribe();
        let Err(error) = work::blocking(move || snapshot::check(&path)).await? else {
            return Ok(());
        };
        let is_replaced =
            self.last() != snapshot.meta.last_log_id || newest.has_changed().unwrap_or(true);
        let is_transient =
            matches!(&error, SnapshotError::Io { source, .. } if lacks_resources(source));
        if !is_replaced && !is_transient {
            tracing::error!(%error, "cannot send the snapshot to a member; writing a new one");
            // openraft builds one also if nothing was applied since the last.
            self.published.snapshot_due.notify_one();
            let _ = tokio::time::timeout(REPLACEMENT_TIMEOUT, newest.changed()).await;
        }
        Err(io::Error::other(error))
    }
}

/// Builds a snapshot of the state at the time of the request.
#[derive(Debug)]
pub struct Builder {
    pub(super) meta: SnapshotMeta,
    pub(super) state: State,
    pub(super) snapshots: Option<SnapshotDir>,
    pub(super) current: Current,
    /// The result if a shortage or damage ends the write. openraft cannot put off a snapshot that has
    /// begun, and stops after an error, but it ignores one that is no newer than its own.
    pub(super) fallback: Option<Snapshot>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = Image;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        match (self.write().await, self.fallback.take()) {
            (Ok(snapshot), _) => Ok(Snapshot { meta: self.meta.clone(), snapshot }),
            (Err(error), Some(fallback)) if self.can_put_off(&error) => {
                tracing::warn!(%error, "cannot write a snapshot; the log is kept instead");
                Ok(fallback)
            }
            (Err(error), _) => Err(error),
        }
    }
}

impl Builder {
    /// True for a damaged value, a lack of resources, or one of space if the log has a reserve.
    fn can_put_off(&self, error: &io::Error) -> bool {
        error.get_ref().is_some_and(|cause| cause.is::<Damaged>())
            || lacks_resources(error)
            || (is_out_of_space(error) && self.current.published.space.reserve().is_some())
    }

    /// Returns when the snapshot, or a newer one, is durable, because Raft purges its log then.
    async fn write(&self) -> io::Result<Image> {
        let (meta, state, current) = (self.meta.clone(), self.state.clone(), self.current.clone());
        let Some(snapshots) = self.snapshots.clone() else {
            let image = Image::Memory(Box::new(state));
            current.advance(meta, image.clone());
            return Ok(image);
        };
        let write = move || {
            let published = &current.published;
            let head = snapshot::Meta::new(published.identity, &meta, &state);
            let mut rest = snapshot::resting(|| published.state.load().added_bytes());
            let path = snapshots.write(&head, &state, &mut |written| {
                if !published.space.is_snapshot_urgent() {
                    rest(written);
                }
            })?;
            current.advance(meta, Image::File(path.clone()));
            // Of two writers, the one that gets here last sees both files.
            snapshots.remove_older(current.last().map_or(0, |last| last.index))?;
            Ok(Image::File(path))
        };
        work::in_background(write).await
    }
}
