//! Quota and alarm check of commands before they are proposed.

use futures::FutureExt;
use futures::future::BoxFuture;
use tokio::sync::watch;

use super::quota;
use crate::Error;
use crate::alarm::{Alarm, AlarmKind};
use crate::command::Command;
use crate::embedded::Embedded;

impl Embedded {
    /// Bytes that the store uses, as in `Status.db_size` and for the quota.
    pub(crate) fn used_bytes(&self) -> u64 {
        let space = &self.published.space;
        space.in_use().max(space.snapshot_bytes())
    }

    /// True while the NOSPACE alarm of any member is raised.
    pub fn out_of_space(&self) -> watch::Receiver<bool> {
        self.published.space.alarmed.subscribe()
    }

    /// True if the quota or the disk has no room for a command of `cost`.
    fn lacks_room(&self, cost: u64) -> bool {
        quota::exceeds(self.config.maintenance.quota(), self.used_bytes(), cost)
            || (cost > 0 && self.published.space.is_disk_full())
    }

    /// Refuses commands that an alarm, the quota or a full disk forbids. Raises the NOSPACE alarm
    /// for the last two.
    pub(crate) async fn check_quota(&self, command: &Command) -> Result<(), Error> {
        quota::permit(&self.published.state.load().side.alarms, command)?;
        if !self.lacks_room(quota::cost(command)) {
            return Ok(());
        }
        self.raise_no_space().await;
        Err(Error::NoSpace)
    }

    /// Raises the alarm if what this member applied has used up its quota or its disk. As in etcd,
    /// a member with a smaller quota than the one that took the write raises its own alarm.
    pub(super) async fn raise_if_full(&self) {
        if self.lacks_room(1) {
            self.raise_no_space().await;
        }
    }

    /// Raises this member's alarm, unless it is raised already. Returns once this member has
    /// applied it.
    fn raise_no_space(&self) -> BoxFuture<'_, ()> {
        async {
            self.published.space.note_full();
            if self.is_learner() {
                // No quorum needs it, and the alarm would outlast a join that is given up.
                return;
            }
            let member_id = self.published.identity.member_id;
            let alarm = Alarm { kind: AlarmKind::NoSpace, member_id };
            let mut raised_at = self.published.space.raised_at.lock().await;
            if self.published.state.load().side.alarms.has(alarm) {
                return;
            }
            *raised_at = Some(self.config.clock.now());
            let (used, quota) = (self.used_bytes(), self.config.maintenance.quota());
            match self.disk.as_ref().filter(|_| self.published.space.is_disk_full()) {
                Some(disk) => tracing::warn!(
                    "the disk of {} is full; raising the NOSPACE alarm until there is room",
                    disk.dir.path().display()
                ),
                None => {
                    tracing::warn!(used, quota, "the quota is used up; raising the NOSPACE alarm")
                }
            }
            if let Err(error) = self.propose(Command::Alarm { raise: true, alarm }).await {
                tracing::warn!(%error, "the NOSPACE alarm is not raised yet");
            }
        }
        .boxed()
    }
}
