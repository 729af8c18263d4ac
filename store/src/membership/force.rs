//! `--force-new-cluster`: keeps the data of a lost cluster and makes this member its only one.
//!
//! A membership entry with this member alone is appended to the log before Raft starts, durable as
//! any other. Nothing else is rewritten: ids, data and the log stay, including uncommitted entries,
//! which the member then commits alone. As in etcd, this is for a cluster whose quorum is
//! permanently lost; the other members must not be started again. If a majority of them runs
//! nevertheless, it goes on without this one.

use std::collections::BTreeMap;
use std::io;

use openraft::EntryPayload;

use super::Directories;
use super::bootstrap::own_node;
use crate::config::Config;
use crate::raft::log::LogStore;
use crate::raft::types::{Entry, LogId, MemberNode, Membership, StoredMembership, log_id, term_of};

/// Makes `me` the only member. `applied` is the last applied entry with its membership. Returns
/// false if `me` was the only member already.
pub(crate) async fn keep_only(
    log: &LogStore,
    directories: &Directories,
    applied: Option<LogId>,
    applied_membership: &StoredMembership,
    me: u64,
    config: &Config,
) -> io::Result<bool> {
    let (last, membership) = log.last_membership();
    let last = last.max(applied);
    let membership = membership.as_ref().unwrap_or(applied_membership.membership());
    let ids: Vec<u64> = membership.nodes().map(|(id, _)| *id).collect();
    if ids == [me] && membership.voter_ids().eq([me]) {
        return Ok(false);
    }
    let Some(last) = last else { return Ok(false) };
    tracing::warn!(
        members = ids.len(),
        "forcing a new cluster: this member is the only one from now on"
    );
    // First: a leader among them must never pass for one that has come after this directory.
    directories.note_met(ids.into_iter().filter(|id| *id != me)).await?;
    let node = membership.get_node(&me).cloned().unwrap_or_else(|| own_node(config));
    let node = MemberNode { joining: false, ..node };
    let alone = Membership::new(vec![[me].into()], BTreeMap::from([(me, node)]))
        .map_err(io::Error::other)?;
    // In the term of the last entry: the next term starts with this member's own election.
    let entry = Entry {
        log_id: log_id(term_of(&last), last.index + 1),
        payload: EntryPayload::Membership(alone),
    };
    log.append_durably(entry).await?;
    Ok(true)
}
