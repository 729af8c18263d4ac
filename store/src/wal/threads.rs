//! The log's threads.
//!
//! With nothing else to write, the main thread runs the tasks that a light group wakes: Raft's core,
//! the state machine and the connection that answers. Any of them may block, as for the repair of a
//! value. So the thread first unlocks the writer, and a job that arrives meanwhile wakes a standby
//! thread, which runs no tasks.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::task::{Context, Poll, Wake, Waker};
use std::thread::{self, Thread};

use base::memory::release_if_requested;
use base::task::handoff;
use tokio::runtime::Handle;
use tokio::sync::mpsc;

use super::outline::Outline;
use super::writer::{Message, Writer, Written};

const POISONED: &str = "no code panics while it holds the writer";

/// A thread holds this from taking a job until it has notified the caller, which keeps their order.
struct Shared {
    writer: Writer,
    queue: mpsc::Receiver<Message>,
    is_stopped: bool,
}

impl Shared {
    /// Writes the group that begins with `message`. Returns `None` if that ends the queue.
    fn write(&mut self, message: Option<Message>) -> Option<Written> {
        let Some(Message::Write(job)) = message else {
            self.is_stopped = true;
            return None;
        };
        let written = self.writer.write_with(job, &mut self.queue);
        self.is_stopped = written.is_last;
        Some(written)
    }

    /// The next message. Without one, its arrival wakes `standby`, unless the main thread waits by then.
    fn poll(&mut self, standby: &Waker) -> Poll<Option<Message>> {
        self.queue.poll_recv(&mut Context::from_waker(standby))
    }
}

/// Writes the jobs of `queue` until it ends, and closes the log. `runtime` has the tasks that wait for them.
pub(super) fn run(
    writer: Writer,
    queue: mpsc::Receiver<Message>,
    runtime: Option<&Handle>,
) -> Option<Outline> {
    let shared = Mutex::new(Shared { writer, queue, is_stopped: false });
    thread::scope(|scope| {
        // Without a standby, the main thread only writes.
        let standby = runtime.and_then(|_| {
            let builder = thread::Builder::new().name("store-standby".into());
            let started = builder.spawn_scoped(scope, || run_standby(&shared)).ok()?;
            Some(Standby { shared: &shared, waker: waker_of(started.thread().clone()) })
        });
        run_main(&shared, runtime.zip(standby.as_ref()));
    });
    let shared = shared.into_inner().expect(POISONED);
    shared.writer.close();
    shared.writer.into_outline()
}

fn run_main(shared: &Mutex<Shared>, lending: Option<(&Handle, &Standby<'_>)>) {
    let mut held = lock(shared);
    let mut next = Poll::Pending;
    while !held.is_stopped {
        let message = match std::mem::replace(&mut next, Poll::Pending) {
            Poll::Ready(message) => message,
            Poll::Pending => held.queue.blocking_recv(),
        };
        let Some(written) = held.write(message) else { return };
        let lending = lending.filter(|_| written.is_light());
        if let Some((_, standby)) = lending {
            next = held.poll(&standby.waker);
        }
        if let Some((runtime, _)) = lending.filter(|_| next.is_pending()) {
            handoff::lend_thread(runtime, move || {
                held.writer.finish(written);
                drop(held);
            });
            held = lock(shared);
        } else {
            held.writer.finish(written);
        }
        if next.is_pending() && held.queue.is_empty() {
            release_if_requested();
        }
    }
}

fn run_standby(shared: &Mutex<Shared>) {
    let waker = waker_of(thread::current());
    loop {
        thread::park();
        let mut held = lock(shared);
        while !held.is_stopped
            && let Poll::Ready(message) = held.poll(&waker)
            && let Some(written) = held.write(message)
        {
            held.writer.finish(written);
        }
        if held.is_stopped {
            return;
        }
        drop(held);
        release_if_requested();
    }
}

fn lock(shared: &Mutex<Shared>) -> MutexGuard<'_, Shared> {
    shared.lock().expect(POISONED)
}

/// The standby thread, which ends when this is dropped.
struct Standby<'s> {
    shared: &'s Mutex<Shared>,
    waker: Waker,
}

impl Drop for Standby<'_> {
    fn drop(&mut self) {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner).is_stopped = true;
        self.waker.wake_by_ref();
    }
}

fn waker_of(thread: Thread) -> Waker {
    struct Unpark(Thread);
    impl Wake for Unpark {
        fn wake(self: Arc<Self>) {
            self.0.unpark();
        }
    }
    Arc::new(Unpark(thread)).into()
}
