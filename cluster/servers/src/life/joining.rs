//! The order of a join: the checks come first, and the vote last.
//!
//! In between, all parts start on a learner. A start that fails or is killed there costs no quorum.

use std::sync::Arc;

use anyhow::ensure;
use run::node::plan::check_runtime;
use store::Embedded;

use super::Server;
use crate::member;
use crate::roster::{Record, Roster};
use crate::state::State;

impl Server<'_> {
    /// Tries the flags and their files, before the cluster hears of a new server.
    pub(super) fn check_flags(&self) -> anyhow::Result<()> {
        let options = self.options;
        check_runtime(options.containers.kind(options.runtime))?;
        let is_member = Embedded::exists_in(&self.data_dir.store()) && !self.state.has_no_vote;
        if is_member || self.contacts().is_empty() {
            return Ok(());
        }
        options.api.admission.chosen()?;
        options.api.access.open(&options.etcd.etcd_prefix)?;
        Ok(())
    }

    pub(super) fn check_pod_ranges(&self, other: &Record) -> anyhow::Result<()> {
        let range = other.cluster_cidr;
        ensure!(
            self.options.parts.controllers.pod_ranges().is_none_or(|own| own == range),
            "this cluster's pods have {range}: leave out --cluster-cidr"
        );
        Ok(())
    }

    /// Returns once the member can read and write. A new one compares its flags with the roster, before its
    /// controllers can act on them.
    pub(super) async fn reach_quorum(&self, store: &Arc<Embedded>) -> anyhow::Result<()> {
        member::wait_for_quorum(store).await;
        if self.is_joining() {
            let records = Roster(store.clone()).list().await?;
            if let Some(other) = records.iter().find(|record| record.name != self.name()) {
                self.check_pod_ranges(other)?;
            }
            let copy = records.into_iter().find_map(|record| record.copy);
            State::update(self.data_dir.path(), |state| state.joined_copy = copy)?;
        }
        Ok(())
    }

    /// The last step of a start. Does nothing for a member that votes already.
    pub(super) async fn ask_for_vote(&self) -> anyhow::Result<()> {
        let Some(store) = self.member.get() else { return Ok(()) };
        if let Some(peer_url) = self.joins_at.get() {
            // First: from its vote on, the store may have the only copy of a write.
            State::update(self.data_dir.path(), |state| {
                (state.name, state.peer_url) = (self.name().to_owned(), peer_url.clone());
                state.has_no_vote = false;
            })?;
        }
        member::become_voter(store).await;
        self.has_started.set(true);
        Ok(())
    }

    /// True while a join that began in this start is unfinished.
    pub(super) fn is_joining(&self) -> bool {
        self.joins_at.get().is_some() && !self.has_started.get()
    }
}
