//! The async runtimes of commands.

use std::time::Duration;

use anyhow::Context;
use base::memory::{release_if_requested, request_release};
use tokio::runtime::{Builder, Runtime};

/// Time for remaining tasks to end at exit.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(1);
/// Interval at which freed memory goes back to the system.
const RELEASE_PERIOD: Duration = Duration::from_secs(10);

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

fn run_on<T>(builder: Builder, work: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    let runtime = start(builder)?;
    let result = base::task::block_on(&runtime, work);
    runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
    result
}

fn start(mut builder: Builder) -> anyhow::Result<Runtime> {
    builder.on_thread_park(release_if_requested);
    let runtime = builder.enable_all().build().context("cannot start the async runtime")?;
    runtime.spawn(request_releases());
    Ok(runtime)
}

async fn request_releases() {
    loop {
        tokio::time::sleep(RELEASE_PERIOD).await;
        request_release();
        release_if_requested();
        // The threads of the blocking pool take such work in turn. A former worker among them has many pages.
        base::task::spawn_blocking(release_if_requested);
    }
}
