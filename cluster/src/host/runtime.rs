//! The async runtimes of commands.

use std::cell::Cell;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Context;
use tokio::runtime::Builder;

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval at which freed memory goes back to the system.
const RELEASE_PERIOD: Duration = Duration::from_secs(10);

/// The number of those periods that have passed.
static PERIODS: AtomicU64 = AtomicU64::new(0);

/// Runs a server on all processors.
pub fn serve<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_on(Builder::new_multi_thread(), work)
}

/// Runs a server that shares the machine with many of its kind. Each thread costs memory.
pub fn serve_small<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    serve_on(2, work)
}

/// Runs a server on so many threads.
pub fn serve_on<T>(
    threads: usize,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let mut builder = Builder::new_multi_thread();
    builder.worker_threads(threads);
    run_on(builder, work)
}

/// Runs a short or small command on this thread.
pub fn block_on<T>(work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run_on(Builder::new_current_thread(), work)
}

fn run_on<T>(
    mut builder: Builder,
    work: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    builder.on_thread_park(release_once_a_period);
    let runtime = builder.enable_all().build().context("cannot start the async runtime")?;
    runtime.spawn(count_periods());
    let result = runtime.block_on(work);
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}

async fn count_periods() {
    loop {
        tokio::time::sleep(RELEASE_PERIOD).await;
        PERIODS.fetch_add(1, Ordering::Relaxed);
        release_once_a_period();
        // The threads of the blocking pool take such work in turn. A former worker among them has many pages.
        tokio::task::spawn_blocking(release_once_a_period);
    }
}

/// Each thread has pages that only it can give back.
fn release_once_a_period() {
    thread_local! {
        static RELEASED_IN: Cell<u64> = const { Cell::new(0) };
    }
    let period = PERIODS.load(Ordering::Relaxed);
    if RELEASED_IN.replace(period) != period {
        base::memory::release();
    }
}
