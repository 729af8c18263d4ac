//! The end of all connections of this process to API servers, on request.
//!
//! A connection from an address that the host has lost, or from before a sleep, gets no error: it is silent
//! until its ping times out, and so are the watches on it.

use std::sync::{LazyLock, Mutex, PoisonError};

use tokio_util::sync::CancellationToken;

static CURRENT: LazyLock<Mutex<CancellationToken>> = LazyLock::new(Mutex::default);

/// Closes the connections that exist. Requests on them fail, and the next ones connect anew.
pub fn reconnect() {
    std::mem::take(&mut *CURRENT.lock().unwrap_or_else(PoisonError::into_inner)).cancel();
}

/// Runs the tasks of connections until the next [`reconnect`].
#[derive(Clone)]
pub(super) struct Executor;

impl<F: Future<Output: Send> + Send + 'static> hyper::rt::Executor<F> for Executor {
    fn execute(&self, task: F) {
        let token = CURRENT.lock().unwrap_or_else(PoisonError::into_inner).clone();
        tokio::spawn(token.run_until_cancelled_owned(task));
    }
}
