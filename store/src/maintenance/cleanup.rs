//! Transactions that a full store accepts, because they lead to deletions
//! (`docs/design/store.md`).

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::future::join_all;
use store_proto::peer as pb;
use store_proto::peer::question::Question;

use super::quota;
use crate::Error;
use crate::command::Command;
use crate::embedded::Embedded;
use crate::peer::wire::expect_answer;
use crate::reply::Reply;
use crate::types::Txn;

/// The storage version that has [`Command::Cleanup`].
const SINCE_VERSION: u32 = 2;
/// Part of a log segment that one member may propose until the alarm clears. The reserve has two segments.
const SEGMENT_DIVISOR: u64 = 4;
const ASK_TIMEOUT: Duration = Duration::from_secs(2);

impl Embedded {
    /// Writes `txn` as any other, or else as a cleanup.
    pub(crate) async fn write_cleanup(&self, txn: Txn) -> Result<Reply, Error> {
        let cost = quota::cost_of_txn(&txn);
        match self.write_keys(&Command::Txn(txn.clone())).await {
            Err(Error::NoSpace) if self.all_read_cleanups().await && self.spend(cost) => {
                self.propose(Command::Cleanup(txn)).await
            }
            outcome => outcome,
        }
    }

    fn spend(&self, cost: u64) -> bool {
        let allowance = self.config.wal_segment_bytes as u64 / SEGMENT_DIVISOR;
        let more = |spent: u64| Some(spent + cost).filter(|sum| *sum <= allowance);
        let spent = &self.published.space.cleanup_bytes;
        spent.try_update(Ordering::Relaxed, Ordering::Relaxed, more).is_ok()
    }

    /// A member that cannot read an entry stops, so one that does not answer counts as too old.
    async fn all_read_cleanups(&self) -> bool {
        let me = self.published.identity.member_id;
        let others = self.logged_members().into_iter().filter(|member| member.id != me);
        let asked = others.map(|member| async move {
            let question = Question::Members(pb::Members {});
            let answer = self.links.ask(member.id, question, ASK_TIMEOUT).await;
            let answer = answer.and_then(|answer| expect_answer!(answer, Members));
            let reads = answer.is_ok_and(|answer| answer.storage_version >= SINCE_VERSION);
            if !reads {
                tracing::warn!("the full store takes no deletion's write: member {:x} is silent or of an earlier release", member.id);
            }
            reads
        });
        join_all(asked).await.into_iter().all(|reads| reads)
    }
}
