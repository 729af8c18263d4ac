//! Running a future from synchronous code.

use std::pin::{Pin, pin};

use tokio::runtime::Runtime;

/// Runs `work` to its end. Unlike tokio's method, this does not compile both schedulers' loops for each future.
pub fn block_on<T>(runtime: &Runtime, work: impl Future<Output = T>) -> T {
    let work: Pin<Box<dyn Future<Output = T>>> = Box::pin(work);
    let mut result = None;
    block_on_erased(runtime, pin!(async { result = Some(work.await) }));
    result.expect("the work has run to its end")
}

fn block_on_erased(runtime: &Runtime, work: Pin<&mut dyn Future<Output = ()>>) {
    runtime.block_on(work);
}
