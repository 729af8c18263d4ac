//! The order of a join: checks, the vote, and the way back if the rest of the start fails.
//!
//! A learner neither reads nor writes, so the API and the node can only start after the vote.

use std::sync::Arc;

use anyhow::ensure;
use kubelet_lite::RuntimeKind;
use store::Embedded;

use super::Server;
use crate::node::plan::runtime_kind;
use crate::server::member;
use crate::server::roster::{Record, Roster};
use crate::server::state::State;

/// Progress of a join in this start.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Join {
    /// The server is ready, or was a member before.
    Complete,
    /// `adds_record` is true if the roster had no server of this name.
    Pending { adds_record: bool },
    /// The start has failed, and the member was taken out again.
    Undone,
}

impl Server<'_> {
    /// Tries the flags and their files, before the cluster hears of a new server.
    pub(super) fn check_flags(&self) -> anyhow::Result<()> {
        let is_member = Embedded::exists_in(&self.data_dir.store()) && !self.state.has_no_vote;
        if is_member || self.contacts().is_empty() {
            return Ok(());
        }
        let options = self.options;
        options.admission.chosen()?;
        options.access.open(&options.etcd.etcd_prefix)?;
        if options.containers.kind(options.runtime) == RuntimeKind::Containers {
            runtime_kind(RuntimeKind::Containers)?;
        }
        Ok(())
    }

    pub(super) fn check_pod_ranges(&self, other: &Record) -> anyhow::Result<()> {
        let range = other.cluster_cidr;
        ensure!(
            self.options.pod_ranges().is_none_or(|own| own == range),
            "this cluster's pods have {range}: leave out --cluster-cidr"
        );
        Ok(())
    }

    /// Returns once the member votes and has a quorum. A new one first compares its flags with the roster.
    pub(super) async fn become_voter(&self, store: &Arc<Embedded>) -> anyhow::Result<()> {
        let is_new = State::read(self.data_dir.path())?.has_no_vote;
        if is_new {
            self.join.set(Join::Pending { adds_record: false });
        }
        member::wait_until_known(store).await;
        if is_new {
            let records = Roster(store.clone()).list_applied().await?;
            let adds_record = records.iter().all(|record| record.name != self.name());
            self.join.set(Join::Pending { adds_record });
            if let Some(other) = records.iter().find(|record| record.name != self.name()) {
                self.check_pod_ranges(other)?;
            }
            State::update(self.data_dir.path(), |state| state.has_no_vote = false)?;
        }
        member::become_voter(store).await;
        Ok(())
    }

    /// Takes the member of an unfinished join out, while it still runs and the quorum has its vote.
    pub(super) async fn undo_join(&self) {
        let (Join::Pending { adds_record }, Some(store)) = (self.join.get(), self.member.get())
        else {
            return;
        };
        // A member that has not reached the leader is a learner, and makes way for the next attempt.
        if !*store.ready().borrow() {
            return;
        }
        if adds_record
            && !store.is_learner()
            && let Err(error) = Roster(store.clone()).delete(self.name()).await
        {
            tracing::warn!("{} stays in the list of servers: {error:#}", self.name());
        }
        if let Err(error) = store.member_remove(store.member_id()).await {
            tracing::error!(
                "cannot undo the join ({error}): start this server again, or use `coracle server remove {}`",
                self.name()
            );
            return;
        }
        self.join.set(Join::Undone);
        tracing::warn!("the start did not finish, so this server has left the cluster again");
        let undone = State::update(self.data_dir.path(), |state| {
            state.name.clone_from(&self.state.name);
            state.peer_url.clone_from(&self.state.peer_url);
            state.has_no_vote = true;
        });
        if let Err(error) = undone {
            tracing::error!("{error:#}; join with another --data-dir");
        }
    }
}
