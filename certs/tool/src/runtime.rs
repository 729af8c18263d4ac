//! Running asynchronous code from synchronous commands.

use std::future::Future;

use anyhow::Context;

/// On this thread, for commands.
pub(crate) fn block_on<T>(future: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    run(tokio::runtime::Builder::new_current_thread(), future)
}

/// On all processors, for servers.
pub(crate) fn block_on_all<T>(
    future: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    run(tokio::runtime::Builder::new_multi_thread(), future)
}

fn run<T>(
    mut builder: tokio::runtime::Builder,
    future: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let runtime = builder.enable_all().build().context("cannot start the runtime")?;
    base::task::block_on(&runtime, future)
}
