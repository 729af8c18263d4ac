//! `--force-new-cluster`: keeps the data of a lost cluster and makes this member its only one.
//!
//! A membership entry with this member alone is appended to the log before Raft starts, durable as
//! any other. Nothing else is rewritten: ids, data and the log stay, including uncommitted entries,
//! which the member then commits alone. As in etcd, this is for a cluster whose quorum is
//! permanently lost; the other members must not be started again. If a majority of them runs
//! nevertheless, it goes on without this one.

use std::collections::BTreeMap;
use std::io;

use openraft::storage::RaftLogStorage;
use openraft::{EntryPayload, LogIdOptionExt};

use super::admission::Origin;
use super::bootstrap::own_node;
use super::ids::{millis_of, unix_millis};
use crate::Embedded;
use crate::config::Config;
use crate::data_dir::member_in;
use crate::raft::log::LogStore;
use crate::raft::types::{
    Entry, LogId, MemberNode, Membership, StoredMembership, forced_at, index_of, log_id, term_of,
};

/// Makes `me` the only member. `applied` is the last applied entry with its membership.
///
/// One that is alone already gets the entry too: it may be a copy from before its peers joined.
pub(crate) async fn keep_only(
    log: &LogStore,
    applied: Option<LogId>,
    applied_membership: &StoredMembership,
    me: u64,
    config: &Config,
) -> io::Result<()> {
    let (last, membership) = log.last_membership();
    let last = last.max(applied);
    let membership = membership.as_ref().unwrap_or(applied_membership.membership());
    let Some(last) = last else { return Ok(()) };
    tracing::warn!("forcing a new cluster: this member is the only one from now on");
    let node = membership.get_node(&me).cloned().unwrap_or_else(|| own_node(config));
    // Later than the last time, whatever the clock says.
    let forced_at = Some(unix_millis()).max(forced_at(membership).map(|last| last + 1));
    let node = MemberNode { joining: false, forced_at, ..node };
    let alone = Membership::new(vec![[me].into()], BTreeMap::from([(me, node)]))
        .map_err(io::Error::other)?;
    if log.last().next_index() <= last.index {
        // The state is ahead of the log, as after a restore. Raft's start closes that gap only at the log's end.
        log.clone().purge(last).await?;
    }
    // In the term of the last entry: the next term starts with this member's own election.
    let entry = Entry {
        log_id: log_id(term_of(&last), last.index + 1),
        payload: EntryPayload::Membership(alone),
    };
    log.append_durably(entry).await
}

impl Embedded {
    /// The members with the time of the restore as their [`forced_at`], if they are still those that it has written.
    ///
    /// Each restore of a snapshot gives the same ids, so only this tells the latest from the heirs of an earlier one. The
    /// first leader notes it, because members that are restored apart must begin alike. An only member has a random id.
    pub(super) fn date_restore(&self, own: &StoredMembership) -> Option<BTreeMap<u64, MemberNode>> {
        if index_of(own) != 0 || self.origin() != Origin::Restored || own.nodes().count() == 1 {
            return None;
        }
        // Not the present time: one of the members may have been forced to go on alone since.
        let identity = member_in(self.config.data_dir.as_ref()?).metadata().ok()?;
        let forced_at = Some(millis_of(identity.modified().ok()?));
        let dated = own.nodes().map(|(id, node)| (*id, MemberNode { forced_at, ..node.clone() }));
        Some(dated.collect())
    }
}
