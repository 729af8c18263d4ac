//! Wake-ups of a connection's task by itself.
//!
//! A request that sends wakes its connection, and a list of futures wakes its task whenever it has
//! polled them all. tokio takes a task that is woken while it runs for one that yields, and wakes a
//! sleeping thread for it: a system call and two context switches for each message. So these
//! wake-ups are kept from tokio, and the task polls again at once.

use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use futures::task::AtomicWaker;

/// Polls in a row, after which a task that still wakes itself yields to others.
const POLLS: usize = 4;

const IDLE: u8 = 0;
const POLLING: u8 = 1;
const WOKEN: u8 = 2;

/// The waker of all that one task polls.
#[derive(Default)]
pub(super) struct Wakes {
    state: AtomicU8,
    task: AtomicWaker,
}

impl Wakes {
    /// Calls `poll`, and again while it is woken meanwhile.
    pub(super) fn poll<T>(
        self: &Arc<Self>,
        context: &mut Context<'_>,
        mut poll: impl FnMut(&mut Context<'_>) -> Poll<T>,
    ) -> Poll<T> {
        self.task.register(context.waker());
        let waker = Waker::from(Arc::clone(self));
        for _ in 0..POLLS {
            // A swap, so that the poll sees what came before the wake-up that it consumes.
            self.state.swap(POLLING, Ordering::SeqCst);
            let outcome = poll(&mut Context::from_waker(&waker));
            if outcome.is_ready() || self.state.swap(IDLE, Ordering::SeqCst) == POLLING {
                return outcome;
            }
        }
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.wake_by_ref();
    }

    fn wake_by_ref(self: &Arc<Self>) {
        if self.state.swap(WOKEN, Ordering::SeqCst) == IDLE {
            self.task.wake();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use super::*;

    #[derive(Default)]
    struct Task(AtomicUsize);

    impl Wake for Task {
        fn wake(self: Arc<Self>) {
            self.0.fetch_add(1, Ordering::SeqCst);
        }
    }

    #[test]
    fn only_wake_ups_from_outside_and_endless_ones_reach_the_task() {
        for (own, polls, reaching) in [(0, 1, 0), (2, 3, 0), (usize::MAX, POLLS, 1)] {
            let (task, wakes) = (Arc::new(Task::default()), Arc::new(Wakes::default()));
            let waker = Waker::from(Arc::clone(&task));
            let mut given = Vec::new();
            let outcome: Poll<()> = wakes.poll(&mut Context::from_waker(&waker), |context| {
                if given.len() < own {
                    context.waker().wake_by_ref();
                }
                given.push(context.waker().clone());
                Poll::Pending
            });
            assert!(outcome.is_pending());
            assert_eq!((given.len(), task.0.load(Ordering::SeqCst)), (polls, reaching));
            given[0].wake_by_ref();
            assert_eq!(task.0.load(Ordering::SeqCst), reaching + 1);
        }
    }
}
