//! The round trips to a member, for `etcd_network_peer_round_trip_time_seconds`.
//!
//! A call that times out takes its stream along, also one that is still opening. So a task waits for the late answer,
//! or the slowest round trips would never be measured.

use std::collections::VecDeque;
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use base::metrics::Histogram;
use futures::future::BoxFuture;
use futures::stream::BoxStream;
use futures::{FutureExt, Stream, StreamExt};
use store_proto::peer as pb;
use tokio::runtime::Handle;
use tokio::time::Instant;
use tonic::Status;

use super::network::Responses;

type Requests = BoxStream<'static, pb::AppendRequest>;
type Call = BoxFuture<'static, Result<Responses, Status>>;

/// The histogram's last bound. A member that takes longer is absent, which other metrics tell.
const LATE_ANSWER_TIMEOUT: Duration = Duration::from_millis(3276);

#[derive(Debug)]
pub(crate) struct RoundTrips {
    pub times: Histogram,
    /// Held while a task waits for a late answer, so that an absent member costs only one.
    waiting: Arc<tokio::sync::Mutex<()>>,
}

impl Default for RoundTrips {
    fn default() -> Self {
        // As in etcd: 16 bounds from 0.1 ms to 3.3 s.
        Self { times: Histogram::new(Duration::from_micros(100), 16), waiting: Arc::default() }
    }
}

impl RoundTrips {
    /// Opens a stream of appends whose heartbeats are timed.
    pub(super) async fn append(
        self: &Arc<Self>,
        requests: Requests,
        open: impl FnOnce(Requests) -> Call,
    ) -> Result<Responses, Status> {
        let unanswered = Unanswered::default();
        let sending = unanswered.clone();
        let requests = requests.inspect(move |request| sending.add(request)).boxed();
        let call = open(requests);
        let mut opening = Opening { call: None, begun: Instant::now(), round_trips: self.clone() };
        let opened = opening.call.insert(call).await;
        opening.call = None;
        Ok(Answers { responses: Some(opened?), unanswered, round_trips: self.clone() }.boxed())
    }

    fn time_late_answer(self: &Arc<Self>, sent: Instant, is_answered: BoxFuture<'static, bool>) {
        let Ok(runtime) = Handle::try_current() else { return };
        let Ok(turn) = self.waiting.clone().try_lock_owned() else { return };
        let round_trips = self.clone();
        runtime.spawn(async move {
            if tokio::time::timeout_at(sent + LATE_ANSWER_TIMEOUT, is_answered).await == Ok(true) {
                round_trips.times.record(sent.elapsed());
            }
            drop(turn);
        });
    }
}

/// For each request that awaits its answer, the time when it left if it is a heartbeat. Answers come in this order.
#[derive(Clone, Default)]
struct Unanswered(Arc<Mutex<VecDeque<Option<Instant>>>>);

impl Unanswered {
    fn lock(&self) -> MutexGuard<'_, VecDeque<Option<Instant>>> {
        self.0.lock().expect("no code panics while it holds the list")
    }

    fn add(&self, request: &pb::AppendRequest) {
        if request.is_notice {
            return;
        }
        // The answer to a confirmation may lie unread for long.
        let is_heartbeat = request.entries.is_empty() && !request.is_confirmation;
        self.lock().push_back(is_heartbeat.then(Instant::now));
    }

    /// Removes the oldest request.
    fn next_heartbeat(&self) -> Option<Instant> {
        self.lock().pop_front().flatten()
    }
}

struct Opening {
    /// `None` once the call has returned.
    call: Option<Call>,
    begun: Instant,
    round_trips: Arc<RoundTrips>,
}

impl Drop for Opening {
    fn drop(&mut self) {
        if let Some(call) = self.call.take() {
            self.round_trips
                .time_late_answer(self.begun, call.map(|opened| opened.is_ok()).boxed());
        }
    }
}

struct Answers {
    /// `None` only during the drop.
    responses: Option<Responses>,
    unanswered: Unanswered,
    round_trips: Arc<RoundTrips>,
}

impl Stream for Answers {
    type Item = Result<pb::AppendResponse, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        let responses = self.responses.as_mut().expect("it is not dropped");
        let response = ready!(responses.poll_next_unpin(context));
        if !matches!(response, Some(Ok(_))) {
            self.unanswered.lock().clear();
        } else if let Some(sent) = self.unanswered.next_heartbeat() {
            self.round_trips.times.record(sent.elapsed());
        }
        Poll::Ready(response)
    }
}

impl Drop for Answers {
    fn drop(&mut self) {
        if let Some(sent) = self.unanswered.next_heartbeat()
            && let Some(mut responses) = self.responses.take()
        {
            let is_answered = async move { matches!(responses.next().await, Some(Ok(_))) };
            self.round_trips.time_late_answer(sent, is_answered.boxed());
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    const INTERVAL: Duration = Duration::from_millis(100);

    /// A stream that opens after one delay, and whose answers come after another.
    async fn open(requests: Requests, opening: Duration, answer: Duration) -> Responses {
        sleep(opening).await;
        requests.then(move |_| sleep(answer).map(|()| Ok(Default::default()))).boxed()
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_answer_is_timed_after_its_heartbeat_is_abandoned() {
        let slow = 3 * INTERVAL;
        let absent = 2 * LATE_ANSWER_TIMEOUT;
        for (opening, answer, count) in [
            (Duration::ZERO, Duration::ZERO, 1),
            (Duration::ZERO, slow, 1),
            (slow, slow, 1),
            (Duration::ZERO, absent, 0),
            (absent, absent, 0),
        ] {
            let round_trips = Arc::new(RoundTrips::default());
            let heartbeat = async {
                let requests = futures::stream::iter([pb::AppendRequest::default()]).boxed();
                let call = |requests| open(requests, opening, answer).map(Ok).boxed();
                round_trips.append(requests, call).await.ok()?.next().await
            };
            assert_eq!(timeout(INTERVAL, heartbeat).await.is_ok(), answer < INTERVAL);
            sleep(2 * absent).await;
            assert_eq!(round_trips.times.count(), count, "{opening:?} {answer:?}");
        }
    }
}
