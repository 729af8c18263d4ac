//! Installation of a leader's snapshot.
//!
//! openraft 0.10.2 looks for a conflict only at the snapshot's last index. It keeps a shorter tail of a later term,
//! with which a start after a crash finds a log that ends before the state and cannot be continued. Where it does
//! find a conflict, it also deletes entries that this member has acknowledged, unless it knows them to be committed.
//! So the conflicting entries are removed first, as an append would remove them.

use openraft::Raft;
use openraft::errors::RaftError;
use openraft::raft::{AppendEntriesRequest, SnapshotResponse};
use openraft::type_config::alias::SnapshotOf;

use crate::raft::log::LogStore;
use crate::raft::machine::StateMachine;
use crate::raft::types::{TypeConfig, Vote, log_id, term_of};
use crate::snapshot::Image;

/// Installs the snapshot that the leader of `vote` has sent.
pub(super) async fn install(
    raft: &Raft<TypeConfig, StateMachine>,
    log: &LogStore,
    vote: Vote,
    snapshot: SnapshotOf<TypeConfig, Image>,
) -> Result<SnapshotResponse<TypeConfig>, RaftError<TypeConfig>> {
    if let Some(last) = snapshot.meta.last_log_id
        && let Some(index) = log.first_conflict(&last)
    {
        let prev_log_id = Some(log_id(term_of(&last), index));
        let probe =
            AppendEntriesRequest { vote, prev_log_id, entries: Vec::new(), leader_commit: None };
        // Raft truncates the log and refuses the probe. If it refuses the vote, it refuses the snapshot too.
        let _refusal = raft.append_entries(probe).await?;
    }
    raft.install_full_snapshot(vote, snapshot).await.map_err(RaftError::Fatal)
}

#[cfg(test)]
mod tests {
    use openraft::EntryPayload;

    use super::*;
    use crate::peer::testing::TestCluster;
    use crate::raft::types::{Entry, SnapshotMeta};

    #[tokio::test(start_paused = true)]
    async fn a_snapshot_replaces_an_uncommitted_tail_of_a_later_term() {
        for tail in [1, 5, 9] {
            let mut cluster = TestCluster::in_memory(3).await;
            let follower = cluster.follower().await;
            for other in (0..3).filter(|other| *other != follower) {
                cluster.kill(other).await;
            }
            let store = cluster.store(follower);
            let common = store.log.last().expect("it has a log");
            let term = term_of(&common);
            let blank = |offset| Entry {
                log_id: log_id(term + 2, common.index + offset),
                payload: EntryPayload::Blank,
            };
            let append = AppendEntriesRequest {
                vote: Vote::new_committed(term + 2, 7),
                prev_log_id: Some(common),
                entries: (1..=tail).map(blank).collect(),
                leader_commit: None,
            };
            store.raft.append_entries(append).await.expect("Raft runs").expect("it matches");

            let last = log_id(term + 1, common.index + 5);
            assert_eq!(store.log.first_conflict(&last), Some(common.index + 1));
            let last_membership = (*store.published.membership.load_full()).clone();
            let meta = SnapshotMeta { last_log_id: Some(last), last_membership };
            let image = Image::Memory(Box::new((*store.published.state.load_full()).clone()));
            let snapshot = SnapshotOf::<TypeConfig, _> { meta, snapshot: image };
            let installing =
                install(&store.raft, &store.log, Vote::new_committed(term + 3, 8), snapshot);
            installing.await.expect("Raft runs");
            crate::peer::testing::until("the purge", || store.log.last() == Some(last)).await;
            cluster.stop_all().await;
        }
    }
}
