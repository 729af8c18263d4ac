//! The observer of a test cluster's API server, and its routes.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use apiserver::intercept::{Exchange, Guard, Observer, Request, note_fault};
use axum::extract::State;
use axum::routing::{get, post};
use axum::{Json, Router};
use local::output::printable;
use run_process::control::Refusal;
use serde::{Deserialize, Serialize};

use super::activity::{Activity, Work};
use super::model::{Entry, Outcome, Report};
use super::observed::{Observed, action, is_routine, user_kind};
use super::record::Record;
use crate::faults::{Fired, Occasion};

/// A handle to the record and the activity of one cluster.
#[derive(Clone)]
pub struct Recorder {
    activity: Activity,
    record: Arc<Mutex<Record>>,
}

/// The body of `POST /quiet`.
#[derive(Serialize, Deserialize)]
pub(super) struct Wait {
    pub period: Duration,
    pub limit: Duration,
}

impl Recorder {
    pub fn new(activity: Activity) -> Self {
        Self { activity, record: Arc::new(Mutex::new(Record::new(SystemTime::now()))) }
    }

    pub fn report(&self) -> Report {
        self.record().report(SystemTime::now())
    }

    /// Returns the report, and begins a new record.
    pub fn take(&self) -> Report {
        let now = SystemTime::now();
        let mut record = self.record();
        let next = record.next(now);
        std::mem::replace(&mut *record, next).report(now)
    }

    /// Forgets all so far. What exists now counts as part of the cluster.
    pub fn restart(&self) {
        *self.record() = Record::new(SystemTime::now());
    }

    pub fn verbs_of(&self, user: &str) -> BTreeSet<String> {
        self.record().verbs_of(user)
    }

    pub async fn is_quiet(&self, period: Duration, limit: Duration) -> bool {
        self.activity.quiet(period, limit).await.is_ok()
    }

    /// Notes a fault as it fires: with the running request, or by itself if it hits the event of a watch.
    pub fn fault(&self, Fired { at, rule, request }: &Fired) {
        let text = match &rule.duration {
            Some(duration) => format!("{} {duration}", rule.fault.name()),
            None => rule.fault.name().to_owned(),
        };
        if rule.fault.occasion() != Occasion::Event {
            note_fault(text);
            return;
        }
        let (action, faults) = (action(request), vec![text]);
        self.record().add(Observed {
            began: *at,
            kind: user_kind(request),
            entry: Entry { action, outcome: Outcome::Fault, faults, ..Entry::default() },
            needed: Vec::new(),
            lacked: None,
            bound: None,
            is_namespace_terminating: false,
        });
    }

    /// Notes that the controller has just ended, and starts again after `pause`. The caller bounds the number.
    pub fn controller_ended(&self, pause: Duration, exit_code: Option<u8>) {
        self.record().add_downtime(SystemTime::now(), pause, exit_code);
    }

    pub fn routes(&self) -> Router {
        Router::new()
            .route("/report", get(|State(this): State<Self>| async move { Json(this.report()) }))
            .route(
                "/report/take",
                post(|State(this): State<Self>| async move { Json(this.take()) }),
            )
            .route("/quiet", post(quiet))
            .with_state(self.clone())
    }

    fn record(&self) -> MutexGuard<'_, Record> {
        self.record.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

async fn quiet(State(recorder): State<Recorder>, Json(wait): Json<Wait>) -> Result<(), Refusal> {
    recorder.activity.quiet(wait.period, wait.limit).await.map_err(Refusal::timeout)
}

impl Observer for Recorder {
    fn began(&self, request: &Request) -> Option<Guard> {
        // A relayed request lasts as long as the other end likes.
        if is_routine(request) || request.verb == "watch" || request.subresource == "proxy" {
            return None;
        }
        let text = printable(&action(request).to_string());
        let is_read = matches!(request.verb.as_str(), "get" | "list" | "head");
        let work = if is_read { Work::Other(text) } else { Work::Write(text) };
        Some(Box::new(self.activity.begin(work)))
    }

    fn lags(&self, watch: &Request) -> Option<Guard> {
        if is_routine(watch) {
            return None;
        }
        let text = printable(&format!("{}, which lags", action(watch)));
        Some(Box::new(self.activity.begin(Work::Other(text))))
    }

    fn ended(&self, exchange: Exchange) {
        // Objects are compared outside of the lock.
        let observed = Observed::from(exchange);
        self.record().add(observed);
    }
}
