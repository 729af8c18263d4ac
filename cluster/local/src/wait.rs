//! Waiting for other processes and for asynchronous calls.

use std::time::{Duration, Instant};

use anyhow::{Context, anyhow, ensure};
use base::stall::{StallLimit, Stalled};

/// Time without work after which a start has failed. A server may wait this long for the others.
const START_STALL: Duration = Duration::from_secs(180);
const FIRST_PAUSE: Duration = Duration::from_millis(5);
const LONGEST_PAUSE: Duration = Duration::from_secs(1);

/// Polls until `is_done`.
pub fn until(
    what: &str,
    timeout: Duration,
    is_done: &mut dyn FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    poll(is_done, |waited| {
        ensure!(waited < timeout, "waited {timeout:?} for {what}");
        Ok(())
    })
}

/// The same for the start of process `pid`, for as long as that works: it may have a large store to load,
/// or to get from the others.
pub fn for_start(
    what: &str,
    pid: u32,
    is_done: &mut dyn FnMut() -> anyhow::Result<bool>,
) -> anyhow::Result<()> {
    let mut limit = StallLimit::new(pid, START_STALL);
    poll(is_done, |_| {
        limit.check().map_err(|Stalled(waited)| anyhow!("waited {}s for {what}", waited.as_secs()))
    })
}

/// Pauses are a tenth of the time so far, so short waits stay short.
fn poll(
    is_done: &mut dyn FnMut() -> anyhow::Result<bool>,
    mut check_limit: impl FnMut(Duration) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let started = Instant::now();
    while !is_done()? {
        check_limit(started.elapsed())?;
        std::thread::sleep((started.elapsed() / 10).clamp(FIRST_PAUSE, LONGEST_PAUSE));
    }
    Ok(())
}

/// An async runtime on the calling thread, for a command that is otherwise synchronous.
pub struct Runtime(tokio::runtime::Runtime);

impl Runtime {
    pub fn block_on<T>(&self, work: impl Future<Output = T>) -> T {
        base::task::block_on(&self.0, work)
    }
}

pub fn runtime() -> anyhow::Result<Runtime> {
    let built = tokio::runtime::Builder::new_current_thread().enable_all().build();
    built.map(Runtime).context("cannot start the async runtime")
}
