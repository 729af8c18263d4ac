//! Event recorder: the handle for components, and the task that writes the Events.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base::clock::Clock;
use http::Request;
use k8s_openapi::api::core::v1::ObjectReference;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Time;
use k8s_openapi::jiff::Timestamp;
use kube::api::{Patch, PatchParams, PostParams};
use kube::core::request;
use kube::{Client, Resource};
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::correlate::{Correlator, Series, Subject};
use super::rate::{Bucket, EventRate};

/// Events that can wait to be written; upstream's broadcaster also queues 1,000.
const QUEUE: usize = 1000;
/// Time between the attempts to write an event to a full store.
const FULL_PAUSE: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum EventType {
    Normal,
    Warning,
}

impl EventType {
    pub fn as_str(self) -> &'static str {
        match self {
            EventType::Normal => "Normal",
            EventType::Warning => "Warning",
        }
    }
}

/// Records events about objects as one component. Clones share the queue.
#[derive(Clone)]
pub struct EventRecorder {
    /// Boxed, because a channel allocates its slots by the dozen.
    queue: mpsc::Sender<Box<Occurrence>>,
    dropped: Arc<AtomicU64>,
    clock: Clock,
}

struct Occurrence {
    regarding: ObjectReference,
    kind: EventType,
    reason: String,
    message: String,
    at: Timestamp,
}

impl EventRecorder {
    /// Starts the writing task; it ends with the last clone of the recorder or with `cancel`.
    /// `component` is the Events' source, `host` the node it runs on (empty if there is none). Must
    /// be called within a tokio runtime.
    pub fn start(client: Client, component: &str, host: &str, cancel: CancellationToken) -> Self {
        Self::start_at_rate(client, component, host, None, cancel)
    }

    /// As `start`, but events beyond `rate` wait in the queue.
    pub fn start_at_rate(
        client: Client,
        component: &str,
        host: &str,
        rate: Option<EventRate>,
        cancel: CancellationToken,
    ) -> Self {
        let (queue, occurrences) = mpsc::channel(QUEUE);
        let writer = Writer {
            client,
            component: component.to_owned(),
            host: (!host.is_empty()).then(|| host.to_owned()),
            correlator: Correlator::default(),
            bucket: rate.map(|rate| Bucket::new(rate, Instant::now())),
        };
        base::task::spawn(async move {
            cancel.run_until_cancelled(writer.run(occurrences)).await;
        });
        Self { queue, dropped: Arc::default(), clock: Clock::default() }
    }

    /// Dates the events by `clock`.
    pub fn with_clock(self, clock: &Clock) -> Self {
        Self { clock: clock.clone(), ..self }
    }

    /// Records an event about `object`. Never blocks and never fails: if the queue is full, the
    /// event is dropped.
    pub fn event<K>(&self, object: &K, kind: EventType, reason: &str, message: impl Into<String>)
    where
        K: Resource<DynamicType = ()>,
    {
        let mut regarding = object.object_ref(&());
        regarding.resource_version = object.meta().resource_version.clone();
        self.event_about(regarding, kind, reason, message);
    }

    /// As `event`, but for a reference: to an object that is not at hand, or to a part of one
    /// (`fieldPath`).
    pub fn event_about(
        &self,
        regarding: ObjectReference,
        kind: EventType,
        reason: &str,
        message: impl Into<String>,
    ) {
        self.record(regarding, kind, reason, message.into());
    }

    fn record(&self, regarding: ObjectReference, kind: EventType, reason: &str, message: String) {
        let occurrence = Occurrence {
            regarding,
            kind,
            reason: reason.to_owned(),
            message,
            at: self.clock.now(),
        };
        // The channel keeps the slots that it allocates.
        let occurrence = Box::new(occurrence);
        if self.queue.try_send(occurrence).is_err() {
            let dropped = self.dropped.fetch_add(1, Ordering::Relaxed) + 1;
            tracing::debug!(dropped, "event dropped");
        }
    }

    /// Events dropped since the start.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

struct Writer {
    client: Client,
    component: String,
    host: Option<String>,
    correlator: Correlator,
    bucket: Option<Bucket>,
}

impl Writer {
    async fn run(mut self, mut occurrences: mpsc::Receiver<Box<Occurrence>>) {
        while let Some(occurrence) = self.next(&mut occurrences).await {
            if let Err(error) = Box::pin(self.write(&occurrence)).await {
                let object = occurrence.regarding.name.as_deref().unwrap_or_default();
                tracing::debug!(object, reason = occurrence.reason, %error, "event not written");
            }
        }
    }

    async fn next(
        &mut self,
        occurrences: &mut mpsc::Receiver<Box<Occurrence>>,
    ) -> Option<Box<Occurrence>> {
        while let Some(time) = self.correlator.next_sweep() {
            match tokio::time::timeout(time, occurrences.recv()).await {
                Ok(occurrence) => return occurrence,
                Err(_) => self.correlator.rest(time),
            }
        }
        occurrences.recv().await
    }

    async fn write(&mut self, occurrence: &Occurrence) -> kube::Result<()> {
        let Occurrence { regarding, kind, reason, message, at } = occurrence;
        let subject = Subject::new(regarding, kind.as_str(), reason);
        let Some((key, series)) = self.correlator.observe(&subject, message, *at) else {
            return Ok(()); // The object is over its rate limit.
        };
        if let Some(bucket) = &mut self.bucket {
            tokio::time::sleep(bucket.take(Instant::now())).await;
        }
        if series.count == 1 {
            let result = self.create(occurrence, &series).await;
            if result.is_err() {
                // It is unknown what the server stored, so the next occurrence must not patch it.
                self.correlator.forget(&key);
            }
            return result;
        }
        match self.count(occurrence, &series).await {
            Err(kube::Error::Api(status)) if status.is_not_found() => {
                let anew = self.correlator.restart(&subject, &key, series.message, *at);
                self.create(occurrence, &anew).await
            }
            result => result,
        }
    }

    async fn create(&self, occurrence: &Occurrence, series: &Series) -> kube::Result<()> {
        let namespace = namespace_of(&occurrence.regarding);
        let mut event = json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": series.event_name, "namespace": namespace},
            "involvedObject": occurrence.regarding,
            "type": occurrence.kind.as_str(),
            "reason": occurrence.reason,
            "message": series.message,
            "count": series.count,
            "firstTimestamp": Time(series.first),
            "lastTimestamp": Time(occurrence.at),
            "reportingComponent": self.component,
            "source": {"component": self.component},
        });
        if let Some(host) = &self.host {
            (event["source"]["host"], event["reportingInstance"]) = (json!(host), json!(host));
        }
        let body = event.to_string().into_bytes();
        self.send(requests(namespace).create(&PostParams::default(), body)).await
    }

    async fn count(&self, occurrence: &Occurrence, series: &Series) -> kube::Result<()> {
        let namespace = namespace_of(&occurrence.regarding);
        let patch = json!({
            "count": series.count,
            "message": series.message,
            "lastTimestamp": Time(occurrence.at),
        });
        let patch = Patch::Merge(&patch);
        self.send(requests(namespace).patch(&series.event_name, &PatchParams::default(), &patch))
            .await
    }

    /// Waits for a full store, because the events of that time explain it. The answer is not parsed: nothing reads it.
    async fn send(&self, built: Result<Request<Vec<u8>>, request::Error>) -> kube::Result<()> {
        let request = built.map_err(kube::Error::BuildRequest)?;
        loop {
            match self.client.request_text(request.clone()).await {
                Err(kube::Error::Api(status)) if status.code == 507 => {
                    tokio::time::sleep(FULL_PAUSE).await;
                }
                outcome => return outcome.map(drop),
            }
        }
    }
}

fn requests(namespace: &str) -> request::Request {
    request::Request::new(format!("/api/v1/namespaces/{namespace}/events"))
}

/// Events about cluster-scoped objects are in namespace `default`, as upstream.
fn namespace_of(regarding: &ObjectReference) -> &str {
    match regarding.namespace.as_deref() {
        None | Some("") => "default",
        Some(namespace) => namespace,
    }
}
