use std::future::{pending, poll_fn};
use std::sync::Arc;
use std::task::Poll;
use std::thread;

use tokio::runtime::{Builder, Runtime};
use tokio::sync::{mpsc, oneshot};

use super::handoff::{leave_chain, lend_thread, run};

/// A thread that loses its processor ends its chain early, so a handoff gets many attempts.
const ATTEMPTS: usize = 200;

fn runtime(threads: usize) -> Runtime {
    Builder::new_multi_thread().worker_threads(threads).build().unwrap()
}

/// Wakes a task of `home` that wakes another, from a thread that is lent to `borrower`. Returns true
/// if the second task is on that thread after `step`.
fn ends_on_lent_thread(
    home: &Runtime,
    borrower: &Runtime,
    step: impl Future<Output = ()> + Send + 'static,
) -> bool {
    let (wake_first, first) = oneshot::channel();
    let (wake_second, second) = oneshot::channel();
    home.spawn(run(async {
        first.await.unwrap();
        wake_second.send(()).unwrap();
    }));
    let last = home.spawn(run(async {
        second.await.unwrap();
        step.await;
        thread::current().id()
    }));
    // The only worker polls both tasks before this one.
    home.block_on(home.spawn(run(async {}))).unwrap();
    lend_thread(borrower.handle(), || wake_first.send(()).unwrap());
    home.block_on(last).unwrap() == thread::current().id()
}

#[test]
fn a_lent_thread_runs_the_tasks_of_its_runtime_until_they_leave() {
    let home = runtime(1);
    let other = runtime(1);
    assert!((0..ATTEMPTS).any(|_| ends_on_lent_thread(&home, &home, async {})));
    assert!(!(0..ATTEMPTS).any(|_| ends_on_lent_thread(&home, &other, async {})));
    assert!(!(0..ATTEMPTS).any(|_| ends_on_lent_thread(&home, &home, leave_chain())));
}

#[test]
fn a_task_that_blocks_does_not_hold_the_one_that_woke_it() {
    let runtime = runtime(2);
    for _ in 0..ATTEMPTS {
        let (wake, woken) = oneshot::channel();
        let (resume, resumed) = oneshot::channel();
        let (report, blocks) = std::sync::mpsc::channel();
        let (release, released) = std::sync::mpsc::channel();
        let blocker = runtime.spawn(run(async move {
            woken.await.unwrap();
            report.send(()).unwrap();
            released.recv().unwrap();
        }));
        runtime.spawn(run(async move {
            wake.send(()).unwrap();
            resumed.await.unwrap();
            release.send(()).unwrap();
        }));
        blocks.recv().unwrap();
        resume.send(()).unwrap();
        runtime.block_on(blocker).unwrap();
    }
}

#[test]
fn no_wake_is_lost_between_threads() {
    let runtime = runtime(3);
    let (sender, mut receiver) = mpsc::channel(16);
    for _ in 0..32 {
        let sender = sender.clone();
        runtime.spawn(run(async move {
            for _ in 0..1000 {
                sender.send(()).await.unwrap();
            }
        }));
    }
    drop(sender);
    let count = runtime.block_on(run(async move {
        let mut count = 0;
        while receiver.recv().await.is_some() {
            count += 1;
        }
        count
    }));
    assert_eq!(count, 32_000);
}

#[tokio::test]
async fn a_task_that_always_wakes_itself_starves_no_other() {
    tokio::spawn(run(poll_fn(|context| {
        context.waker().wake_by_ref();
        Poll::<()>::Pending
    })));
    assert_eq!(tokio::spawn(run(async { 7 })).await.unwrap(), 7);
}

#[tokio::test]
async fn a_panic_reaches_the_owner_and_an_abort_drops_the_work() {
    let panicking = tokio::spawn(run::<()>(async { panic!("no result") }));
    assert!(panicking.await.unwrap_err().is_panic());

    let (report, started) = oneshot::channel();
    let endless = tokio::spawn(run(async {
        let held = Arc::new(());
        report.send(Arc::downgrade(&held)).unwrap();
        pending::<()>().await;
    }));
    let held = started.await.unwrap();
    assert_eq!(held.strong_count(), 1);
    endless.abort();
    assert!(endless.await.unwrap_err().is_cancelled());
    assert_eq!(held.strong_count(), 0);
}
