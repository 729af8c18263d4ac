//! Idle connections: those without a running request.
//!
//! A request runs until its response's body has been sent, so a watch keeps its connection.

use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll};
use std::time::Duration;

use http_body::{Body, Frame, SizeHint};
use tokio::time::Instant;

use crate::heads::Exchange;

/// The running requests of a connection.
#[derive(Clone)]
pub(crate) struct Activity(Arc<Mutex<State>>);

struct State {
    running: usize,
    /// When the last request ended, or the connection began.
    idle_since: Instant,
}

impl Activity {
    pub fn new() -> Self {
        Self(Arc::new(Mutex::new(State { running: 0, idle_since: Instant::now() })))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().expect("no code panics while it counts")
    }

    pub fn begin(&self) -> Running {
        self.lock().running += 1;
        Running(self.clone())
    }

    /// Returns once no request has run for `timeout`.
    pub async fn idle(&self, timeout: Duration) {
        let mut left = timeout;
        while !left.is_zero() {
            tokio::time::sleep(left).await;
            let state = self.lock();
            let idle = state.idle_since.elapsed();
            left = if state.running > 0 { timeout } else { timeout.saturating_sub(idle) };
        }
    }
}

/// A running request, until it is dropped.
pub(crate) struct Running(Activity);

impl Drop for Running {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.running -= 1;
        state.idle_since = Instant::now();
    }
}

/// A response body whose request runs until it is dropped.
pub(crate) struct RunningBody<B> {
    pub body: B,
    pub _running: Option<Running>,
    pub _exchange: Option<Exchange>,
}

impl<B: Body + Unpin> Body for RunningBody<B> {
    type Data = B::Data;
    type Error = B::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<B::Data>, B::Error>>> {
        Pin::new(&mut self.body).poll_frame(context)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_connection_is_idle_from_the_end_of_its_last_request() {
        let seconds = Duration::from_secs;
        let (start, activity) = (Instant::now(), Activity::new());
        let (first, second) = (activity.begin(), activity.begin());
        let requests = async {
            tokio::time::sleep(seconds(10)).await;
            drop(first);
            tokio::time::sleep(seconds(500)).await;
            drop(second);
        };
        tokio::join!(requests, activity.idle(seconds(90)));
        assert_eq!(start.elapsed().as_secs(), 600);
    }
}
