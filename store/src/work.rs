//! Blocking work: runs on separate threads or, in simulation and tests, in line.
//!
//! A simulated cluster runs in one thread and must be deterministic. There, blocking work runs in
//! the calling task, after a pause that stands for its duration.

use std::io;
#[cfg(any(test, feature = "simulation"))]
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;

/// Runs blocking `work`.
pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> io::Result<T> {
    #[cfg(any(test, feature = "simulation"))]
    if let Some(takes) = in_line::pause() {
        tokio::time::sleep(takes).await;
        return Ok(work());
    }
    tokio::task::spawn_blocking(work).await.map_err(io::Error::other)
}

/// Like [`blocking`], for work that returns an IO error.
pub(crate) async fn blocking_io<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    blocking(work).await?
}

/// Like [`blocking_io`], for long work that reads and writes of keys do not wait for. It gets a smaller
/// share of busy processors.
pub(crate) async fn in_background<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    if is_in_line() {
        return blocking_io(work).await;
    }
    // A thread of the pool could not take its priority back. It waits, so that the runtime does.
    blocking_io(|| {
        let thread = std::thread::Builder::new().name("store-snapshot".into()).spawn(|| {
            lower_priority();
            work()
        })?;
        thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
    .await
}

/// Gives the calling thread a third of the usual weight. With less, a snapshot or a checkpoint under
/// lasting load would hold its state for long. Only Linux has a priority for each thread.
pub(crate) fn lower_priority() {
    if cfg!(target_os = "linux")
        && let Err(error) = rustix::process::nice(5)
    {
        tracing::debug!(%error, "background work keeps the usual priority");
    }
}

/// Consumer of produced pieces. Fails once the receiver is gone.
pub(crate) type TakePiece<'t> = dyn FnMut(Bytes) -> io::Result<()> + 't;

/// Runs the blocking `produce` and returns its pieces as a stream. Up to `queue` pieces wait for a
/// slow reader. An error comes as the last piece.
pub(crate) fn pieces(
    queue: usize,
    produce: impl FnOnce(&mut TakePiece<'_>) -> io::Result<()> + Send + 'static,
) -> mpsc::Receiver<io::Result<Bytes>> {
    #[cfg(any(test, feature = "simulation"))]
    if in_line::pause().is_some() {
        return in_line::pieces(produce);
    }
    let (sender, pieces) = mpsc::channel(queue);
    tokio::task::spawn_blocking(move || {
        let gone = |_| io::Error::new(io::ErrorKind::BrokenPipe, "the reader is gone");
        let outcome = produce(&mut |piece| sender.blocking_send(Ok(piece)).map_err(gone));
        if let Err(error) = outcome {
            // The receiver may be gone.
            let _ = sender.blocking_send(Err(error));
        }
    });
    pieces
}

/// True if blocking work of this thread is done in line.
pub(crate) fn is_in_line() -> bool {
    #[cfg(any(test, feature = "simulation"))]
    return in_line::pause().is_some();
    #[cfg(not(any(test, feature = "simulation")))]
    false
}

#[cfg(any(test, feature = "simulation"))]
pub(crate) mod in_line {
    //! In-line execution of blocking work, for the simulation.

    use std::cell::RefCell;

    use super::*;

    /// Draws the simulated duration of a piece of work.
    pub type Pace = Box<dyn FnMut() -> Duration>;

    thread_local! {
        static PACE: RefCell<Option<Pace>> = const { RefCell::new(None) };
    }

    /// Makes this thread run all blocking work in line, each piece after `pace`.
    pub fn begin(pace: Pace) {
        PACE.set(Some(pace));
    }

    /// Runs all blocking work of this thread in line until dropped, so that a test whose members
    /// have files can use a paused clock.
    #[cfg(test)]
    pub(crate) struct InLine;

    #[cfg(test)]
    impl InLine {
        pub fn begin(takes: Duration) -> Self {
            begin(Box::new(move || takes));
            Self
        }
    }

    #[cfg(test)]
    impl Drop for InLine {
        fn drop(&mut self) {
            PACE.set(None);
        }
    }

    pub(crate) fn pause() -> Option<Duration> {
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

    #[tokio::test]
    async fn only_background_work_has_a_lower_priority() {
        let niceness = || Ok(rustix::process::getpriority_process(None)?);
        let usual = niceness().expect("a thread knows its priority");
        assert_eq!(in_background(niceness).await.ok(), Some((usual + 5).min(19)));
        assert_eq!(blocking_io(niceness).await.ok(), Some(usual));
    }
}
