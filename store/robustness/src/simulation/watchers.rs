//! Simulated watchers: each watches at one member, and resumes at another.

use std::time::Duration;

use futures::future::BoxFuture;
use store::{KeyRange, Progress, Store, WatchItem, WatchRequest};
use tokio::sync::mpsc;

use super::clients::ClientContext;
use super::network::{Arrival, Executor, Job, StreamOrder};
use super::random::Random;
use crate::history::{WatchAnswer, WatchStart};
use crate::traffic::{end_of, event};

/// Range of the time without answers after which a watcher switches members.
const SHORTEST_SILENCE_MS: u64 = 400;
const LONGEST_SILENCE_MS: u64 = 4000;
/// Probability per answer that a watcher switches without a reason.
const SWITCH_PROBABILITY: f64 = 0.02;
/// Pause before the next watch.
const PAUSE: Duration = Duration::from_millis(30);

/// Interval of progress requests on an idle watch.
const PROGRESS_PAUSE: Duration = Duration::from_millis(200);

/// A message from a member to a watcher.
enum Message {
    Answer(WatchAnswer),
    Refused,
}

/// Position of a watcher in the history.
struct Position {
    /// The next expected revision, 0 before the first watch.
    next: i64,
    continues: Option<u64>,
}

/// Watches `range` until clients must finish.
pub async fn watch_on(
    clients: ClientContext,
    client: u64,
    range: KeyRange,
    prev_kv: bool,
    mut random: Random,
) {
    // Half of them watch from the first revision.
    let next = if random.happens(0.5) { 1 } else { 0 };
    let mut position = Position { next, continues: None };
    while !clients.is_finishing() {
        let (name, url) = clients.some_member(&mut random);
        let start = WatchStart {
            key: String::from_utf8_lossy(&range.key).into_owned(),
            end: end_of(&range),
            start_revision: position.next,
            prev_kv,
            continues: position.continues,
        };
        let watch = clients.recorder.watch_opened(client, name, start);
        let request = WatchRequest { range: range.clone(), start_revision: position.next };
        let mut news = open(&clients, client, &url, request, prev_kv);
        let mut heard = false;
        let reason = loop {
            let timeout = random.within(SHORTEST_SILENCE_MS..LONGEST_SILENCE_MS);
            let next = tokio::time::timeout(Duration::from_millis(timeout), news.recv()).await;
            let answer = match next {
                Err(_) => break "no response",
                Ok(None) => break "broken",
                Ok(Some(Message::Refused)) => break "refused",
                Ok(Some(Message::Answer(answer))) => answer,
            };
            clients.recorder.watch_answered(watch, answer.clone());
            heard = true;
            match answer {
                WatchAnswer::Created { revision } => {
                    if position.next == 0 {
                        position.next = revision + 1;
                    }
                }
                WatchAnswer::Events { revision, .. } | WatchAnswer::Progress { revision } => {
                    position.next = position.next.max(revision + 1);
                }
                WatchAnswer::Compacted { compact_revision } => {
                    // Compacted events are lost: this starts a new watch instead of resuming.
                    position = Position { next: compact_revision, continues: None };
                    break "compacted";
                }
                WatchAnswer::Canceled { .. } => break "canceled",
            }
            if random.happens(SWITCH_PROBABILITY) {
                break "restless";
            }
        };
        clients.recorder.watch_closed(watch, reason);
        if heard && reason != "compacted" {
            position.continues = Some(watch);
        }
        tokio::time::sleep(PAUSE).await;
    }
}

/// Watches all events of `range` at one member, from the oldest available one to revision `last`.
pub async fn follow_to(
    clients: &ClientContext,
    client: u64,
    (name, url): (&str, &str),
    range: &KeyRange,
    last: i64,
) {
    let mut start_revision = 1;
    while clients.has(name) {
        let start = WatchStart {
            key: String::from_utf8_lossy(&range.key).into_owned(),
            end: end_of(range),
            start_revision,
            prev_kv: true,
            continues: None,
        };
        let watch = clients.recorder.watch_opened(client, name, start);
        let request = WatchRequest { range: range.clone(), start_revision };
        let mut news = open(clients, client, url, request, true);
        let timeout = Duration::from_millis(LONGEST_SILENCE_MS);
        while let Ok(Some(Message::Answer(answer))) =
            tokio::time::timeout(timeout, news.recv()).await
        {
            clients.recorder.watch_answered(watch, answer.clone());
            match answer {
                WatchAnswer::Events { revision, .. } | WatchAnswer::Progress { revision }
                    if revision >= last =>
                {
                    return clients.recorder.watch_closed(watch, "the end");
                }
                WatchAnswer::Compacted { compact_revision } => {
                    start_revision = compact_revision;
                    break;
                }
                WatchAnswer::Created { .. }
                | WatchAnswer::Events { .. }
                | WatchAnswer::Progress { .. }
                | WatchAnswer::Canceled { .. } => {}
            }
        }
        clients.recorder.watch_closed(watch, "again");
        tokio::time::sleep(PAUSE).await;
    }
}

/// Opens a watch at the member at `url`. Messages arrive in order until the stream breaks.
fn open(
    clients: &ClientContext,
    client: u64,
    url: &str,
    request: WatchRequest,
    prev_kv: bool,
) -> mpsc::UnboundedReceiver<Message> {
    let (sender, news) = mpsc::unbounded_channel();
    let (back, from) = (StreamOrder::default(), format!("watcher-{client}"));
    let (network, member, caller) = (clients.network.clone(), url.to_owned(), from.clone());
    let job: Job = Box::new(move |here: Executor| -> BoxFuture<'static, ()> {
        Box::pin(async move {
            let tell = |news: Message| {
                let sender = sender.clone();
                network.send_on(&back, &member, &caller, move |arrival| {
                    if arrival == Arrival::There {
                        // The watcher may have switched.
                        let _ = sender.send(news);
                    }
                });
            };
            let Ok(mut watcher) = here.store.watch(request).await else {
                return tell(Message::Refused);
            };
            drop(here);
            tell(Message::Answer(WatchAnswer::Created { revision: watcher.created_revision }));
            loop {
                let next = tokio::time::timeout(PROGRESS_PAUSE, watcher.items.recv()).await;
                if sender.is_closed() {
                    return;
                }
                let item = match next {
                    Ok(Some(item)) => item,
                    Ok(None) => return,
                    Err(_) => {
                        watcher.progress().inspect(Progress::request);
                        continue;
                    }
                };
                let ends = matches!(item, WatchItem::Compacted { .. });
                tell(Message::Answer(match item {
                    WatchItem::Events { revision, events } => {
                        let read: Result<Vec<_>, _> =
                            events.iter().map(|one| event(one, prev_kv)).collect();
                        // A damaged value breaks the stream, and the watcher resumes.
                        let Ok(events) = read else { return };
                        WatchAnswer::Events { revision, events }
                    }
                    WatchItem::Progress { revision } => WatchAnswer::Progress { revision },
                    WatchItem::Compacted { compact_revision } => {
                        WatchAnswer::Compacted { compact_revision }
                    }
                }));
                if ends {
                    return;
                }
            }
        })
    });
    let (there, to) = (clients.network.clone(), url.to_owned());
    clients.network.send(&from, url, move |arrival| {
        if arrival == Arrival::There {
            // A job without a receiver is dropped, which breaks the watch.
            drop(there.run_at(&to, job));
        }
    });
    news
}
