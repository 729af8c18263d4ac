//! Classification of requests, and their wait for a seat.

use std::collections::HashMap;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use http::{HeaderName, HeaderValue, Response};
use http_body_util::BodyExt;
use prometheus_client::metrics::TypedMetric;
use prometheus_client::metrics::counter::Counter;
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::{Metric, Registry};
use resources::Status;
use resources::resource::flowcontrol::GROUP;

use super::schema::{Schema, Schemas, uid_of};
use super::seats::{Limits, Rejection, Seats, Ticket};
use super::turns::{Turn, Turns};
use crate::cache::{Entry, Index, Indexed, ResourceCache};
use crate::registry::Served;
use crate::request::Attributes;

/// Longest wait in a queue: a quarter of a request's time, as upstream.
const MAX_WAIT: Duration = Duration::from_secs(15);

const SCHEMA_HEADER: HeaderName = HeaderName::from_static("x-kubernetes-pf-flowschema-uid");
const LEVEL_HEADER: HeaderName = HeaderName::from_static("x-kubernetes-pf-prioritylevel-uid");

#[derive(Default)]
struct Levels {
    by_name: HashMap<Arc<str>, (HeaderValue, Limits)>,
    /// Set once the seats have these limits.
    applied: OnceLock<()>,
}

impl Indexed for Levels {
    fn insert(&mut self, _: &ResourceCache, _: &Bytes, entry: &Arc<Entry>) {
        let Some(level) = entry.resident_object() else { return };
        let limits = Limits::of(&level["spec"]);
        self.by_name.insert(entry.name().into(), (uid_of(entry), limits));
        self.applied.take();
    }

    fn remove(&mut self, _: &ResourceCache, _: &Bytes, entry: &Entry) {
        self.by_name.remove(entry.name());
        self.applied.take();
    }
}

/// Lock order: levels, schemas, seats.
pub struct FlowControl {
    total: usize,
    levels: Index<Levels>,
    schemas: Index<Schemas>,
    seats: Arc<Mutex<Seats>>,
    turns: Turns,
}

fn lock(seats: &Mutex<Seats>) -> MutexGuard<'_, Seats> {
    seats.lock().unwrap_or_else(PoisonError::into_inner)
}

impl FlowControl {
    pub fn new(served: &Served, total: usize) -> Option<Self> {
        let cache = |plural| served.resource(GROUP, plural).map(|kind| kind.cache.clone());
        let levels = Index::new(cache("prioritylevelconfigurations")?);
        Some(Self {
            total,
            levels,
            schemas: Index::new(cache("flowschemas")?),
            seats: Arc::default(),
            turns: Turns::default(),
        })
    }

    /// Gives a request a seat or a place in a queue. A schema without a level is passed over.
    pub fn classify(&self, request: &Attributes<'_>) -> Option<Flow> {
        self.levels.with(|levels| {
            levels.applied.get_or_init(|| {
                let all: Vec<_> =
                    levels.by_name.iter().map(|(name, level)| (name.clone(), level.1)).collect();
                lock(&self.seats).configure(self.total, &all);
            });
            let (schema, (level_uid, limits)) = self.schemas.with(|schemas| {
                let mut matching = schemas.0.iter().filter(|schema| schema.matches(request));
                matching.find_map(|schema| {
                    Some((schema.clone(), levels.by_name.get(&schema.level)?.clone()))
                })
            })?;
            let flow = schema.flow(request);
            let place = lock(&self.seats).enter(&schema.level, flow);
            let limited = (!limits.is_exempt).then_some(flow);
            Some(Flow { schema, level_uid, limited, turn: None, place, seats: self.seats.clone() })
        })
    }

    /// Upstream's main metrics, in Prometheus' text format.
    pub fn metrics(&self) -> String {
        let mut registry = Registry::with_prefix("apiserver_flowcontrol");
        let [dispatched, rejected] = [
            ("dispatched_requests", "Requests that got a seat"),
            ("rejected_requests", "Requests that got no seat"),
        ]
        .map(|names| family::<Counter>(&mut registry, names));
        let [nominal, executing, waiting] = [
            ("nominal_limit_seats", "Seats of a priority level"),
            ("current_executing_requests", "Requests with a seat"),
            ("current_inqueue_requests", "Requests in queues"),
        ]
        .map(|names| family::<Gauge>(&mut registry, names));
        for schema in self.schemas.with(|schemas| schemas.0.clone()) {
            let labels = vec![
                ("flow_schema", schema.name.to_string()),
                ("priority_level", schema.level.to_string()),
            ];
            dispatched.get_or_create(&labels).inc_by(schema.dispatched.load(Relaxed));
            for (reason, count) in
                ["concurrency-limit", "queue-full", "time-out"].iter().zip(&schema.rejected)
            {
                let labels = [&labels[..], &[("reason", reason.to_string())]].concat();
                rejected.get_or_create(&labels).inc_by(count.load(Relaxed));
            }
        }
        for (name, level) in &lock(&self.seats).levels {
            let labels = vec![("priority_level", name.to_string())];
            nominal.get_or_create(&labels).set(level.nominal as i64);
            executing.get_or_create(&labels).set(level.executing as i64);
            waiting.get_or_create(&labels).set(level.waiting() as i64);
        }
        base::metrics::page(&registry)
    }
}

fn family<M: Metric + TypedMetric + Default>(
    registry: &mut Registry,
    (name, help): (&str, &str),
) -> Family<Vec<(&'static str, String)>, M> {
    let family = Family::default();
    registry.register(name, help, family.clone());
    family
}

/// A classified request. Dropping it frees its seat or its place in a queue.
pub struct Flow {
    schema: Arc<Schema>,
    level_uid: HeaderValue,
    /// The hash of its flow, unless its level is exempt.
    limited: Option<u64>,
    turn: Option<Turn>,
    place: Result<Option<Ticket>, Rejection>,
    seats: Arc<Mutex<Seats>>,
}

impl Flow {
    /// Waits for a seat, then for the flow's turn; 429 if the request gets no seat.
    pub async fn wait(&mut self, control: &FlowControl) -> Result<(), Status> {
        let rejection = match &mut self.place {
            Ok(None) => None,
            Ok(Some(ticket)) => {
                let waited = tokio::time::timeout(MAX_WAIT, &mut ticket.seated).await;
                waited.is_err().then_some(Rejection::TimeOut)
            }
            Err(rejection) => Some(*rejection),
        };
        let Some(rejection) = rejection else {
            self.schema.dispatched.fetch_add(1, Relaxed);
            if let Some(flow) = self.limited {
                self.turn = Some(control.turns.take(flow).await);
            }
            return Ok(());
        };
        self.schema.rejected[rejection as usize].fetch_add(1, Relaxed);
        Err(Status::too_many_requests("Too many requests, please try again later.", 1))
    }

    /// Frees the seat. The turn lasts until the response is written, which is most of the work of a list.
    pub fn finish(mut self, mut response: Response<Body>) -> Response<Body> {
        response.headers_mut().insert(SCHEMA_HEADER, self.schema.uid.clone());
        response.headers_mut().insert(LEVEL_HEADER, self.level_uid.clone());
        let Some(turn) = self.turn.take() else { return response };
        // This adapter is one that keeps the body's length.
        response.map(|body| {
            Body::new(body.map_err(move |error| {
                let _held = &turn;
                error
            }))
        })
    }

    /// For a watch, whose response does not end.
    pub fn end_turn(&mut self) {
        self.turn = None;
    }
}

impl Drop for Flow {
    fn drop(&mut self) {
        if let Ok(ticket) = &self.place {
            lock(&self.seats).leave(&self.schema.level, ticket.as_ref());
        }
    }
}
