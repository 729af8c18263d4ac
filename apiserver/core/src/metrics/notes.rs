//! Facts that the steps of a request note for its metrics.

use std::cell::Cell;
use std::time::Duration;

use tokio::time::Instant;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Notes {
    /// Time in queues and at admission webhooks, which the latency objective leaves out.
    pub waited: Duration,
    pub end: End,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum End {
    #[default]
    Answered,
    /// The server protected itself: the request got no seat, or ran out of time.
    Terminated,
    /// For an aggregated API. As upstream, that server counts it, and its failures are not ours.
    Relayed,
}

tokio::task_local! {
    static NOTES: Cell<Notes>;
}

/// Runs the work of a request, and returns its notes with its result. The work is held twice, so it
/// should be a reference.
pub async fn with_notes<T>(work: impl Future<Output = T>) -> (T, Notes) {
    NOTES.scope(Cell::default(), async { (work.await, NOTES.with(Cell::get)) }).await
}

/// Does nothing outside a request.
fn note(change: impl FnOnce(Notes) -> Notes) {
    let _ = NOTES.try_with(|notes| notes.set(change(notes.get())));
}

/// The first end that is noted stays.
pub fn note_end(end: End) {
    note(|notes| if notes.end == End::Answered { Notes { end, ..notes } } else { notes });
}

/// Counts its lifetime as time that the request waited for others.
pub struct Waiting(Instant);

impl Waiting {
    pub fn begin() -> Self {
        Self(Instant::now())
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        note(|notes| Notes { waited: notes.waited + self.0.elapsed(), ..notes });
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::{sleep, timeout};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_wait_counts_even_if_it_is_cut_off() {
        let second = Duration::from_secs(1);
        let wait = || async move {
            let _waiting = Waiting::begin();
            sleep(2 * second).await;
        };
        let ((), notes) = with_notes(async {
            sleep(second).await;
            wait().await;
            timeout(second, wait()).await.unwrap_err();
            note_end(End::Relayed);
            note_end(End::Terminated);
        })
        .await;
        assert_eq!(notes, Notes { waited: 3 * second, end: End::Relayed });
    }
}
