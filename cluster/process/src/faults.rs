//! The faults that a cluster runs with, and their reports: in the log, as events and for `coracle status`.

use std::collections::BTreeMap;

use client::{EventRecorder, EventType};
use k8s_openapi::api::core::v1::ObjectReference;
use tokio::sync::watch;

use crate::endpoint::Fault;

/// The note about a full store, in the log and in the output of a start.
pub const READ_ONLY: &str = "the cluster is read-only, because a server's disk or the store's quota \
    is full: free disk space or delete objects, and it recovers automatically";
/// Faults of one part that are reported. The others follow as these are mended.
const MAX_FAULTS: usize = 100;
/// Faults in the output of a start.
const MAX_NOTES: usize = 5;

/// The current faults of each part.
#[derive(Clone, Default)]
pub struct Faults(watch::Sender<BTreeMap<String, Vec<Fault>>>);

impl Faults {
    pub fn by_part(&self) -> BTreeMap<String, Vec<Fault>> {
        self.0.borrow().clone()
    }

    /// The first faults, as lines for the output of a start.
    pub fn notes(&self) -> Vec<String> {
        let all = Vec::from_iter(self.by_part().into_values().flatten());
        let rest =
            (all.len() > MAX_NOTES).then(|| "`coracle status` lists further faults".to_owned());
        all.iter().take(MAX_NOTES).map(Fault::to_string).chain(rest).collect()
    }
}

#[derive(Clone)]
pub struct Reporter {
    pub faults: Faults,
    pub events: EventRecorder,
    pub node: ObjectReference,
}

impl Reporter {
    /// Replaces the faults of a part, and tells what has changed.
    pub fn report(&self, part: &str, current: impl Iterator<Item = Fault>) {
        let (current, mut former) = (Vec::from_iter(current.take(MAX_FAULTS)), None);
        self.faults.0.send_modify(|all| former = all.insert(part.to_owned(), current.clone()));
        let former = former.unwrap_or_default();
        for fault in current.iter().filter(|fault| !former.contains(fault)) {
            tracing::warn!("{fault}");
            // The cause may quote a Secret, and events have more readers than Secrets.
            let note = format!(
                "{} is not in effect; `coracle status` on this node has the cause",
                fault.subject
            );
            self.events.event_about(self.node.clone(), EventType::Warning, &fault.reason, note);
        }
        for gone in former.iter().filter(|one| current.iter().all(|now| now.subject != one.subject))
        {
            tracing::info!("{} has no fault any more", gone.subject);
        }
    }
}
