//! The SchedulingGates plug-in.

use crate::cluster::PodInfo;
use crate::framework::{Plugin, PreEnqueue, Rejection};

/// Keeps a pod out of the queue until its last scheduling gate is removed.
pub struct SchedulingGates;

impl Plugin for SchedulingGates {
    fn name(&self) -> &'static str {
        "SchedulingGates"
    }
}

impl PreEnqueue for SchedulingGates {
    fn pre_enqueue(&self, pod: &PodInfo) -> Result<(), Rejection> {
        if pod.gates.is_empty() {
            return Ok(());
        }
        let gates = pod.gates.join(" ");
        Err(Rejection::final_(format!("waiting for scheduling gates: [{gates}]")))
    }
}
