//! The feed of a kind's objects: list, watch from there, resume, and list again after a 410.
//!
//! The loop is compiled once. Only parsing, behind [`Sink`], is compiled for each kind.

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
use crate::{Decode, list};

/// Longest silence of a watch. The server ends one after 290 s (kube's default), so a watch that is
/// silent for longer is dead.
const IDLE_TIMEOUT: Duration = Duration::from_secs(300);

/// A list and watch that lasted this long resets the back-off. A shorter one is backed off from,
/// error or not: otherwise a server that ends every watch would be hammered.
const MIN_STABLE_STEP: Duration = Duration::from_secs(1);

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
    /// Objects that this list did not have are gone.
    ListEnded,
    Changed(K),
    Deleted(K),
    /// All changes up to this resourceVersion have been told.
    Reached(u64),
}

/// Tells `handle` of all objects and their changes, and keeps none. Never ends: after a panic of
/// `handle` it lists again.
pub fn follow<K: Resource + Decode + 'static>(
    api: Api<K>,
    config: Config,
    mut handle: impl FnMut(Event<K>) + Send + 'static,
) -> BoxFuture<'static, ()> {
    // A kind that the emulated version lacks has no objects.
    if !base::version::Minor::current()
        .serves(api.resource_url().rsplit('/').next().unwrap_or_default())
    {
        [Event::ListStarted, Event::ListEnded].into_iter().for_each(&mut handle);
        return Box::pin(std::future::pending());
    }
    let (requests, sink) = (Request::new(api.resource_url()), Parser::<K>(Box::new(handle)));
    let (client, is_metadata_only) = (api.into_client(), K::metadata_api());
    Box::pin(Feed { client, requests, is_metadata_only, config, sink: Box::new(sink) }.run())
}

/// The receiver of a feed of any kind.
trait Sink: Send {
    fn start_list(&mut self);
    fn add_listed(&mut self, json: &str) -> serde_json::Result<()>;
    fn end_list(&mut self, version: &str);
    /// Applies one line of a watch, and returns its resourceVersion.
    fn apply(&mut self, line: &str) -> Result<String, FeedError>;
}

struct Parser<K>(Box<dyn FnMut(Event<K>) + Send>);

impl<K> Parser<K> {
    fn reach(&mut self, version: &str) {
        self.0(Event::Reached(version.parse().unwrap_or(0)));
    }
}

impl<K: Resource + Decode> Sink for Parser<K> {
    fn start_list(&mut self) {
        self.0(Event::ListStarted);
    }

    fn add_listed(&mut self, json: &str) -> serde_json::Result<()> {
        self.0(Event::Listed(K::decode(json)?));
        Ok(())
    }

    fn end_list(&mut self, version: &str) {
        self.0(Event::ListEnded);
        self.reach(version);
    }

    fn apply(&mut self, line: &str) -> Result<String, FeedError> {
        let mut tell = |json: &RawValue, event: fn(K) -> Event<K>| {
            let object = K::decode(json.get())?;
            let version =
                object.meta().resource_version.clone().ok_or(FeedError::NoResourceVersion)?;
            self.0(event(object));
            Ok::<_, FeedError>(version)
        };
        let version = match read_event(line)? {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                tell(object, Event::Changed)?
            }
            WatchEvent::Deleted(object) => tell(object, Event::Deleted)?,
            WatchEvent::Bookmark(bookmark) => bookmark.metadata.resource_version,
            WatchEvent::Error(status) => return Err(FeedError::Status(status)),
        };
        self.reach(&version);
        Ok(version)
    }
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
    sink: Box<dyn Sink>,
}

impl Feed {
    async fn run(mut self) {
        let (mut backoff, mut position) = (Backoff::new(BACKOFF), None);
        loop {
            let started = Instant::now();
            let ended = catch_panic(self.step(&mut position)).await;
            if let Err(error) = ended.unwrap_or_else(|panic| Err(panic.into())) {
                let resource = &self.requests.url_path;
                let is_fault = match &error {
                    FeedError::Parse(error) => !error.is_eof(),
                    error => matches!(error, FeedError::Panic(_)),
                };
                match is_fault {
                    true => tracing::warn!(resource, %error, "cache feed interrupted"),
                    false => tracing::debug!(resource, %error, "cache feed interrupted"),
                }
                // After a 410 the server no longer has the history to go on from there.
                if is_fault || matches!(&error, FeedError::Status(status) if status.code == 410) {
                    position = None;
                }
            }
            if started.elapsed() >= MIN_STABLE_STEP {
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
        let params = WatchParams {
            label_selector,
            field_selector,
            bookmarks: true,
            ..WatchParams::default()
        };
        let watch = if self.is_metadata_only { Request::watch_metadata } else { Request::watch };
        let mut request = watch(&self.requests, &params, version)?;
        request.headers_mut().insert(ACCEPT_ENCODING, HeaderValue::from_static("identity"));
        let mut lines = self.client.request_stream(request).await?.lines().boxed();
        while let Ok(Some(line)) = tokio::time::timeout(IDLE_TIMEOUT, lines.next()).await {
            match line?.as_str() {
                "" => {}
                line => *version = self.sink.apply(line)?,
            }
            // In process a backlog is always ready, and the store's tasks share the threads.
            tokio::task::coop::consume_budget().await;
        }
        Ok(())
    }

    /// Returns the list's resourceVersion.
    async fn list(&mut self) -> Result<String, FeedError> {
        let Self { client, requests, is_metadata_only, config, sink } = self;
        let Config { label_selector, field_selector } = config.clone();
        let params = ListParams { label_selector, field_selector, ..ListParams::default() };
        let form: list::Form =
            if *is_metadata_only { Request::list_metadata } else { Request::list };
        sink.start_list();
        let mut visit = |json: &str| sink.add_listed(json);
        let version = list::for_each(client, requests, form, params, &mut visit).await?;
        let version = version.ok_or(FeedError::NoResourceVersion)?;
        sink.end_list(&version);
        Ok(version)
    }
}
