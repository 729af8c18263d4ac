//! The reconcile of one budget.

use std::time::Duration;

use client::light::Pod;
use client::{Delta, ObjectKey};
use objects::fields::at;
use objects::selector::LabelSelector;

use super::plan::{allowing, needs_scale, plan};
use super::scale;
use crate::clock::wait;
use crate::context::Context;
use crate::error::Result;
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::objects::{Budget, Light};
use crate::owner::controller_of;

/// Interval of attempts while a scale cannot be read.
const RETRY: Duration = Duration::from_secs(30);

pub async fn run(context: Context) {
    let budgets = context.caches.lazy.of::<Budget>();
    Controller::new(&context, Budgets)
        .watches::<Pod>(move |delta, queue| {
            let new = delta.object();
            let old = if let Delta::Updated { old, .. } = delta { old } else { new };
            for budget in budgets.list_namespace(new.namespace()) {
                let selector = selector(&budget);
                if [old, new].iter().any(|pod| selector.matches(|key| pod.label(key))) {
                    queue.add(ObjectKey::of(&*budget));
                }
            }
        })
        .run()
        .await;
}

fn selector(budget: &Budget) -> LabelSelector {
    LabelSelector::from_object(at(&budget.spec, "selector"))
        .unwrap_or_else(|_| LabelSelector::nothing())
}

struct Budgets;

impl Reconciler for Budgets {
    type Object = Budget;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = "controllermanager";

    async fn reconcile(&self, api: &Session, budget: &Budget) -> Result<Requeue> {
        api.context.caches.replica_sets.synced().await;
        let (mut pods, selector) =
            (api.cache::<Pod>().list_namespace(budget.namespace()), selector(budget));
        pods.retain(|pod| selector.matches(|key| pod.label(key)));
        if pods.is_empty() {
            api.normal(budget, "NoPods", "No matching pods found");
        }
        let scaled = if needs_scale(budget) { pods.as_slice() } else { &[] };
        if scaled.iter().any(|pod| controller_of(&pod.metadata).is_none()) {
            let message = "Some selected pods have no controller, so their expected number is \
                           unknown. Set .spec.minAvailable to an integer to account for them.";
            api.warning(budget, "UnmanagedPods", message);
        }
        let plan = match scale::total(api, scaled).await {
            Ok(scale) => plan(budget, &pods, scale, api.now()),
            Err(cause) => return close(api, budget, &cause).await,
        };
        api.set_status(budget, &budget.status, &plan.status).await?;
        for pod in &plan.overdue {
            let message = format!("Evicted under the budget {}, but not deleted", budget.name());
            api.warning(&**pod, "NotDeleted", &message);
        }
        Ok(plan.recheck.map(wait))
    }
}

/// A budget that cannot be computed allows nothing.
async fn close(api: &Session, budget: &Budget, cause: &str) -> Result<Requeue> {
    let message = format!("Failed to calculate the number of expected pods: {cause}");
    api.warning(budget, "CalculateExpectedPodCountFailed", &message);
    let status = allowing(budget.status.clone(), 0, "SyncFailed", cause, api.now());
    api.set_status(budget, &budget.status, &status).await?;
    Ok(Some(RETRY))
}
