//! Controller that writes the rules of aggregated ClusterRoles.

use client::cache::Config as Selection;
use client::{Cache, ObjectKey, WorkQueue};
use kube::api::Patch;
use kube::{Api, Client};
use serde_json::json;

use super::plan::plan;
use crate::context::{Context, reconcile_all};
use crate::error::{Result, failed, is_not_found};
use crate::objects::{ClusterRole, Light};
use crate::write;

const CONTROLLER: &str = "clusterrole-aggregation-controller";

/// Runs until cancelled. Any role can be part of any aggregate, so the queue has one key for all.
pub async fn run(context: Context) {
    let client = context.client(CONTROLLER);
    let roles: Cache<ClusterRole> =
        Cache::start(Api::all(client.clone()), Selection::default(), context.cancel.clone());
    let queue = WorkQueue::default();
    let changed = queue.clone();
    roles.on_change(move |_| changed.add(ObjectKey::cluster("clusterroles")));
    roles.synced().await;
    reconcile_all(queue, 1, context.cancel, |_| reconcile(&client, &roles)).await;
}

/// A role that cannot be written does not hold up the others.
async fn reconcile(client: &Client, roles: &Cache<ClusterRole>) -> Result<()> {
    let all = roles.list_namespace("");
    let mut outcome = Ok(());
    for role in &all {
        let Some(rules) = plan(role, &all) else { continue };
        let (name, version) = (role.name(), &role.metadata.resource_version);
        let patch = Patch::Merge(json!({"metadata": {"resourceVersion": version}, "rules": rules}));
        let written = match write::patch::<ClusterRole>(client, "", name, &patch).await {
            Err(error) if is_not_found(&error) => Ok(()),
            result => result.map(drop).map_err(failed(|| format!("aggregate ClusterRole {name}"))),
        };
        outcome = outcome.and(written);
    }
    outcome
}
