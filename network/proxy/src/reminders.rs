//! Repeats the events of faults that last. `coracle status` knows these faults only by their events, which expire after
//! an hour, and which it takes for outdated once their object has changed or has the event `Resolved`.

use std::collections::{HashMap, HashSet};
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
    /// Takes all present faults. One that has outlasted a change of its object, or another of its faults, is due at once.
    /// Returns the UIDs of the objects of which a fault has ended.
    pub fn update<K: Resource<DynamicType = ()>>(
        &mut self,
        faults: &[Fault<K>],
    ) -> HashSet<Option<String>> {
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
        let ended = known.keys().filter(|&id| !self.0.contains_key(id));
        let mended: HashSet<Option<String>> = ended.map(|(uid, _)| uid.clone()).collect();
        for (id, reminder) in &mut self.0 {
            if mended.contains(&id.0) && known.contains_key(id) {
                reminder.due = now;
            }
        }
        mended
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
    async fn the_end_of_a_fault_is_told_once_and_makes_the_others_due() {
        let mut reminders = Reminders::default();
        let object = Arc::new(Service::default());
        let fault = |message: char| Fault {
            object: object.clone(),
            reason: "Wrong",
            message: message.to_string(),
        };
        for (messages, mended, is_due) in
            [("ab", 0, false), ("ab", 0, false), ("a", 1, true), ("", 1, false), ("", 0, false)]
        {
            let faults: Vec<_> = messages.chars().map(fault).collect();
            assert_eq!(reminders.update(&faults).len(), mended, "{messages}");
            assert_eq!(reminders.next_due() == Some(Instant::now()), is_due, "{messages}");
        }
    }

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
