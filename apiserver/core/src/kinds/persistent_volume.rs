//! Hooks of PersistentVolumes: note when the phase changed.

use objects::fields::{at, ensure, text};
use serde_json::Value;

use super::{Context, Hooks};
use crate::clock::time_text;

pub struct VolumeHooks;

impl Hooks for VolumeHooks {
    fn prepare_for_create(&self, volume: &mut Value, context: &Context<'_>) {
        note(volume, time_text(context.now).into());
    }

    fn prepare_for_update(&self, volume: &mut Value, old: &Value, context: &Context<'_>) {
        const TIME: &str = "status.lastPhaseTransitionTime";
        let phase = |volume| text(volume, "status.phase");
        let has_own_time = at(volume, TIME).is_some_and(|time| Some(time) != at(old, TIME));
        if phase(volume) != phase(old) && !has_own_time {
            note(volume, time_text(context.now).into());
        } else if at(volume, TIME).is_none()
            && let Some(time) = at(old, TIME)
        {
            note(volume, time.clone());
        }
    }
}

fn note(volume: &mut Value, time: Value) {
    if let Some(status) = ensure(volume, "status") {
        status.insert("lastPhaseTransitionTime".to_owned(), time);
    }
}
