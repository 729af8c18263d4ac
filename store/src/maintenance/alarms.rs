//! Listing, raising and disarming of alarms, for `Maintenance.Alarm`.

use base::task::BoxFuture;

use crate::Error;
use crate::alarm::{Alarm, AlarmKind};
use crate::command::Command;
use crate::embedded::Embedded;
use crate::reply::Reply;
use crate::types::Header;

impl Embedded {
    /// The raised alarms, of one kind or of all.
    pub fn alarms(
        &self,
        kind: Option<AlarmKind>,
    ) -> BoxFuture<'_, Result<(Header, Vec<Alarm>), Error>> {
        Box::pin(async move {
            self.linearize().await?;
            let state = self.published.state.load_full();
            let asked = |alarm: &Alarm| kind.is_none_or(|kind| alarm.kind == kind);
            let alarms = state.side.alarms.iter().filter(asked).collect();
            Ok((self.published.header(state.revision), alarms))
        })
    }

    /// Raises an alarm for a member, or for the whole cluster (member 0). As in etcd, the answer
    /// contains it also if it was raised before.
    pub async fn raise_alarm(&self, alarm: Alarm) -> Result<(Header, Vec<Alarm>), Error> {
        let header = self.propose_alarm(true, alarm).await?;
        Ok((header, vec![alarm]))
    }

    /// Disarms an alarm. The answer contains it if it was raised.
    pub async fn disarm(&self, alarm: Alarm) -> Result<(Header, Vec<Alarm>), Error> {
        let (_, raised) = self.alarms(Some(alarm.kind)).await?;
        let header = self.propose_alarm(false, alarm).await?;
        Ok((header, raised.into_iter().filter(|other| *other == alarm).collect()))
    }

    async fn propose_alarm(&self, raise: bool, alarm: Alarm) -> Result<Header, Error> {
        match self.propose(Command::Alarm { raise, alarm }).await? {
            Reply::Header(header) => Ok(header),
            other => unreachable!("an alarm was answered by {other:?}"),
        }
    }
}
