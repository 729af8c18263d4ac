//! Direct handoff: a task that another one wakes runs next, on the same thread.
//!
//! A request that passes through several tasks has nothing to do in parallel. tokio still wakes a
//! second thread after three such steps, or when one step wakes two tasks, and it wakes two for an
//! event from a thread that is not its own. On an idle server that costs more than the steps do.
//!
//! ```text
//!  woken ──► on a thread that runs a chain ──► waits in that chain ──► polled there
//!    │                                              │ the chain ends
//!    └─────► elsewhere ─────────────────────────────┴──► the runtime starts a new chain with it
//! ```
//!
//! Only work that is passed to [`run`] takes part. No other thread can take a task out of a chain,
//! so chains are short, and a task calls [`end_chain`] or [`leave_chain`] before long work.
//!
//! Each chain has a tokio task of its own. In the task of its first member, that member could not
//! run again while a later one blocks.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Wake, Waker};
use std::time::Duration;

use tokio::runtime::{self, Handle, RuntimeFlavor};
use tokio::sync::oneshot;
use tokio::task::coop::has_budget_remaining;
use tokio::time::Instant;

use super::BoxFuture;

/// Polls after which a chain ends, so that tasks that keep waking each other starve no others.
const MAX_POLLS: usize = 32;

/// Time after which a chain ends. Beside that much work, waking a thread is cheap.
const MAX_DURATION: Duration = Duration::from_micros(500);

/// A chain ends when more tasks wait in it, because several threads serve those sooner.
const MAX_WAITING: usize = 8;

thread_local! {
    static CHAIN: RefCell<Option<Chain>> = const { RefCell::new(None) };
}

/// The woken tasks that this thread will poll, in order.
struct Chain {
    /// Tasks of another runtime need that one's timers and sockets, and never join.
    runtime: runtime::Id,
    waiting: VecDeque<Arc<Task>>,
}

struct Task {
    runtime: Handle,
    phase: Mutex<Phase>,
    /// Locked during a poll. `None` once the work has ended or is cancelled.
    work: Mutex<Option<Work>>,
}

struct Work {
    future: BoxFuture<'static, ()>,
    ended: oneshot::Sender<std::thread::Result<()>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Phase {
    Idle,
    Running,
    /// The task is scheduled, or will be when its present poll returns.
    Woken,
}

/// Runs `work` as a task that takes part in handoffs, and passes on its result or its panic.
/// Dropping the returned future drops `work`. The caller's span and task-local values do not apply.
pub fn run<T: Send + 'static>(
    work: impl Future<Output = T> + Send + 'static,
) -> impl Future<Output = T> + Send + 'static {
    let work: BoxFuture<'static, T> = Box::pin(work);
    run_boxed(work)
}

async fn run_boxed<T: Send + 'static>(work: BoxFuture<'static, T>) -> T {
    let (sender, mut result) = oneshot::channel();
    run_erased(Box::pin(async move { drop(sender.send(work.await)) })).await;
    result.try_recv().expect("work that has ended has sent its result")
}

async fn run_erased(future: BoxFuture<'static, ()>) {
    let (ended, outcome) = oneshot::channel();
    let owner = CancelOnDrop(Arc::new(Task {
        runtime: Handle::current(),
        phase: Mutex::new(Phase::Idle),
        work: Mutex::new(Some(Work { future, ended })),
    }));
    owner.0.wake_by_ref();
    if let Err(panic) = outcome.await.expect("only its owner cancels a task") {
        resume_unwind(panic);
    }
}

/// Calls `wake` on a thread outside of any runtime, and runs the tasks of `runtime` that it wakes
/// there. A runtime with a single thread keeps its tasks.
pub fn lend_thread(runtime: &Handle, wake: impl FnOnce()) {
    if runtime.runtime_flavor() == RuntimeFlavor::CurrentThread {
        wake();
    } else {
        // Unlike `enter`, this gives the tasks a cooperative budget, which bounds each poll.
        runtime.block_on(async { run_chain(runtime.id(), wake) });
    }
}

/// True if a task waits for the calling one to return from its poll.
pub fn others_wait() -> bool {
    CHAIN.with_borrow(|chain| chain.as_ref().is_some_and(|chain| !chain.waiting.is_empty()))
}

/// Gives the runtime the tasks that wait for this thread, and those that the present poll will wake.
pub fn end_chain() {
    if let Some(chain) = CHAIN.take() {
        chain.waiting.into_iter().for_each(Task::start_chain);
    }
}

/// Ends the chain, if there is one, and continues as the first task of a new one on a thread of the
/// runtime.
pub async fn leave_chain() {
    let mut has_left = CHAIN.with_borrow(Option::is_none);
    poll_fn(|context| {
        if std::mem::replace(&mut has_left, true) {
            return Poll::Ready(());
        }
        end_chain();
        // Scheduled last, this task takes the one place from which tokio's threads do not steal.
        context.waker().wake_by_ref();
        Poll::Pending
    })
    .await;
}

fn run_chain(runtime: runtime::Id, first: impl FnOnce()) {
    let began = Instant::now();
    CHAIN.set(Some(Chain { runtime, waiting: VecDeque::new() }));
    let _ends = EndChainOnDrop;
    first();
    for _ in 0..MAX_POLLS {
        if !has_budget_remaining() || began.elapsed() > MAX_DURATION {
            break;
        }
        let next = CHAIN.with_borrow_mut(|chain| chain.as_mut()?.waiting.pop_front());
        let Some(task) = next else { break };
        task.poll();
    }
}

impl Task {
    fn schedule(self: Arc<Self>) {
        let waiting = CHAIN.try_with(|chain| {
            let mut chain = chain.borrow_mut();
            let chain = chain.as_mut().filter(|chain| chain.runtime == self.runtime.id())?;
            chain.waiting.push_back(Arc::clone(&self));
            Some(chain.waiting.len())
        });
        match waiting {
            Ok(Some(..=MAX_WAITING)) => {}
            Ok(Some(_)) => end_chain(),
            Ok(None) | Err(_) => self.start_chain(),
        }
    }

    fn start_chain(self: Arc<Self>) {
        let task = Arc::clone(&self);
        self.runtime.spawn(async move { run_chain(task.runtime.id(), || task.poll()) });
    }

    fn poll(self: Arc<Self>) {
        *lock(&self.phase) = Phase::Running;
        if self.poll_work().is_ready() {
            return; // It never becomes idle, so nothing schedules it again.
        }
        let mut phase = lock(&self.phase);
        if *phase == Phase::Woken {
            drop(phase);
            self.schedule();
        } else {
            *phase = Phase::Idle;
        }
    }

    fn poll_work(self: &Arc<Self>) -> Poll<()> {
        let waker = Waker::from(Arc::clone(self));
        let mut context = Context::from_waker(&waker);
        let mut slot = lock(&self.work);
        let Some(mut work) = slot.take() else { return Poll::Ready(()) };
        let polled = catch_unwind(AssertUnwindSafe(|| work.future.as_mut().poll(&mut context)));
        if matches!(polled, Ok(Poll::Pending)) {
            *slot = Some(work);
            return Poll::Pending;
        }
        drop(slot);
        // The owner may have gone away.
        drop(work.ended.send(polled.map(drop)));
        Poll::Ready(())
    }
}

impl Wake for Task {
    fn wake(self: Arc<Self>) {
        let before = std::mem::replace(&mut *lock(&self.phase), Phase::Woken);
        if before == Phase::Idle {
            self.schedule();
        }
    }
}

struct CancelOnDrop(Arc<Task>);

impl Drop for CancelOnDrop {
    /// Waits for a poll on another thread, so that none outlasts the runtime.
    fn drop(&mut self) {
        let work = lock(&self.0.work).take();
        drop(work);
    }
}

struct EndChainOnDrop;

impl Drop for EndChainOnDrop {
    fn drop(&mut self) {
        end_chain();
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().expect("the panic of a poll is caught within the lock")
}
