//! Controller that deletes expired bootstrap tokens.

use std::time::Duration;

use super::plan::deletion_time;
use crate::clock::until;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{BootstrapToken, Light};

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Cleaner).run().await;
}

struct Cleaner;

impl Reconciler for Cleaner {
    type Object = BootstrapToken;
    const ACCOUNT: &'static str = "token-cleaner";
    const WORKERS: usize = 1;
    const MAX_DELAY: Duration = base::time::FOREVER;

    async fn reconcile(&self, api: &Session, token: &BootstrapToken) -> Result<Requeue> {
        let Some(due) = deletion_time(token) else { return Ok(None) };
        if let Some(left) = until(due, 0, api.now()) {
            return Ok(Some(left));
        }
        tracing::info!(secret = token.name(), "removing an expired bootstrap token");
        api.delete(token).await.map(|()| None)
    }
}
