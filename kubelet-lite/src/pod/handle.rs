//! Desired state of one pod: written by the watch and by status updates, read by the pod's worker.
//!
//! The handle of a quiet hollow pod is [packed](Handle::pack). Readers get the same pod either way.

use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tokio::sync::Notify;

use super::disruption::Disruption;
use super::packed::{Model, Packed};
use super::rejection::Held;
use super::status::PodStatus;
use super::types::Pod;
use crate::metrics::probes::ProbeCounts;

pub struct Handle {
    slot: Mutex<Slot>,
    wake: Notify,
    updated: Notify,
    pub(crate) probes: ProbeCounts,
    /// Counts the beginnings and ends of pauses, so it is odd during one.
    pauses: AtomicU32,
}

struct Slot {
    form: Form,
    gone: bool,
    /// The pod that has come back with the same uid since this one has gone.
    successor: Option<Arc<Pod>>,
    discards_containers: bool,
    allocated: Option<Arc<Pod>>,
    references_changed: bool,
    objects_changed: bool,
    reported: Option<Arc<PodStatus>>,
    disruption: Option<Arc<Disruption>>,
    /// The longest grace period in seconds, once the pod is halted.
    halt: Option<u16>,
}

enum Form {
    Parsed(Arc<Pod>),
    /// `is_allocated` stands in for [`Slot::allocated`], which would be this very pod.
    Packed {
        pod: Packed,
        is_allocated: bool,
    },
}

impl Slot {
    fn resource_version(&self) -> u64 {
        match &self.form {
            Form::Parsed(pod) => pod.resource_version(),
            Form::Packed { pod, .. } => pod.resource_version,
        }
    }

    fn pod(&self) -> Arc<Pod> {
        match &self.form {
            Form::Parsed(pod) => pod.clone(),
            Form::Packed { pod, .. } => Arc::new(pod.unpack()),
        }
    }

    fn unpack(&mut self) -> Arc<Pod> {
        let pod = self.pod();
        if let Form::Packed { is_allocated, .. } = self.form {
            self.allocated = is_allocated.then(|| pod.clone());
            self.form = Form::Parsed(pod.clone());
        }
        pod
    }
}

/// Desired state at one point in time.
pub struct Desired {
    pub pod: Arc<Pod>,
    /// The pod is not in the API: stop it and remove everything of it.
    pub gone: bool,
    /// The content of volumes has changed since the last call: a ConfigMap or Secret that the pod
    /// refers to, or its labels and annotations.
    pub references_changed: bool,
    /// One of those ConfigMaps or Secrets has changed since it was first read.
    pub objects_changed: bool,
}

impl Handle {
    pub fn new(pod: Arc<Pod>, gone: bool) -> Self {
        let slot = Slot {
            form: Form::Parsed(pod),
            gone,
            successor: None,
            discards_containers: false,
            allocated: None,
            references_changed: false,
            objects_changed: false,
            reported: None,
            disruption: None,
            halt: None,
        };
        Self {
            slot: Mutex::new(slot),
            wake: Notify::new(),
            updated: Notify::new(),
            probes: ProbeCounts::default(),
            pauses: AtomicU32::new(0),
        }
    }

    fn slot(&self) -> MutexGuard<'_, Slot> {
        self.slot.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Stores a newer version of the pod; an older one, which may arrive late from another source,
    /// is ignored.
    pub fn update(&self, pod: Arc<Pod>) {
        let mut slot = self.slot();
        if pod.resource_version() > slot.resource_version() {
            let old = slot.unpack();
            // downwardAPI volumes contain them.
            let (old, new) = (&old.metadata, &pod.metadata);
            let metadata_changed = old.labels != new.labels || old.annotations != new.annotations;
            slot.references_changed |= metadata_changed;
            slot.form = Form::Parsed(pod);
            drop(slot);
            self.wake();
            self.updated.notify_waiters();
        }
    }

    /// Returns once the pod has this resourceVersion or a later one, or is gone.
    pub async fn reached(&self, version: u64) {
        loop {
            let updated = self.updated.notified();
            if self.is_gone() || self.slot().resource_version() >= version {
                return;
            }
            updated.await;
        }
    }

    /// Stores a pod from the watch. An undo or a restore brings a deleted pod back with its uid. That one has to wait
    /// until the worker has removed the former containers and files, which go by the uid too.
    pub(crate) fn update_from_watch(&self, pod: Arc<Pod>) {
        if self.is_gone() {
            self.slot().successor = Some(pod);
        } else {
            self.update(pod);
        }
    }

    /// The pod that needs a worker once this handle's has ended.
    pub(crate) fn take_successor(&self) -> Option<Arc<Pod>> {
        self.slot().successor.take()
    }

    pub fn mark_gone(&self) {
        let mut slot = self.slot();
        slot.gone = true;
        slot.successor = None;
        drop(slot);
        self.wake();
        self.updated.notify_waiters();
    }

    /// Notes that a backup pauses the pod, or has resumed it.
    pub(crate) fn toggle_pause(&self) {
        self.pauses.fetch_add(1, Ordering::SeqCst);
    }

    /// `None` during a pause. Otherwise a number that is the same until the next one.
    pub(crate) fn run_between_pauses(&self) -> Option<u32> {
        Some(self.pauses.load(Ordering::SeqCst)).filter(|count| count.is_multiple_of(2))
    }

    /// Makes the pod stop and fail.
    pub fn disrupt(&self, disruption: Disruption) {
        let failure = &disruption.failure;
        tracing::info!(pod = self.pod().key(), reason = failure.reason, "{}", failure.message);
        self.slot().disruption = Some(Arc::new(disruption));
        self.wake();
    }

    /// Makes the pod stop until the next start of the kubelet. Only the first call counts.
    pub fn halt(&self, max_grace_seconds: u16) {
        let mut slot = self.slot();
        if slot.halt.is_none() {
            slot.halt = Some(max_grace_seconds);
            self.wake();
        }
    }

    pub(super) fn halt_grace_seconds(&self) -> Option<u16> {
        self.slot().halt
    }

    pub fn disruption(&self) -> Option<Arc<Disruption>> {
        self.slot().disruption.clone()
    }

    pub fn eviction(&self) -> Option<Arc<Disruption>> {
        self.disruption().filter(|disruption| disruption.is_eviction())
    }

    /// Has the containers of an ended pod removed, with their files and logs. Its status stays.
    pub fn discard_containers(&self) {
        self.slot().discards_containers = true;
        self.wake();
    }

    /// True if the pod's containers are removed once they have ended, as after an eviction.
    pub fn discards_containers(&self) -> bool {
        self.eviction().is_some() || self.slot().discards_containers
    }

    pub fn references_changed(&self) {
        self.slot().references_changed = true;
        self.wake();
    }

    /// As [`Self::references_changed`], for a ConfigMap or a Secret that had been read before.
    pub fn object_changed(&self) {
        self.slot().objects_changed = true;
        self.references_changed();
    }

    /// Wakes the worker. A wake-up while it is busy is kept.
    pub fn wake(&self) {
        self.wake.notify_one();
    }

    pub async fn woken(&self) {
        self.wake.notified().await;
    }

    /// Parses a packed pod anew at each call.
    pub fn pod(&self) -> Arc<Pod> {
        self.slot().pod()
    }

    /// Keeps only the pod's text, until it changes or is unpacked. Does nothing to a pod without its
    /// [`source`](Pod::source), or with other resources than it has been granted. No status write may be
    /// under way.
    pub(crate) fn pack(&self, model: &Model) {
        let mut slot = self.slot();
        let Form::Parsed(pod) = &slot.form else { return };
        if slot.allocated.as_ref().is_some_and(|allocated| !Arc::ptr_eq(allocated, pod)) {
            return;
        }
        let Some(pod) = Packed::of(pod, model) else { return };
        let is_allocated = slot.allocated.take().is_some();
        slot.form = Form::Packed { pod, is_allocated };
        slot.reported = None;
    }

    /// As [`Self::pod`], but the pod stays parsed.
    pub(crate) fn unpack(&self) -> Arc<Pod> {
        self.slot().unpack()
    }

    pub fn is_packed(&self) -> bool {
        matches!(self.slot().form, Form::Packed { .. })
    }

    pub(crate) fn is_named(&self, namespace: &str, name: &str) -> bool {
        match &self.slot().form {
            Form::Parsed(pod) => pod.namespace() == namespace && pod.name() == name,
            Form::Packed { pod, .. } => *pod.namespace == *namespace && *pod.name == *name,
        }
    }

    pub(crate) fn is_static(&self) -> bool {
        matches!(&self.slot().form, Form::Parsed(pod) if pod.is_static)
    }

    pub(super) fn held(&self) -> Held {
        let slot = self.slot();
        match &slot.form {
            Form::Parsed(pod) => Held::as_granted(pod, slot.allocated.as_ref().unwrap_or(pod)),
            Form::Packed { pod, .. } => pod.held,
        }
    }

    /// Notes a status before it is written: a client may see it before this kubelet has the answer.
    pub fn set_reported(&self, status: Arc<PodStatus>) {
        self.slot().reported = Some(status);
    }

    /// The status that this kubelet reported last, since its start or since the pod was packed.
    pub fn reported(&self) -> Option<Arc<PodStatus>> {
        self.slot().reported.clone()
    }

    /// The pod with the resources that the node has granted it, once its worker runs. `None` while it is
    /// packed: then it has those of its spec.
    pub fn allocated(&self) -> Option<Arc<Pod>> {
        self.slot().allocated.clone()
    }

    pub fn set_allocated(&self, pod: Arc<Pod>) {
        self.slot().allocated = Some(pod);
    }

    /// True if nothing new may be started for this pod.
    pub fn is_ending(&self) -> bool {
        let slot = self.slot();
        let is_deleted = matches!(&slot.form, Form::Parsed(pod) if pod.is_deleted());
        slot.gone || is_deleted || slot.disruption.is_some() || slot.halt.is_some()
    }

    pub fn is_gone(&self) -> bool {
        self.slot().gone
    }

    /// Returns the desired state and clears its changes.
    pub fn take(&self) -> Desired {
        let mut slot = self.slot();
        Desired {
            pod: slot.unpack(),
            gone: slot.gone,
            references_changed: std::mem::take(&mut slot.references_changed),
            objects_changed: std::mem::take(&mut slot.objects_changed),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pod(version: u64, cpu: &str) -> Arc<Pod> {
        let object = json!({
            "metadata": {"namespace": "n", "name": "a", "resourceVersion": version.to_string()},
            "spec": {"containers": [{"name": "c", "resources": {"requests": {"cpu": cpu}}}]},
            "status": {"phase": "Running", "startTime": "2026-01-01T00:00:00Z"},
        });
        Arc::new(serde_json::from_value(object).expect("a pod"))
    }

    #[test]
    fn a_pod_that_returns_with_its_uid_is_kept_for_the_next_worker() {
        // The watch brings versions, and `None` stands for a deletion.
        for (events, own, successor) in [
            (vec![Some(2)], 2, None),
            (vec![None], 1, None),
            (vec![None, Some(3), Some(4)], 1, Some(4)),
            (vec![None, Some(3), None], 1, None),
        ] {
            let handle = Handle::new(pod(1, "1"), false);
            for event in &events {
                match event {
                    Some(version) => handle.update_from_watch(pod(*version, "1")),
                    None => handle.mark_gone(),
                }
            }
            let next = handle.take_successor().map(|pod| pod.resource_version());
            assert_eq!((handle.pod().resource_version(), next), (own, successor), "{events:?}");
        }
    }

    #[test]
    fn a_packed_pod_is_let_go_and_still_known() {
        let handle = Handle::new(pod(2, "1"), false);
        handle.set_allocated(handle.pod());
        let (parsed, held) = (Arc::downgrade(&handle.pod()), handle.held());
        handle.pack(&Model::default());
        handle.update(pod(1, "3"));
        assert!(handle.is_named("n", "a") && !handle.is_named("n", "b"));
        assert_eq!((handle.held(), handle.pod().resource_version()), (held, 2));
        assert_ne!(held, Held::default());
        assert!(handle.is_packed() && parsed.upgrade().is_none());
    }

    #[test]
    fn the_granted_resources_outlast_packing_and_a_resize() {
        let handle = Handle::new(pod(1, "1"), false);
        handle.set_allocated(handle.pod());
        handle.pack(&Model::default());
        handle.update(pod(2, "2"));
        handle.pack(&Model::default());
        assert!(!handle.is_packed());
        let allocated = handle.allocated().expect("it was granted");
        assert_eq!(allocated.spec.containers[0].resources.requests["cpu"], "1");
    }
}
