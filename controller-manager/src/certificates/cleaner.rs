//! Controller that deletes certificate requests once `clean` finds them expired.

use std::time::Duration;

use super::clean::deletion_time;
use super::request::SigningRequest;
use crate::clock::until;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Cleaner).run().await;
}

struct Cleaner;

impl Reconciler for Cleaner {
    type Object = SigningRequest;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const WORKERS: usize = 1;
    const MAX_DELAY: Duration = base::time::FOREVER;

    async fn reconcile(&self, api: &Session, csr: &SigningRequest) -> Result<Requeue> {
        let Some(due) = deletion_time(csr) else { return Ok(None) };
        if let Some(left) = until(due, 0, api.now()) {
            return Ok(Some(left));
        }
        tracing::debug!("removing an expired request");
        api.delete(csr).await.map(|()| None)
    }
}
