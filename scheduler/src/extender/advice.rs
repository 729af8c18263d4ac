//! The answers of all extenders about one pod, as a plug-in.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::cluster::{Cluster, NodeInfo, PodInfo};
use crate::diagnosis::FitError;
use crate::framework::{CycleState, Filter, Plugin, Rejection, Score};

pub(super) const NAME: &str = "Extender";
const NOT_OFFERED: &str = "node(s) were not yet offered to the extenders";

/// For each node that was offered, its weighted score or the reason why it is rejected.
pub struct Advice(pub(super) BTreeMap<Arc<str>, Result<i64, String>>);

impl Advice {
    pub(super) fn accepted(&self) -> impl Iterator<Item = &str> {
        self.0.iter().filter(|(_, verdict)| verdict.is_ok()).map(|(name, _)| &**name)
    }

    /// True if a node fits that was outside the sample, or did not fit when the extenders were asked.
    pub fn was_partial(error: &FitError) -> bool {
        let FitError::Rejected { diagnosis, .. } = error else { return false };
        diagnosis.nodes.iter().any(|(_, rejection)| rejection.reasons == [NOT_OFFERED])
    }
}

impl Plugin for Advice {
    fn name(&self) -> &'static str {
        NAME
    }
}

impl Filter for Advice {
    fn filter(&self, _: &CycleState, _: &PodInfo, node: &NodeInfo) -> Result<(), Rejection> {
        match self.0.get(&node.name) {
            Some(verdict) => verdict.clone().map(drop).map_err(Rejection::final_),
            None => Err(Rejection::final_(NOT_OFFERED)),
        }
    }

    /// As upstream, the filters of extenders have no say in preemption.
    fn filter_changed(
        &self,
        _: &CycleState,
        _: &PodInfo,
        _: &Cluster,
        _: &NodeInfo,
    ) -> Result<(), Rejection> {
        Ok(())
    }
}

impl Score for Advice {
    fn score(&self, _: &CycleState, _: &PodInfo, node: &NodeInfo) -> i64 {
        self.0.get(&node.name).and_then(|verdict| verdict.as_ref().ok()).copied().unwrap_or(0)
    }
}
