//! Handler of WATCH.

use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use futures::StreamExt;
use http::HeaderValue;
use http::header::CONTENT_TYPE;
use resources::Status;
use tokio::time::Instant;

use super::list::table_options;
use super::list_options::{ListOptions, ReadAt, WatchStart};
use super::read::{page, wait_for_latest};
use crate::call::Call;
use crate::filter::Filter;
use crate::negotiation::{BeginsWithList, Form, MediaType};
use crate::registry::Kind;
use crate::response::{Reply, json_response};
use crate::watch::{Beginning, Projection, Renderer, Tap, WatchStream, batches, events};
use crate::websocket;

/// Maximum duration of a watch: a `timeoutSeconds` beyond it would overflow the clock.
const MAX_DURATION: Duration = Duration::from_secs(365 * 24 * 3600);

/// A watch waits for a version that is at most this far ahead of the store. A restore raises the revision by twice as
/// much or more, and its undo takes that back: a watcher from the time between would wait for good. It gets 410
/// instead, and lists again.
const MAX_REVISIONS_AHEAD: i64 = 500_000_000;

const PROTOBUF_STREAM: HeaderValue =
    HeaderValue::from_static("application/vnd.kubernetes.protobuf;stream=watch");

/// Answers with a stream of events. As upstream, what fails after the options were read is an event
/// of type ERROR, not a refusal. A `projection` is sent in JSON, whatever the client accepts.
pub async fn watch(call: &Call, kind: &Arc<Kind>, projection: Option<Projection>) -> Reply {
    let output = match projection {
        Some(_) => (Form::Objects, MediaType::Json),
        None => call.accept().watch_output()?,
    };
    let filter = Filter::parse(kind, &call.path.namespace, &call.query)?;
    let filter = filter.narrowed(&call.path.name)?;
    let start = WatchStart::parse(&call.query)?;
    let duration = duration(call)?;
    let renderer = Renderer::new(kind.clone(), output, table_options(call)?).showing(projection);
    // Selectors are about the converted objects.
    let cached = if kind.converter.is_some() { &filter.by_key() } else { &filter };
    // Before the beginning is read, so that no change after it is missed.
    let subscription = kind.cache.subscribe(cached.interest());
    let candidates =
        if kind.converter.is_some() { &filter.before_conversion(kind) } else { &filter };
    let mut beginning = begin(call, kind, candidates, &start).await;
    // A later retirement reaches the subscription.
    kind.cache.check_not_retired()?;
    if let (Some(converter), Ok(Beginning { initial, .. })) = (&kind.converter, &mut beginning) {
        match converter.entries(&call.state.registry, initial.iter_mut().collect()).await {
            Ok(()) => initial.retain(|entry| filter.matches(entry)),
            Err(status) => beginning = Err(status),
        }
    }
    let is_websocket = websocket::is_asked(&call.headers);
    let watch = WatchStream {
        cache: kind.cache.clone(),
        subscription,
        reflector: call.state.registry.reflector.clone(),
        conversion: kind.converter.clone().map(|by| (by, call.state.registry.clone())),
        renderer,
        filter,
        marks_end: start.marks_end,
        // There each event is a message.
        joins_initial: !is_websocket,
        bookmarks: call.query.flag("allowWatchBookmarks"),
        deadline: base::time::deadline(Instant::now(), duration),
        stopping: call.state.stopping.clone(),
        tap: Tap::of_request(),
    };
    let events = events(watch, beginning);
    let is_protobuf = output.1 == MediaType::Protobuf;
    if is_websocket {
        return websocket::answer_events(call, is_protobuf, events);
    }
    let body = Body::from_stream(batches(events).map(Ok::<_, Infallible>));
    let mut response = json_response(200, body);
    if start.marks_end {
        response.extensions_mut().insert(BeginsWithList);
    }
    if is_protobuf {
        response.headers_mut().insert(CONTENT_TYPE, PROTOBUF_STREAM);
    }
    Ok(response)
}

async fn begin(
    call: &Call,
    kind: &Kind,
    filter: &Filter,
    start: &WatchStart,
) -> Result<Beginning, Status> {
    let registry = &call.state.registry;
    match start.at {
        ReadAt::Latest => wait_for_latest(registry).await?,
        ReadAt::NotOlderThan(revision) if start.initial_events => {
            registry.wait_for(revision).await?;
        }
        ReadAt::NotOlderThan(revision) => {
            let current = registry.reflector.revision();
            if revision.saturating_sub(current) > MAX_REVISIONS_AHEAD {
                return Err(Status::expired(format!(
                    "resource version {revision} is from a store that was replaced ({current})"
                )));
            }
            if let Some(oldest) = crate::intercept::oldest_if_expired(revision) {
                return Err(Status::too_old_resource_version(revision, oldest));
            }
            let found = kind.cache.cursor_after(revision);
            let (cursor, has_unread) = found
                .map_err(|lagged| Status::too_old_resource_version(revision, lagged.oldest))?;
            return Ok(Beginning { initial: Vec::new(), cursor, has_unread, after: revision });
        }
        ReadAt::Any | ReadAt::Exact(_) | ReadAt::Continue(_) => {}
    }
    let stale = crate::intercept::stale_revision().and_then(|revision| {
        Some((
            kind.cache.snapshot_at(revision, &filter.interest())?,
            kind.cache.cursor_after(revision).ok()?,
        ))
    });
    let (snapshot, (cursor, has_unread)) = stale.unwrap_or_else(|| {
        let (snapshot, cursor) =
            kind.cache.snapshot_and_cursor(registry.reflector.revision(), &filter.interest());
        (snapshot, (cursor, false))
    });
    let initial = if start.initial_events {
        page(&kind.cache, &snapshot, filter, &ListOptions { at: ReadAt::Any, limit: 0 }).entries
    } else {
        Vec::new()
    };
    Ok(Beginning { initial, cursor, has_unread, after: snapshot.revision })
}

/// As upstream, a watch without `timeoutSeconds` lasts between the configured minimum and twice that,
/// which spreads reconnections.
fn duration(call: &Call) -> Result<Duration, Status> {
    match call.query.integer("timeoutSeconds")?.unwrap_or(0) {
        0 => {
            let least = call.state.min_request_timeout;
            let extra = call.state.registry.sources.below(least.as_secs());
            Ok(least.saturating_add(Duration::from_secs(extra)))
        }
        // A negative one has passed.
        seconds => Ok(base::time::seconds(seconds).min(MAX_DURATION)),
    }
}
