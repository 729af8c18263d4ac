//! Waiting for other processes and for asynchronous calls.

use std::time::{Duration, Instant};

use anyhow::{Context, ensure};

const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Polls until `is_done`. Pauses are a tenth of the time so far, so short waits stay short.
pub fn until(
    what: &str,
    timeout: Duration,
    is_done: &mut dyn FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    while !is_done()? {
        ensure!(started.elapsed() < timeout, "waited {timeout:?} for {what}");
        std::thread::sleep((started.elapsed() / 10).clamp(FIRST_PAUSE, LONGEST_PAUSE));
    }
    Ok(())
}

pub fn runtime() -> anyhow::Result<tokio::runtime::Runtime> {
    let built = tokio::runtime::Builder::new_current_thread().enable_all().build();
    built.context("cannot start the async runtime")
}
