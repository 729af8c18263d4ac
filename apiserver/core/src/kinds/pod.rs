//! Hooks of pods: one with scheduling gates says from the start why it waits.

use objects::fields::{ensure, items};
use serde_json::{Value, json};

use super::{Context, Hooks};
use crate::clock::time_text;

pub struct PodHooks;

impl Hooks for PodHooks {
    fn prepare_for_create(&self, pod: &mut Value, context: &Context<'_>) {
        if items(pod, "spec.schedulingGates").is_empty() {
            return;
        }
        let condition = json!({
            "type": "PodScheduled",
            "status": "False",
            "reason": "SchedulingGated",
            "message": "Scheduling is blocked due to non-empty scheduling gates",
            "lastTransitionTime": time_text(context.now),
        });
        if let Some(status) = ensure(pod, "status") {
            status.insert("conditions".to_owned(), json!([condition]));
        }
    }
}
