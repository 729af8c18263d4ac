//! Values without a good copy: their names in the log, and the alarm that stands for as long as the state has one.
//!
//! Such a member writes no snapshot and may not start again, so it must not look healthy. The operator gets
//! some time after disarming the alarm, to overwrite the keys and compact.

use std::io;
use std::time::Duration;

use tokio::time::Instant;

use crate::alarm::{Alarm, AlarmKind};
use crate::embedded::Embedded;
use crate::types::{Damaged, KeyValue};
use crate::values::is_lost;
use crate::{Error, work};

/// Lost values that are named in the log at once.
const NAMED_VALUES: usize = 100;

/// Time after which a disarmed alarm returns if a lost value is left.
pub(super) const DISARMED_FOR: Duration = Duration::from_secs(10 * 60);

pub(super) fn log(lost: &[&KeyValue]) {
    for kv in lost.iter().take(NAMED_VALUES) {
        let (key, revision, total) = (kv.key.escape_ascii(), kv.mod_revision, lost.len());
        tracing::error!(%key, revision, total, "a damaged value has no good copy");
    }
}

fn alarm(store: &Embedded) -> Alarm {
    Alarm { kind: AlarmKind::Corrupt, member_id: store.published.identity.member_id }
}

pub(super) async fn raise_alarm(store: &Embedded) -> io::Result<()> {
    store.raise_alarm(alarm(store)).await.map(drop).map_err(io::Error::other)
}

impl Embedded {
    /// Fails, and names the keys in the log, if the state has a lost value.
    pub(crate) async fn check_nothing_lost(&self) -> Result<(), Error> {
        if !self.published.values.has_given_up() {
            return Ok(());
        }
        let state = self.published.state.load_full();
        let look = move || {
            let lost: Vec<_> = state.records().filter(|kv| is_lost(&kv.value)).collect();
            log(&lost);
            lost.is_empty()
        };
        match work::blocking(look).await.map_err(|_| Error::Stopped)? {
            true => Ok(()),
            false => Err(Damaged::Lost.into()),
        }
    }
}

/// The return of the alarm.
#[derive(Default)]
pub(super) struct Reminder {
    disarmed_since: Option<Instant>,
}

impl Reminder {
    pub(super) async fn look(&mut self, store: &Embedded) {
        let ours = alarm(store);
        if store.published.state.load().side.alarms.iter().any(|alarm| alarm == ours) {
            self.disarmed_since = None;
            return;
        }
        if self.disarmed_since.get_or_insert_with(Instant::now).elapsed() < DISARMED_FOR {
            return;
        }
        if matches!(store.check_nothing_lost().await, Err(Error::Damaged(_)))
            && let Err(error) = raise_alarm(store).await
        {
            return tracing::warn!(%error, "the alarm for lost values is not raised yet");
        }
        self.disarmed_since = None;
    }
}
