//! Task that feeds a cache: list, watch from there, resume, and list again after a 410.
//!
//! The task is compiled once. Only parsing and storing, behind [`Sink`], are compiled for each kind.

use std::any::Any;
use std::sync::Arc;
use std::time::Duration;

use base::task::{Panic, catch_panic};
use futures::{AsyncBufReadExt, StreamExt};
use http::header::{ACCEPT_ENCODING, HeaderValue};
use kube::api::{ListParams, ObjectList, WatchEvent, WatchParams};
use kube::core::{ListMeta, Request, Status};
use kube::{Client, Resource};
use serde::de::DeserializeOwned;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::handle::Cache;
use crate::backoff::{Backoff, Bounds};

/// Objects per LIST request: bounds the memory of a list as client-go's pager does.
const PAGE: u32 = 500;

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
            error => Self::Request(error),
        }
    }
}

type Listed = Vec<Arc<dyn Any + Send + Sync>>;

/// A cache of any kind.
trait Sink: Send + Sync {
    /// Adds the objects of one page of a list to `listed`.
    fn read_page(&self, json: &str, listed: &mut Listed) -> Result<ListMeta, FeedError>;
    fn replace(&self, listed: Listed, version: &str);
    /// Applies one line of a watch, and returns the resourceVersion that the cache then has.
    fn apply(&self, line: &str) -> Result<String, FeedError>;
}

struct Pruning<K>(Cache<K>, fn(&mut K));

impl<K: Resource + Clone + DeserializeOwned + Send + Sync + 'static> Sink for Pruning<K> {
    fn read_page(&self, json: &str, listed: &mut Listed) -> Result<ListMeta, FeedError> {
        let page: ObjectList<K> = serde_json::from_str(json)?;
        for mut object in page.items {
            self.1(&mut object);
            listed.push(Arc::new(object));
        }
        Ok(page.metadata)
    }

    fn replace(&self, listed: Listed, version: &str) {
        let objects = listed.into_iter().map(|one| one.downcast().expect("this sink has read it"));
        self.0.replace(objects.collect());
        self.0.advance(version);
    }

    fn apply(&self, line: &str) -> Result<String, FeedError> {
        let Self(cache, prune) = self;
        let store = |mut object: K, change: fn(&Cache<K>, K)| {
            let version =
                object.meta().resource_version.clone().ok_or(FeedError::NoResourceVersion)?;
            prune(&mut object);
            change(cache, object);
            Ok::<_, FeedError>(version)
        };
        let version = match serde_json::from_str(line)? {
            WatchEvent::Added(object) | WatchEvent::Modified(object) => {
                store(object, Cache::upsert)?
            }
            WatchEvent::Deleted(object) => store(object, Cache::remove)?,
            WatchEvent::Bookmark(bookmark) => bookmark.metadata.resource_version,
            WatchEvent::Error(status) => return Err(FeedError::Status(status)),
        };
        cache.advance(&version);
        Ok(version)
    }
}

pub(super) struct Feed {
    client: Client,
    requests: Request,
    is_metadata_only: bool,
    config: Config,
    sink: Box<dyn Sink>,
}

impl Feed {
    pub fn new<K>(api: kube::Api<K>, config: Config, prune: fn(&mut K), cache: Cache<K>) -> Self
    where
        K: Resource + Clone + DeserializeOwned + Send + Sync + 'static,
    {
        let (requests, sink) = (Request::new(api.resource_url()), Box::new(Pruning(cache, prune)));
        Self {
            client: api.into_client(),
            requests,
            is_metadata_only: K::metadata_api(),
            config,
            sink,
        }
    }

    /// Starts the task. Only `cancel` ends it: after a panic it lists again.
    pub fn spawn(self, cancel: CancellationToken) {
        tokio::spawn(cancel.run_until_cancelled_owned(self.run()));
    }

    async fn run(self) {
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
    async fn step(&self, position: &mut Option<String>) -> Result<(), FeedError> {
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
        }
        Ok(())
    }

    /// Fills the cache, and returns the list's resourceVersion.
    async fn list(&self) -> Result<String, FeedError> {
        let Config { label_selector, field_selector } = self.config.clone();
        let mut params = ListParams {
            label_selector,
            field_selector,
            limit: Some(PAGE),
            ..ListParams::default()
        };
        let list = if self.is_metadata_only { Request::list_metadata } else { Request::list };
        let mut listed = Listed::new();
        loop {
            let json = self.client.request_text(list(&self.requests, &params)?).await?;
            let page = self.sink.read_page(&json, &mut listed)?;
            params.continue_token = page.continue_.filter(|token| !token.is_empty());
            if params.continue_token.is_none() {
                drop(json);
                let version = page.resource_version.filter(|version| !version.is_empty());
                let version = version.ok_or(FeedError::NoResourceVersion)?;
                self.sink.replace(listed, &version);
                return Ok(version);
            }
        }
    }
}
