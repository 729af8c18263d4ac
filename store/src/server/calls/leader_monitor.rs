//! Detection of a lost leader, for streams whose client requires one (`hasleader`).
//!
//! One task, started with the first such stream, serves all of them. It sleeps while there is a
//! leader.

use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use tokio_util::sync::{CancellationToken, WaitForCancellationFutureOwned};

use crate::Embedded;

/// Election timeouts without a leader after which streams end. As in etcd, streams get more time
/// than requests because they cost more to set up.
const ELECTION_TIMEOUTS: u32 = 3;

/// Signals streams to end when the leader is lost.
#[derive(Debug)]
pub(super) struct LeaderMonitor {
    store: Arc<Embedded>,
    /// Cancelled when there has been no leader for too long, then replaced.
    lost: Arc<Mutex<CancellationToken>>,
    watching: OnceLock<()>,
}

impl LeaderMonitor {
    pub(super) fn new(store: Arc<Embedded>) -> Self {
        Self { store, lost: Arc::default(), watching: OnceLock::new() }
    }

    pub(super) fn present(&self) -> bool {
        self.store.leader().is_some()
    }

    pub(super) fn is_learner(&self) -> bool {
        self.store.is_learner()
    }

    /// Resolves once there has been no leader for too long.
    pub(super) fn lost(&self) -> WaitForCancellationFutureOwned {
        self.watching.get_or_init(|| {
            let timeout = ELECTION_TIMEOUTS * self.store.config.cluster.election_timeout;
            base::task::spawn(watch(Arc::downgrade(&self.store), Arc::clone(&self.lost), timeout));
        });
        token(&self.lost).clone().cancelled_owned()
    }
}

fn token(lost: &Mutex<CancellationToken>) -> std::sync::MutexGuard<'_, CancellationToken> {
    lost.lock().expect("no code panics while it holds the token")
}

/// Runs until the store is gone.
async fn watch(
    store: std::sync::Weak<Embedded>,
    lost: Arc<Mutex<CancellationToken>>,
    timeout: Duration,
) {
    let Some(mut leadership) = store.upgrade().map(|store| store.leadership()) else { return };
    drop(store);
    loop {
        if leadership.wait_for(|now| now.leader.is_none()).await.is_err() {
            return;
        }
        let back = leadership.wait_for(|now| now.leader.is_some());
        match tokio::time::timeout(timeout, back).await {
            Ok(Ok(_)) => continue,
            Ok(Err(_)) => return,
            Err(_) => {}
        }
        std::mem::take(&mut *token(&lost)).cancel();
        // Streams opened before there is a leader again are refused at once.
        if leadership.wait_for(|now| now.leader.is_some()).await.is_err() {
            return;
        }
    }
}
