//! Repeats the events of faults that last. `coracle status` knows these faults only by their events, which expire after
//! an hour, and which it takes for outdated once their object has changed.

use std::collections::HashMap;
use std::time::Duration;

use k8s_openapi::api::core::v1::ObjectReference;
use kube::Resource;
use tokio::time::{Instant, sleep_until};

use crate::notices::Fault;

const INTERVAL: Duration = Duration::from_secs(25 * 60);

pub struct Reminder {
    pub object: ObjectReference,
    pub reason: &'static str,
    pub message: String,
    version: Option<String>,
    due: Instant,
}

/// By the object's UID and the message.
#[derive(Default)]
pub struct Reminders(HashMap<(Option<String>, String), Reminder>);

impl Reminders {
    /// Takes all present faults. One that has outlasted a change of its object is due at once.
    pub fn update<K: Resource<DynamicType = ()>>(&mut self, faults: &[Fault<K>]) {
        let known = std::mem::take(&mut self.0);
        let now = Instant::now();
        for fault in faults {
            let object: &K = &fault.object;
            let id = (object.meta().uid.clone(), fault.message.clone());
            let version = object.meta().resource_version.clone();
            let due = match known.get(&id) {
                Some(former) if former.version == version => former.due,
                Some(_) => now,
                None => now + INTERVAL,
            };
            let reminder = Reminder {
                object: object.object_ref(&()),
                reason: fault.reason,
                message: fault.message.clone(),
                version,
                due,
            };
            self.0.insert(id, reminder);
        }
    }

    /// Never returns, and can be cancelled at any time.
    pub async fn repeat(&mut self, mut send: impl FnMut(&Reminder)) {
        while let Some(due) = self.next_due() {
            sleep_until(due).await;
            let next = Instant::now() + INTERVAL;
            for reminder in self.0.values_mut().filter(|it| it.due <= due) {
                send(reminder);
                reminder.due = next;
            }
        }
        std::future::pending::<()>().await;
    }

    fn next_due(&self) -> Option<Instant> {
        self.0.values().map(|it| it.due).min()
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use k8s_openapi::api::core::v1::Service;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_fault_is_repeated_after_a_change_and_before_its_event_expires() {
        let mut reminders = Reminders::default();
        for (version, minutes, expected) in [
            (Some("1"), 20, 0),
            (Some("1"), 20, 1),
            (Some("2"), 1, 1),
            (Some("2"), 60, 2),
            (None, 60, 0),
        ] {
            let fault = version.map(|version| {
                let mut object = Service::default();
                object.metadata.resource_version = Some(version.to_owned());
                Fault { object: Arc::new(object), reason: "Wrong", message: String::new() }
            });
            reminders.update(fault.as_slice());
            let mut sent = 0;
            let repeating = reminders.repeat(|_| sent += 1);
            tokio::time::timeout(Duration::from_secs(minutes * 60), repeating).await.unwrap_err();
            assert_eq!(sent, expected, "{version:?} {minutes}");
        }
    }
}
