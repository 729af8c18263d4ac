//! Delivery of events to a webhook, in batches. A slow webhook costs events, never requests.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use apiserver_external::outbound::Webhook;
use bytes::Bytes;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// Room for some 30,000 events without bodies.
const MAX_QUEUED_BYTES: usize = 32 << 20;
/// Events in a batch, as upstream.
const MAX_BATCH: usize = 400;
/// Time in which a batch gathers.
const GATHER: Duration = Duration::from_millis(100);
/// Seconds before each attempt to send a batch.
const PAUSES: [u64; 5] = [0, 1, 3, 9, 27];
const SEND_TIMEOUT: Duration = Duration::from_secs(30);
/// Time for what is left when the server stops.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Default)]
struct Queue {
    events: VecDeque<String>,
    bytes: usize,
    dropped: usize,
}

pub struct Batches {
    webhook: Webhook,
    queue: Mutex<Queue>,
    filled: Notify,
}

impl Batches {
    pub fn new(webhook: Webhook) -> Self {
        Self { webhook, queue: Mutex::default(), filled: Notify::new() }
    }

    fn queue(&self) -> MutexGuard<'_, Queue> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn push(&self, event: String) {
        let mut queue = self.queue();
        if queue.bytes >= MAX_QUEUED_BYTES {
            queue.dropped += 1;
            return;
        }
        queue.bytes += event.len();
        queue.events.push_back(event);
        self.filled.notify_one();
    }

    pub async fn run(&self, stopping: CancellationToken) {
        let round = || async {
            self.filled.notified().await;
            sleep(GATHER).await;
            self.flush().await;
        };
        while stopping.run_until_cancelled(round()).await.is_some() {}
        // The last requests are just ending.
        sleep(GATHER).await;
        if timeout(FLUSH_TIMEOUT, self.flush()).await.is_err() {
            tracing::error!("the last audit events have not reached the webhook");
        }
    }

    /// Events leave the queue after their batch, so a cancelled flush loses none.
    async fn flush(&self) {
        while let Some((count, list)) = self.batch() {
            let failed = if self.send(list).await { 0 } else { count };
            let mut queue = self.queue();
            let freed: usize = queue.events.drain(..count).map(|event| event.len()).sum();
            queue.bytes -= freed;
            let lost = failed + std::mem::take(&mut queue.dropped);
            if lost > 0 {
                tracing::error!(lost, "audit events have not reached the webhook");
            }
        }
    }

    fn batch(&self) -> Option<(usize, Bytes)> {
        let queue = self.queue();
        let events: Vec<&str> =
            queue.events.iter().take(MAX_BATCH).map(|line| line.trim_end()).collect();
        let items = events.join(",");
        let list = format!(
            r#"{{"kind":"EventList","apiVersion":"audit.k8s.io/v1","metadata":{{}},"items":[{items}]}}"#
        );
        (!events.is_empty()).then(|| (events.len(), list.into()))
    }

    async fn send(&self, list: Bytes) -> bool {
        for pause in PAUSES {
            sleep(Duration::from_secs(pause)).await;
            match self.webhook.post(None, list.clone(), SEND_TIMEOUT).await {
                Ok(_) => return true,
                Err(error) => tracing::warn!(%error, "the audit webhook failed"),
            }
        }
        false
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn events_past_the_queue_are_dropped_and_counted() {
        // Nothing runs the queue, so the webhook is never called.
        let tls = certs::client_config_trusting(certs::ServerTrust::Anyone, None).unwrap();
        let batches = Batches::new(Webhook::at_url("http://127.0.0.1", tls.into(), None).unwrap());
        for _ in 0..35 {
            batches.push("x".repeat(1 << 20));
        }
        let queue = batches.queue();
        assert_eq!((queue.events.len(), queue.dropped), (32, 3));
    }
}
