//! Tasks that share one copy of tokio's task harness.
//!
//! `tokio::spawn` compiles a harness for each type of future and each kind of scheduler. These functions box the work
//! first, which costs an allocation. Only a task that is started for each request should call tokio directly.

use std::any::Any;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{Context, Poll};

use tokio::task::{AbortHandle, JoinError, JoinHandle, JoinSet};

/// A future whose body is compiled in the crate that boxes it, and not in those that await it.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

type Erased = Box<dyn Any + Send>;

/// Starts `work` on the current runtime.
pub fn spawn(work: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_boxed(Box::pin(work))
}

/// Starts `work` as a member of `tasks`.
pub fn spawn_in(
    tasks: &mut JoinSet<()>,
    work: impl Future<Output = ()> + Send + 'static,
) -> AbortHandle {
    spawn_boxed_in(tasks, Box::pin(work))
}

/// Starts `work` on the current runtime, for a caller that awaits its result.
pub fn spawn_for_result<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> Task<T> {
    // Unboxed, the async block would have room for `work` twice: as its capture, and while it is awaited.
    let work: BoxFuture<'static, T> = Box::pin(work);
    Task::new(spawn_erased(Box::pin(async move { Box::new(work.await) as Erased })))
}

/// Starts `work` on a thread that may block.
pub fn spawn_blocking<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Task<T> {
    Task::new(spawn_blocking_erased(Box::new(move || Box::new(work()))))
}

fn spawn_boxed(work: BoxFuture<'static, ()>) -> JoinHandle<()> {
    tokio::spawn(work)
}

fn spawn_boxed_in(tasks: &mut JoinSet<()>, work: BoxFuture<'static, ()>) -> AbortHandle {
    tasks.spawn(work)
}

fn spawn_erased(work: BoxFuture<'static, Erased>) -> JoinHandle<Erased> {
    tokio::spawn(work)
}

fn spawn_blocking_erased(work: Box<dyn FnOnce() -> Erased + Send>) -> JoinHandle<Erased> {
    tokio::task::spawn_blocking(work)
}

/// A started task, which yields its result when awaited. As with [`JoinHandle`], dropping it leaves the task running.
#[derive(Debug)]
pub struct Task<T> {
    handle: JoinHandle<Erased>,
    result: PhantomData<fn() -> T>,
}

impl<T> Task<T> {
    fn new(handle: JoinHandle<Erased>) -> Self {
        Self { handle, result: PhantomData }
    }

    /// Cancels the task at its next await. Blocking work that has begun runs to its end.
    pub fn abort(&self) {
        self.handle.abort();
    }
}

impl<T: 'static> Future for Task<T> {
    type Output = Result<T, JoinError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let polled = Pin::new(&mut self.handle).poll(context);
        polled
            .map_ok(|result| *result.downcast().expect("a task has the type of its work's result"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_task_yields_its_result() {
        assert_eq!(spawn_for_result(async { "done" }).await.unwrap(), "done");
        assert_eq!(spawn_blocking(|| vec![1, 2]).await.unwrap(), [1, 2]);
    }

    #[tokio::test]
    async fn a_task_reports_a_panic_and_an_abort() {
        let panicking: Task<u8> = spawn_blocking(|| panic!("no result"));
        assert!(panicking.await.unwrap_err().is_panic());

        let endless = spawn_for_result(std::future::pending::<u8>());
        endless.abort();
        assert!(endless.await.unwrap_err().is_cancelled());
    }
}
