//! The hook through which a test cluster injects faults and observes requests.
//!
//! A server without an [`Interception`] records nothing. With one, each request runs with a record in a
//! task-local, to which the gate and the registry add. Only faults that Kubernetes can show have a form here.

use std::borrow::Cow;
use std::sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, SystemTime};

use async_trait::async_trait;
use bytes::Bytes;
use resources::Status;
use tokio::time::Instant;

use crate::expiry::{Expiries, Reader};
use crate::permission::Decision;
use crate::request::{Attributes, Path};

/// The status of a request whose client left before the answer, as nginx logs it.
pub const CLIENT_LEFT: u16 = 499;

/// The hook; see `ApiServer::intercept`.
#[derive(Clone)]
pub struct Interception {
    pub injector: Arc<dyn Injector>,
    pub observer: Arc<dyn Observer>,
    expiries: Arc<Mutex<Expiries>>,
}

impl Interception {
    pub fn new(injector: Arc<dyn Injector>, observer: Arc<dyn Observer>) -> Self {
        Self { injector, observer, expiries: Arc::default() }
    }

    pub(crate) fn expiries(&self) -> MutexGuard<'_, Expiries> {
        self.expiries.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A value of the observer's, which is dropped at the end of some work.
pub type Guard = Box<dyn Send + Sync>;

/// The receiver of all requests, those of components included. Calls must not block.
pub trait Observer: Send + Sync {
    /// A request is authenticated, and its body is not yet read. The guard lives until [`Observer::ended`] has
    /// returned.
    fn began(&self, request: &Request) -> Option<Guard>;

    /// A watch holds events back. The guard lives until they are sent.
    fn lags(&self, watch: &Request) -> Option<Guard>;

    /// A request has its answer, or has lost its client. A watch or a stream counts as answered once it is open.
    fn ended(&self, exchange: Exchange);
}

/// The source of faults. It is asked only about authorized requests for resources, and never about those of
/// components.
#[async_trait]
pub trait Injector: Send + Sync {
    /// Called before the request's time limit begins, and before its body is read.
    async fn admit(&self, request: &Request);

    /// Called before the request is served.
    async fn before(&self, request: &Request) -> Before;

    /// Called when a write is stored; the answer waits for it. A status replaces the answer.
    async fn stored(&self, request: &Request) -> Option<Status>;

    /// Called before a watch sends a change. `watch` has the namespace and the name of the changed object.
    fn event(&self, watch: &Request) -> BeforeEvent;
}

/// Faults of one request. The default is none.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Before {
    /// The answer, in the place of the work.
    pub refusal: Option<Status>,
    /// Number of the resource's latest changes that a read misses, if it [`Request::may_be_stale`].
    pub behind: usize,
}

/// Faults of one event of a watch. The default is none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BeforeEvent {
    /// The event, and so all later ones, comes at least this long after its change.
    pub lag: Duration,
    /// The watch ends in the place of the event.
    pub end: Option<WatchEnd>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WatchEnd {
    /// The stream closes, and the client resumes.
    Cut,
    /// An error with the code 410. The versions before the event stay too old for this user and resource.
    Expired,
}

/// A request, with the attributes that authorizers see.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Request {
    /// After impersonation; empty if authentication failed.
    pub user: String,
    /// True for a client in this process.
    pub is_component: bool,
    /// True for a member of `system:masters`.
    pub is_administrator: bool,
    pub verb: String,
    /// The path of the URL, without the query.
    pub path: String,
    pub group: String,
    /// The plural; empty for other paths, such as `/version`.
    pub resource: String,
    pub subresource: String,
    pub namespace: String,
    /// For a `create` the name in the body, which authorizers do not see; empty with `generateName`.
    pub name: String,
    /// True for a write that names the resourceVersion that it is based on. False for components.
    pub has_precondition: bool,
    /// True for a list, or a watch with initial events, that accepts any state from a resourceVersion on. False for
    /// components.
    pub may_be_stale: bool,
}

impl Request {
    pub(crate) fn reader(&self) -> Reader {
        Reader {
            user: self.user.clone(),
            group: self.group.clone(),
            resource: self.resource.clone(),
        }
    }
}

/// A change that a request made in the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Write {
    /// Such as `/registry/pods/default/web`.
    pub key: Bytes,
    pub revision: i64,
    /// The stored object, which has no resourceVersion; `None` for a deletion.
    pub value: Option<Bytes>,
    /// The object before the change; `None` for a creation.
    pub previous: Option<Bytes>,
}

/// A right that was asked for beside that of the request itself, such as `create` for a patch that creates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Check {
    pub right: Request,
    /// A refusal need not fail the request: another right may do.
    pub is_allowed: bool,
}

/// A request with its outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Exchange {
    pub request: Request,
    /// Time of arrival, by the real clock.
    pub began: SystemTime,
    pub took: Duration,
    /// The HTTP status, or [`CLIENT_LEFT`].
    pub code: u16,
    /// The message of an error.
    pub message: String,
    /// The reasons in an error's `details.causes`.
    pub causes: Vec<Cow<'static, str>>,
    pub checks: Vec<Check>,
    /// For the write of a binding, the role that it names, if that exists.
    pub bound_role: Option<serde_json::Value>,
    /// True if authorization refused the request.
    pub is_denied: bool,
    /// The texts of [`note_fault`].
    pub faults: Vec<String>,
    /// True for an update, patch or delete that succeeded, was no dry run, and stored nothing.
    pub changed_nothing: bool,
    /// Several for a `deletecollection`. A request whose answer was lost has its writes too.
    pub writes: Vec<Write>,
}

/// The record of a running request. The observer gets it when it is dropped, as a request can be at any await.
struct Recording {
    interception: Interception,
    begun: Instant,
    exchange: Mutex<Exchange>,
    guard: OnceLock<Option<Guard>>,
    /// The revision of a list, or of a watch's initial events, if it is stale.
    stale_revision: OnceLock<i64>,
}

impl Drop for Recording {
    fn drop(&mut self) {
        let exchange = self.exchange.get_mut().unwrap_or_else(PoisonError::into_inner);
        self.interception.observer.ended(Exchange {
            request: std::mem::take(&mut exchange.request),
            writes: std::mem::take(&mut exchange.writes),
            message: std::mem::take(&mut exchange.message),
            causes: std::mem::take(&mut exchange.causes),
            checks: std::mem::take(&mut exchange.checks),
            bound_role: exchange.bound_role.take(),
            faults: std::mem::take(&mut exchange.faults),
            took: self.begun.elapsed(),
            ..*exchange
        });
    }
}

tokio::task_local! {
    static RECORDING: Recording;
}

/// Runs the whole chain for `request`, and tells the observer.
pub(crate) async fn observe<B>(
    interception: Interception,
    request: Request,
    chain: impl Future<Output = http::Response<B>>,
) -> http::Response<B> {
    let exchange = Mutex::new(Exchange {
        request,
        began: SystemTime::now(),
        took: Duration::ZERO,
        code: CLIENT_LEFT,
        message: String::new(),
        causes: Vec::new(),
        checks: Vec::new(),
        bound_role: None,
        is_denied: false,
        faults: Vec::new(),
        changed_nothing: false,
        writes: Vec::new(),
    });
    let answered = async move {
        let response = chain.await;
        note(|exchange| exchange.code = response.status().as_u16());
        response
    };
    let recording = Recording {
        interception,
        begun: Instant::now(),
        exchange,
        guard: OnceLock::new(),
        stale_revision: OnceLock::new(),
    };
    RECORDING.scope(recording, answered).await
}

/// Reads or changes the record of the running request; `None` if there is none.
pub(crate) fn note<T>(change: impl FnOnce(&mut Exchange) -> T) -> Option<T> {
    let locked = |recording: &Recording| {
        change(&mut recording.exchange.lock().unwrap_or_else(PoisonError::into_inner))
    };
    RECORDING.try_with(locked).ok()
}

/// Adds the description of a fault to the record of the running request.
pub fn note_fault(description: String) {
    note(|exchange| exchange.faults.push(description));
}

/// Adds a [`Check`] to the record of the running request.
pub(crate) fn note_check(attributes: &Attributes<'_>, decision: &Decision) {
    let Path::Resource(path) = attributes.path else { return };
    note(|exchange| {
        let right = Request {
            user: attributes.identity.user.clone(),
            verb: attributes.verb.to_owned(),
            group: path.group.clone(),
            resource: path.plural.clone(),
            subresource: path.subresource.clone(),
            namespace: path.namespace.clone(),
            name: path.name.clone(),
            ..Request::default()
        };
        let check = Check { right, is_allowed: decision.is_allowed() };
        if !exchange.checks.contains(&check) {
            exchange.checks.push(check);
        }
    });
}

/// Names the client of the running request, and tells the observer that it has begun.
pub(crate) fn identify(name_client: impl FnOnce(&mut Request)) {
    let identified = |recording: &Recording| {
        let mut exchange = recording.exchange.lock().unwrap_or_else(PoisonError::into_inner);
        name_client(&mut exchange.request);
        recording.guard.get_or_init(|| recording.interception.observer.began(&exchange.request));
    };
    RECORDING.try_with(identified).unwrap_or_default();
}

pub(crate) fn set_stale_revision(revision: i64) {
    RECORDING.try_with(|recording| _ = recording.stale_revision.set(revision)).unwrap_or_default();
}

pub(crate) fn stale_revision() -> Option<i64> {
    RECORDING.try_with(|recording| recording.stale_revision.get().copied()).ok()?
}

/// Returns the oldest revision that the running request may read, if a fault has made `revision` too old for it.
pub(crate) fn oldest_if_expired(revision: i64) -> Option<i64> {
    // The server has chosen the revision of a stale read.
    let (interception, request) = target().filter(|_| stale_revision().is_none())?;
    interception.expiries().oldest_if_expired(&request.reader(), revision)
}

/// The running request with its hook; `None` if it can have no faults.
pub(crate) fn target() -> Option<(Interception, Request)> {
    let request =
        note(|exchange| (!exchange.request.is_component).then(|| exchange.request.clone()))??;
    Some((RECORDING.try_with(|recording| recording.interception.clone()).ok()?, request))
}
