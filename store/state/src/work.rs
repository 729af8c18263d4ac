//! Blocking work: runs on separate threads or, in simulation and tests, in line.
//!
//! A simulated cluster runs in one thread and must be deterministic. There, blocking work runs in
//! the calling task, after a pause that stands for its duration.

use std::any::Any;
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind};
#[cfg(any(test, feature = "testing"))]
use std::time::Duration;

use bytes::Bytes;
use tokio::runtime::{Handle, RuntimeFlavor};
use tokio::sync::mpsc;
use tokio::task::JoinHandle;

/// Work of any type, so that the task, the channel and the thread that carry it are compiled once.
type Work = Box<dyn FnOnce() -> Outcome + Send>;
type Outcome = Box<dyn Any + Send>;

fn erase<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Work {
    Box::new(move || Box::new(work()))
}

fn restore<T: 'static>(outcome: Outcome) -> T {
    *outcome.downcast().expect("an outcome has the type that its work returns")
}

/// Starts `work` on a thread of the pool. Fails with [`io::ErrorKind::WouldBlock`] if there is none and
/// none can be created, which tokio reports only by a panic.
fn spawn(work: Work) -> io::Result<JoinHandle<Option<Outcome>>> {
    // tokio keeps the task queued after that panic, and work that has failed must not run later.
    let (hand_over, handed) = std::sync::mpsc::sync_channel::<Work>(1);
    let task = move || handed.recv().ok().map(|work| work());
    let handle = catch_unwind(AssertUnwindSafe(|| tokio::task::spawn_blocking(task)))
        .map_err(|_| io::Error::new(io::ErrorKind::WouldBlock, "cannot create a thread"))?;
    // If the runtime has dropped the task, the handle says so.
    let _ = hand_over.send(work);
    Ok(handle)
}

/// Runs blocking `work`.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    run(erase(work)).await.map(restore)
}

async fn run(work: Work) -> io::Result<Outcome> {
    #[cfg(any(test, feature = "testing"))]
    if let Some(takes) = in_line::pause() {
        tokio::time::sleep(takes).await;
        return Ok(work());
    }
    let done = spawn(work)?.await.map_err(io::Error::other)?;
    Ok(done.expect("a task that has a handle got its work"))
}

/// Like [`blocking`], for work that returns an IO error.
pub async fn blocking_io<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    blocking(work).await?
}

/// Runs blocking `work` for a caller that cannot wait otherwise. Its argument is true if the runtime's other
/// tasks go on meanwhile.
pub fn in_place<T>(work: impl FnOnce(bool) -> T) -> T {
    base::task::handoff::end_chain();
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(|| work(true)),
        Ok(_) => work(false),
        Err(_) => work(!is_in_line()),
    }
}

/// Like [`blocking_io`], for long work that reads and writes of keys do not wait for. It gets a smaller
/// share of busy processors.
pub async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if is_in_line() {
        #[cfg(any(test, feature = "testing"))]
        in_line::background_delay().await;
        return blocking_io(work).await;
    }
    // A thread of the pool could not take its priority back. It waits, so that the runtime does.
    let work = erase(work);
    blocking_io(|| restore(run_with_lower_priority(work)?)).await
}

fn run_with_lower_priority(work: Work) -> io::Result<Outcome> {
    let thread = std::thread::Builder::new().name("store-snapshot".into()).spawn(|| {
        lower_priority();
        work()
    })?;
    Ok(thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
}

/// Gives the calling thread a third of the usual weight. With less, a snapshot or a checkpoint under
/// lasting load would hold its state for long. Only Linux has a priority for each thread.
pub fn lower_priority() {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(5)
    {
        tracing::debug!(%error, "background work keeps the usual priority");
    }
}

/// Consumer of produced pieces. Fails once the receiver is gone.
pub type TakePiece<'t> = dyn FnMut(Bytes) -> io::Result<()> + 't;

/// Runs the blocking `produce` and returns its pieces as a stream. Up to `queue` pieces wait for a
/// slow reader. An error comes as the last piece.
pub fn pieces(
    queue: usize,
    produce: impl FnOnce(&mut TakePiece<'_>) -> io::Result<()> + Send + 'static,
) -> mpsc::Receiver<io::Result<Bytes>> {
    #[cfg(any(test, feature = "testing"))]
    if in_line::pause().is_some() {
        return in_line::pieces(produce);
    }
    let (sender, pieces) = mpsc::channel(queue);
    let failed = sender.clone();
    let started = spawn(erase(move || {
        let gone = |_| io::Error::new(io::ErrorKind::BrokenPipe, "the reader is gone");
        let outcome = produce(&mut |piece| sender.blocking_send(Ok(piece)).map_err(gone));
        if let Err(error) = outcome {
            // The receiver may be gone.
            let _ = sender.blocking_send(Err(error));
        }
    }));
    if let Err(error) = started {
        failed.try_send(Err(error)).expect("the channel is open and empty");
    }
    pieces
}

/// True if blocking work of this thread is done in line.
pub fn is_in_line() -> bool {
    #[cfg(any(test, feature = "testing"))]
    return in_line::pause().is_some();
    #[cfg(not(any(test, feature = "testing")))]
    false
}

#[cfg(any(test, feature = "testing"))]
pub mod in_line {
    //! In-line execution of blocking work, for the simulation.

    use std::cell::{Cell, RefCell};

    use super::*;

    /// Draws the simulated duration of a piece of work.
    pub type Pace = Box<dyn FnMut() -> Duration>;

    thread_local! {
        static PACE: RefCell<Option<Pace>> = const { RefCell::new(None) };
        static DELAY: Cell<Option<Duration>> = const { Cell::new(None) };
    }

    /// Makes this thread run all blocking work in line, each piece after `pace`.
    pub fn begin(pace: Pace) {
        PACE.set(Some(pace));
    }

    /// Runs all blocking work of this thread in line until dropped, so that a test whose members
    /// have files can use a paused clock.
    pub struct InLine;

    impl InLine {
        pub fn begin(takes: Duration) -> Self {
            begin(Box::new(move || takes));
            Self
        }
    }

    impl Drop for InLine {
        fn drop(&mut self) {
            PACE.set(None);
        }
    }

    /// Delays the next background work of this thread, such as the writing of a snapshot.
    pub fn delay_background_work(delay: Duration) {
        DELAY.set(Some(delay));
    }

    pub(super) async fn background_delay() {
        if let Some(delay) = DELAY.take() {
            tokio::time::sleep(delay).await;
        }
    }

    pub fn pause() -> Option<Duration> {
        PACE.with_borrow_mut(|pace| pace.as_mut().map(|pace| pace()))
    }

    pub(super) fn pieces(
        produce: impl FnOnce(&mut TakePiece<'_>) -> io::Result<()>,
    ) -> mpsc::Receiver<io::Result<Bytes>> {
        let mut made = Vec::new();
        let outcome = produce(&mut |piece| {
            made.push(Ok(piece));
            Ok(())
        });
        made.extend(outcome.err().map(Err));
        let (sender, pieces) = mpsc::channel(made.len().max(1));
        for piece in made {
            sender.try_send(piece).expect("the channel was made to hold all");
        }
        pieces
    }
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;

    #[test]
    fn work_fails_if_no_thread_can_be_created() {
        let mut runtime = tokio::runtime::Builder::new_current_thread();
        let runtime =
            runtime.thread_stack_size(usize::MAX / 4).build().expect("it needs no thread");
        runtime.block_on(async {
            let error = blocking(|| ()).await.expect_err("no such stack can be mapped");
            assert_eq!(error.kind(), io::ErrorKind::WouldBlock);
            let mut pieces = pieces(1, |_| Ok(()));
            assert!(matches!(pieces.recv().await, Some(Err(_))));
            assert!(pieces.recv().await.is_none());
        });
    }

    #[tokio::test]
    async fn only_background_work_has_a_lower_priority() {
        let niceness = || Ok(rustix::process::getpriority_process(None)?);
        let usual = niceness().expect("a thread knows its priority");
        assert_eq!(in_background(niceness).await.ok(), Some((usual + 5).min(19)));
        assert_eq!(blocking_io(niceness).await.ok(), Some(usual));
    }
}
