//! Warnings for operators, in the log and as events.

use std::collections::HashSet;
use std::sync::Arc;

use client::{EventRecorder, EventType, ObjectKey};
use k8s_openapi::api::core::v1::ObjectReference;
use kube::Resource;
use tokio_util::sync::CancellationToken;

use crate::reminders::Reminder;

/// The reason of the only event that is no warning, because the object has nothing to mend.
pub const DIFFERENT_DEFAULTS: &str = "DifferentDefaults";

fn type_of(reason: &str) -> EventType {
    if reason == DIFFERENT_DEFAULTS { EventType::Normal } else { EventType::Warning }
}

/// A fault of an object, with its reason for an event.
pub struct Fault<K> {
    pub object: Arc<K>,
    pub reason: &'static str,
    pub message: String,
}

/// The faults of the latest pass over all objects of a kind, so that each is reported once.
#[derive(Default)]
pub struct Reported(HashSet<(Option<String>, String)>);

impl Reported {
    pub fn update<K: Resource<DynamicType = ()>>(
        &mut self,
        notices: &Notices,
        faults: Vec<Fault<K>>,
    ) {
        let known = std::mem::take(&mut self.0);
        for Fault { object, reason, message } in faults {
            let id = (object.meta().uid.clone(), message.clone());
            if self.0.insert(id.clone()) && !known.contains(&id) {
                notices.about(&*object, reason, message);
            }
        }
    }
}

#[derive(Clone)]
pub struct Notices {
    events: EventRecorder,
    node: String,
}

impl Notices {
    pub fn start(client: kube::Client, node: &str, stop: CancellationToken) -> Self {
        let events = EventRecorder::start(client, "kube-proxy", node, stop);
        Self { events, node: node.to_owned() }
    }

    pub(crate) fn node_name(&self) -> &str {
        &self.node
    }

    /// Renews an event, and logs nothing.
    pub(crate) fn remind(&self, reminder: &Reminder) {
        let object = reminder.object.clone();
        self.events.event_about(
            object,
            type_of(reminder.reason),
            reminder.reason,
            reminder.message.clone(),
        );
    }

    pub(crate) fn about_node(&self, reason: &str, message: String) {
        tracing::warn!("{message}");
        let name = Some(self.node.clone());
        let kind = Some("Node".to_owned());
        // `kubectl describe node` looks for the name as uid.
        let node = ObjectReference { kind, uid: name.clone(), name, ..Default::default() };
        self.events.event_about(node, EventType::Warning, reason, message);
    }

    pub(crate) fn about<K: Resource<DynamicType = ()>>(
        &self,
        object: &K,
        reason: &str,
        message: String,
    ) {
        if reason != DIFFERENT_DEFAULTS {
            tracing::warn!("{} {}: {message}", K::kind(&()), ObjectKey::of(object));
        }
        self.events.event_about(object.object_ref(&()), type_of(reason), reason, message);
    }
}
