//! Running asynchronous code from synchronous commands.

use std::future::Future;
use std::pin::{Pin, pin};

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
    builder: tokio::runtime::Builder,
    future: impl Future<Output = anyhow::Result<T>>,
) -> anyhow::Result<T> {
    let mut result = None;
    drive(builder, pin!(async { result = Some(future.await) }))?;
    result.expect("the future has completed")
}

/// Not generic, so that the runtime's schedulers are compiled once.
fn drive(
    mut builder: tokio::runtime::Builder,
    future: Pin<&mut (dyn Future<Output = ()> + '_)>,
) -> anyhow::Result<()> {
    builder.enable_all().build().context("cannot start the runtime")?.block_on(future);
    Ok(())
}
