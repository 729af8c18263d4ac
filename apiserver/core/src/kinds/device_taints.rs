//! Hooks of DeviceTaintRules and ResourceSlices: note when a taint was added.

use objects::fields::{at, at_mut, items_mut, set_default, text};
use serde_json::Value;

use super::{Context, Hooks};
use crate::clock::time_text;

const TIME: &str = "spec.taint.timeAdded";

pub struct RuleHooks;

impl Hooks for RuleHooks {
    fn prepare_for_create(&self, rule: &mut Value, context: &Context<'_>) {
        if at(rule, TIME).is_none() {
            note(rule, time_text(context.now).into());
        }
    }

    /// Another effect is another taint.
    fn prepare_for_update(&self, rule: &mut Value, old: &Value, context: &Context<'_>) {
        const EFFECT: &str = "spec.taint.effect";
        let same_time = at(rule, TIME) == at(old, TIME);
        if at(rule, TIME).is_none() || (text(rule, EFFECT) != text(old, EFFECT) && same_time) {
            note(rule, time_text(context.now).into());
        }
    }
}

pub struct SliceHooks;

impl Hooks for SliceHooks {
    fn prepare_for_create(&self, slice: &mut Value, context: &Context<'_>) {
        for device in items_mut(slice, "spec.devices") {
            for taint in items_mut(device, "taints") {
                set_default(taint, "", "timeAdded", time_text(context.now));
            }
        }
    }

    fn prepare_for_update(&self, slice: &mut Value, _old: &Value, context: &Context<'_>) {
        self.prepare_for_create(slice, context);
    }
}

fn note(rule: &mut Value, time: Value) {
    if let Some(taint) = at_mut(rule, "spec.taint").and_then(Value::as_object_mut) {
        taint.insert("timeAdded".to_owned(), time);
    }
}
