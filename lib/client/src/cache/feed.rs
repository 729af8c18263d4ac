//! The feed of a kind's objects: list, watch from there, resume, and list again after a 410.
//!
//! The loop is compiled once. All caches share one type of [`Sink`], and differ only in its decoder.
//!
//! An object that does not decode is logged and skipped, since another list would only meet it again. It still exists,
//! so receivers keep its last state until it decodes again or is deleted.

use std::time::Duration;

use base::task::{Panic, catch_panic};
use futures::future::BoxFuture;
use futures::{AsyncBufReadExt, StreamExt};
use http::header::{ACCEPT_ENCODING, HeaderValue};
use kube::api::{ListParams, WatchEvent, WatchParams};
use kube::core::{Request, Status};
use kube::{Api, Client, Resource};
use serde::{Deserialize, de};
use serde_json::value::RawValue;
use tokio::time::Instant;

use crate::backoff::{Backoff, Bounds};
use crate::{Decode, ObjectKey, ResourceType, list};

/// Time after which the server ends a watch, unless the options name another. It is kube's default.
const WATCH_SECONDS: u32 = 290;

/// A watch that is silent for this much longer than the server lets it last is dead.
const IDLE_MARGIN: Duration = Duration::from_secs(10);

/// A list and watch that lasted this long resets the back-off. A shorter one is backed off from,
/// error or not: otherwise a server that ends every watch would be hammered.
const MIN_STABLE_STEP: Duration = Duration::from_secs(1);
/// The first refusals are normal, since an authorizer may learn of a role or a pod after the client.
const REFUSALS_UNTIL_WARNING: u64 = 8;

/// From imperceptible at start-up to the maximum of client-go's reflector.
const BACKOFF: Bounds = Bounds { base: Duration::from_millis(50), max: Duration::from_secs(30) };

/// Selectors of the objects that a cache holds. The default is all objects of the kind.
#[derive(Clone, Debug, Default)]
pub struct Config {
    pub label_selector: Option<String>,
    pub field_selector: Option<String>,
}

impl Config {
    pub fn fields(selector: &str) -> Self {
        Self { field_selector: Some(selector.to_owned()), ..Self::default() }
    }
}

type ErrorHandler = Box<dyn FnMut(&(dyn std::error::Error + 'static)) -> Option<Duration> + Send>;

/// The duration of a feed's watches, and its error handler.
pub struct Options {
    /// Time after which the server is to end each watch. kube refuses 295 and more.
    pub watch_seconds: Option<u32>,
    /// Called with each failure of a list or a watch. A pause that it returns replaces the feed's own back-off.
    pub on_error: ErrorHandler,
}

impl Default for Options {
    fn default() -> Self {
        Self { watch_seconds: None, on_error: Box::new(|_| None) }
    }
}

/// The objects that a feed lists and watches.
pub struct Source {
    client: Client,
    path: String,
    is_metadata_only: bool,
    config: Config,
}

impl Source {
    /// The selected objects of a namespace, or of the cluster if `namespace` is empty.
    pub fn new(client: &Client, resource: ResourceType, namespace: &str, config: Config) -> Self {
        Self {
            client: client.clone(),
            path: resource.path(namespace),
            is_metadata_only: false,
            config,
        }
    }

    pub(super) fn from_api<K: Resource>(api: Api<K>, config: Config) -> Self {
        let path = api.resource_url().to_owned();
        Self { client: api.into_client(), path, is_metadata_only: K::metadata_api(), config }
    }
}

#[derive(Debug, thiserror::Error)]
enum FeedError {
    #[error("the server gave an object without a resourceVersion")]
    NoResourceVersion,
    #[error("the server refused or ended the request: {0}")]
    Status(Box<Status>),
    #[error("the server gave an object that does not parse: {0}")]
    Parse(#[from] serde_json::Error),
    #[error("the watch broke off: {0}")]
    Read(#[from] std::io::Error),
    #[error(transparent)]
    Build(#[from] kube::core::request::Error),
    #[error(transparent)]
    Request(kube::Error),
    #[error(transparent)]
    Panic(#[from] Panic),
}

impl From<kube::Error> for FeedError {
    fn from(error: kube::Error) -> Self {
        match error {
            kube::Error::Api(status) => Self::Status(status),
            kube::Error::SerdeError(error) => Self::Parse(error),
            error => Self::Request(error),
        }
    }
}

/// A step of a feed. A list that fails starts again without having ended.
pub enum Event<K> {
    ListStarted,
    Listed(K),
    /// The list has this object, so the receiver must not take it for deleted.
    ListedUndecodable(Undecodable),
    /// Objects that this list did not have are gone.
    ListEnded,
    Changed(K),
    ChangedUndecodable(Undecodable),
    Deleted(K),
    DeletedUndecodable(Undecodable),
    /// All changes up to this resourceVersion have been told.
    Reached(u64),
}

/// The identity of an object that does not decode.
pub struct Undecodable {
    pub key: ObjectKey,
    pub uid: String,
}

/// Logs and identifies an object whose decoder gave `error`. Returns that error if the JSON names no object.
fn identify(
    resource: &str,
    json: &str,
    error: serde_json::Error,
) -> serde_json::Result<Decoded<Undecodable>> {
    #[derive(Deserialize)]
    struct Named {
        metadata: Metadata,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Metadata {
        namespace: Option<String>,
        name: String,
        uid: Option<String>,
        resource_version: Option<String>,
    }
    let Ok(Named { metadata }) = serde_json::from_str::<Named>(json) else { return Err(error) };
    let key = ObjectKey::new(&metadata.namespace.unwrap_or_default(), &metadata.name);
    tracing::warn!(resource, %key, %error, "object does not parse: its changes are ignored until it is corrected or deleted");
    let object = Undecodable { key, uid: metadata.uid.unwrap_or_default() };
    Ok(Decoded { object, version: metadata.resource_version })
}

/// Tells `handle` of all objects and their changes, and keeps none. Never ends: after a panic of
/// `handle` it lists again.
pub fn follow<K: Resource + Decode + 'static>(
    api: Api<K>,
    config: Config,
    handle: impl FnMut(Event<K>) + Send + 'static,
) -> BoxFuture<'static, ()> {
    follow_with(api, config, Options::default(), handle)
}

/// As [`follow`], with other options than those of a cache.
pub fn follow_with<K: Resource + Decode + 'static>(
    api: Api<K>,
    config: Config,
    options: Options,
    handle: impl FnMut(Event<K>) + Send + 'static,
) -> BoxFuture<'static, ()> {
    let decode = |json: &str| {
        let object = K::decode(json)?;
        Ok(Decoded { version: object.meta().resource_version.clone(), object })
    };
    follow_decoded(Source::from_api(api, config), options, Box::new(decode), Box::new(handle))
}

/// An object, with the resourceVersion that the server gave it.
pub(super) struct Decoded<T> {
    pub object: T,
    pub version: Option<String>,
}

pub(super) type Decoder<T> = Box<dyn Fn(&str) -> serde_json::Result<Decoded<T>> + Send>;

type Handler<T> = Box<dyn FnMut(Event<T>) + Send>;

/// As [`follow`], with the objects in the form that `decode` gives them.
pub(super) fn follow_decoded<T: 'static>(
    source: Source,
    options: Options,
    decode: Decoder<T>,
    handle: Handler<T>,
) -> BoxFuture<'static, ()> {
    let parser = Parser { resource: source.path.clone(), decode, handle };
    feed(source, options, Box::new(parser))
}

fn feed(source: Source, options: Options, mut sink: Box<dyn Sink>) -> BoxFuture<'static, ()> {
    let Source { client, path, is_metadata_only, config } = source;
    // A kind that the emulated version lacks has no objects.
    if !base::version::Minor::current().serves(path.rsplit('/').next().unwrap_or_default()) {
        sink.start_list();
        sink.end_list();
        return Box::pin(std::future::pending());
    }
    let requests = Request::new(path);
    Box::pin(Feed { client, requests, is_metadata_only, config, options, sink }.run())
}

/// The receiver of a feed of any kind.
trait Sink: Send {
    fn start_list(&mut self);
    fn add_listed(&mut self, json: &str) -> serde_json::Result<()>;
    fn end_list(&mut self);
    /// Returns the object's resourceVersion, as `delete` does.
    fn change(&mut self, json: &str) -> Result<String, FeedError>;
    fn delete(&mut self, json: &str) -> Result<String, FeedError>;
    fn reach(&mut self, version: &str);
}

struct Parser<T> {
    /// Path of the collection, for the log.
    resource: String,
    decode: Decoder<T>,
    handle: Handler<T>,
}

impl<T> Parser<T> {
    /// Passes an object on as `event`, or as `fallback` if it does not decode. Returns its resourceVersion.
    fn report(
        &mut self,
        json: &str,
        event: fn(T) -> Event<T>,
        fallback: fn(Undecodable) -> Event<T>,
    ) -> serde_json::Result<Option<String>> {
        match (self.decode)(json) {
            Ok(Decoded { object, version }) => {
                (self.handle)(event(object));
                Ok(version)
            }
            Err(error) => {
                let Decoded { object, version } = identify(&self.resource, json, error)?;
                (self.handle)(fallback(object));
                Ok(version)
            }
        }
    }
}

impl<T> Sink for Parser<T> {
    fn start_list(&mut self) {
        (self.handle)(Event::ListStarted);
    }

    fn add_listed(&mut self, json: &str) -> serde_json::Result<()> {
        self.report(json, Event::Listed, Event::ListedUndecodable)?;
        Ok(())
    }

    fn end_list(&mut self) {
        (self.handle)(Event::ListEnded);
    }

    fn change(&mut self, json: &str) -> Result<String, FeedError> {
        self.report(json, Event::Changed, Event::ChangedUndecodable)?
            .ok_or(FeedError::NoResourceVersion)
    }

    fn delete(&mut self, json: &str) -> Result<String, FeedError> {
        self.report(json, Event::Deleted, Event::DeletedUndecodable)?
            .ok_or(FeedError::NoResourceVersion)
    }

    fn reach(&mut self, version: &str) {
        (self.handle)(Event::Reached(version.parse().unwrap_or(0)));
    }
}

/// Applies one line of a watch, and returns its resourceVersion.
fn apply(sink: &mut dyn Sink, line: &str) -> Result<String, FeedError> {
    let version = match read_event(line)? {
        WatchEvent::Added(object) | WatchEvent::Modified(object) => sink.change(object.get())?,
        WatchEvent::Deleted(object) => sink.delete(object.get())?,
        WatchEvent::Bookmark(bookmark) => bookmark.metadata.resource_version,
        WatchEvent::Error(status) => return Err(FeedError::Status(status)),
    };
    sink.reach(&version);
    Ok(version)
}

/// serde's own reading of the enum cannot borrow an object that comes before its type.
fn read_event(line: &str) -> serde_json::Result<WatchEvent<&RawValue>> {
    #[derive(Deserialize)]
    struct Line<'a> {
        r#type: &'a str,
        #[serde(borrow)]
        object: &'a RawValue,
    }
    let Line { r#type, object } = serde_json::from_str(line)?;
    Ok(match r#type {
        "ADDED" => WatchEvent::Added(object),
        "MODIFIED" => WatchEvent::Modified(object),
        "DELETED" => WatchEvent::Deleted(object),
        "BOOKMARK" => WatchEvent::Bookmark(serde_json::from_str(object.get())?),
        "ERROR" => WatchEvent::Error(serde_json::from_str(object.get())?),
        other => return Err(de::Error::custom(format!("unknown type of event {other:?}"))),
    })
}

struct Feed {
    client: Client,
    requests: Request,
    is_metadata_only: bool,
    config: Config,
    options: Options,
    sink: Box<dyn Sink>,
}

impl Feed {
    async fn run(mut self) {
        let (mut backoff, mut position) = (Backoff::new(BACKOFF), None);
        let mut refusals: u64 = 0;
        loop {
            let started = Instant::now();
            let ended = catch_panic(self.step(&mut position)).await;
            let is_refused =
                matches!(&ended, Ok(Err(FeedError::Status(status))) if status.code == 403);
            refusals = if is_refused { refusals + 1 } else { 0 };
            let mut pause = None;
            if let Err(error) = ended.unwrap_or_else(|panic| Err(panic.into())) {
                let resource = &self.requests.url_path;
                let is_fault = match &error {
                    FeedError::Parse(error) => !error.is_eof(),
                    error => matches!(error, FeedError::Panic(_)),
                };
                if is_fault || refusals == REFUSALS_UNTIL_WARNING {
                    tracing::warn!(resource, %error, "cache feed interrupted");
                } else {
                    tracing::debug!(resource, %error, "cache feed interrupted");
                }
                pause = (self.options.on_error)(&error);
                // After a 410 the server no longer has the history to go on from there.
                if is_fault || matches!(&error, FeedError::Status(status) if status.code == 410) {
                    position = None;
                }
            }
            if let Some(pause) = pause {
                tokio::time::sleep(pause).await;
            } else if started.elapsed() >= MIN_STABLE_STEP {
                backoff.reset();
            } else {
                tokio::time::sleep(backoff.next(rand::random())).await;
            }
        }
    }

    /// Lists if there is no position to watch from, then watches until the watch ends. `position` is
    /// the resourceVersion up to which the cache is complete.
    async fn step(&mut self, position: &mut Option<String>) -> Result<(), FeedError> {
        let version = match position {
            Some(version) => version,
            None => position.insert(self.list().await?),
        };
        let Config { label_selector, field_selector } = self.config.clone();
        let seconds = self.options.watch_seconds.unwrap_or(WATCH_SECONDS);
        let idle_timeout = Duration::from_secs(seconds.into()) + IDLE_MARGIN;
        let params = WatchParams {
            label_selector,
            field_selector,
            bookmarks: true,
            timeout: Some(seconds),
            ..WatchParams::default()
        };
        let watch = if self.is_metadata_only { Request::watch_metadata } else { Request::watch };
        let mut request = watch(&self.requests, &params, version)?;
        request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        let mut lines = self.client.request_stream(request).await?.lines().boxed();
        while let Ok(Some(line)) = tokio::time::timeout(idle_timeout, lines.next()).await {
            match line?.as_str() {
                "" => {}
                line => *version = apply(&mut *self.sink, line)?,
            }
            // In process a backlog is always ready, and the store's tasks share the threads.
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    /// Returns the list's resourceVersion.
    async fn list(&mut self) -> Result<String, FeedError> {
        let Self { client, requests, is_metadata_only, config, sink, .. } = self;
        let Config { label_selector, field_selector } = config.clone();
        let params = ListParams { label_selector, field_selector, ..ListParams::default() };
        let form: list::Form =
            if *is_metadata_only { Request::list_metadata } else { Request::list };
        sink.start_list();
        let mut visit = |json: &str| sink.add_listed(json);
        let version = list::for_each(client, requests, form, params, &mut visit).await?;
        let version = version.ok_or(FeedError::NoResourceVersion)?;
        sink.end_list();
        sink.reach(&version);
        Ok(version)
    }
}
