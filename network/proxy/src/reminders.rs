//! Repeats the events of faults that last, because an event expires after an hour.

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
    due: Instant,
}

/// By the object's UID and the message.
#[derive(Default)]
pub struct Reminders(HashMap<(Option<String>, String), Reminder>);

impl Reminders {
    /// Takes all present faults.
    pub fn update<K: Resource<DynamicType = ()>>(&mut self, faults: &[Fault<K>]) {
        let known = std::mem::take(&mut self.0);
        let now = Instant::now();
        for fault in faults {
            let object: &K = &fault.object;
            let id = (object.meta().uid.clone(), fault.message.clone());
            let due = known.get(&id).map_or(now + INTERVAL, |former| former.due);
            let reminder = Reminder {
                object: object.object_ref(&()),
                reason: fault.reason,
                message: fault.message.clone(),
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
    async fn a_fault_is_repeated_before_its_event_expires() {
        let mut reminders = Reminders::default();
        for (lasts, minutes, expected) in
            [(true, 20, 0), (true, 20, 1), (true, 50, 2), (false, 60, 0)]
        {
            let fault = lasts.then(|| Fault {
                object: Arc::new(Service::default()),
                reason: "Wrong",
                message: String::new(),
            });
            reminders.update(fault.as_slice());
            let mut sent = 0;
            let repeating = reminders.repeat(|_| sent += 1);
            tokio::time::timeout(Duration::from_secs(minutes * 60), repeating).await.unwrap_err();
            assert_eq!(sent, expected, "{lasts} {minutes}");
        }
    }
}
