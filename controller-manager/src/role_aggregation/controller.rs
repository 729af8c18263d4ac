//! Controller that writes the rules of aggregated ClusterRoles.

use std::time::Duration;

use serde_json::json;

use super::plan::plan;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Requeue, Session, Sweeper};
use crate::objects::ClusterRole;

/// Runs until cancelled. Any role can be part of any aggregate, so each change causes a sweep.
pub async fn run(context: Context) {
    let controller = Controller::new(&context, Aggregator);
    controller.watches::<ClusterRole>(|_, api| api.queue_sweep(Duration::ZERO)).run_sweeps().await;
}

struct Aggregator;

impl Sweeper for Aggregator {
    const ACCOUNT: &'static str = "clusterrole-aggregation-controller";

    /// A role that cannot be written does not hold up the others.
    async fn sweep(&self, api: &Session) -> Result<Requeue> {
        let (all, mut outcome) = (api.cache::<ClusterRole>().list_namespace(""), Ok(None));
        for role in &all {
            let Some(rules) = plan(role, &all) else { continue };
            let version = &role.metadata.resource_version;
            let patch = json!({"metadata": {"resourceVersion": version}, "rules": rules});
            outcome = outcome.and(api.apply(Self::ACCOUNT, &**role, patch).await.map(|()| None));
        }
        outcome
    }
}
