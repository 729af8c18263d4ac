//! Work on a whole large cache, which must not hold up the async runtime.
//!
//! It takes seconds, and other tasks wait for its locks. If they all kept their threads meanwhile, the store in
//! the same process would miss its deadlines.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{LockResult, PoisonError, TryLockError, TryLockResult};

use tokio::runtime::{Handle, RuntimeFlavor};

/// Objects from which work is long: some milliseconds.
const MANY: usize = 2000;

/// The number of long pieces of work under way on one cache.
#[derive(Default)]
pub(super) struct LongWork(AtomicUsize);

struct UnderWay<'a>(&'a AtomicUsize);

impl Drop for UnderWay<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl LongWork {
    /// Runs `work` on so many objects.
    pub fn run<T>(&self, objects: usize, work: impl FnOnce() -> T) -> T {
        if objects < MANY {
            return work();
        }
        self.0.fetch_add(1, Ordering::Relaxed);
        let _under_way = UnderWay(&self.0);
        off_the_runtime(work)
    }

    /// Takes a lock of the cache, also a poisoned one: by `attempt` if that succeeds, else by `wait`.
    pub fn lock<G>(&self, attempt: TryLockResult<G>, wait: impl FnOnce() -> LockResult<G>) -> G {
        let locked = match attempt {
            Ok(guard) => Ok(guard),
            Err(TryLockError::Poisoned(poisoned)) => Err(poisoned),
            Err(TryLockError::WouldBlock) if self.0.load(Ordering::Relaxed) == 0 => wait(),
            Err(TryLockError::WouldBlock) => off_the_runtime(wait),
        };
        locked.unwrap_or_else(PoisonError::into_inner)
    }
}

/// Another thread takes over this one's tasks, where the runtime has several.
fn off_the_runtime<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        Ok(_) | Err(_) => work(),
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, Mutex, mpsc};
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_long_work_and_while_its_lock_is_awaited() {
        let shared = Arc::new((LongWork::default(), Mutex::new(())));
        let working = tokio::spawn(async move {
            shared.0.run(MANY, || {
                let _held = shared.1.lock().unwrap();
                let (waiter, (ran, has_run)) = (shared.clone(), mpsc::channel());
                tokio::spawn(async move {
                    tokio::spawn(async move { ran.send(()) });
                    drop(waiter.0.lock(waiter.1.try_lock(), || waiter.1.lock()));
                });
                has_run.recv_timeout(Duration::from_secs(60))
            })
        });
        assert_eq!(working.await.unwrap(), Ok(()));
    }
}
