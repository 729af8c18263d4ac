//! The reconcile of one budget.

use std::time::Duration;

use client::cache::Term;
use client::light::Pod;
use objects::selector::LabelSelector;

use super::object::Budget;
use super::plan::{allowing, needs_scale, plan};
use super::scale;
use crate::context::Context;
use crate::error::Result;
use crate::kit::owner::controller_of;
use crate::kit::{Controller, Reconciler, Requeue, Session, pace, versions};
use crate::objects::{Light, ReplicaSet};

/// Interval of attempts while a scale cannot be read.
const RETRY: Duration = Duration::from_secs(30);

pub async fn run(context: Context) {
    Controller::new(&context, Budgets)
        .watches::<Pod>(|delta, api| {
            for pod in versions(delta) {
                let selects = |budget: &Budget| selector(budget).matches(|key| pod.label(key));
                api.queue_selecting(by_selector, pod, selects);
            }
        })
        .reads::<ReplicaSet>()
        .run()
        .await;
}

fn selector(budget: &Budget) -> LabelSelector {
    LabelSelector::from_object(budget.spec.selector.as_ref())
        .unwrap_or_else(|_| LabelSelector::nothing())
}

fn by_selector(budget: &Budget) -> Vec<Term> {
    Term::selector(budget.namespace(), &Term::required(budget.namespace(), &selector(budget)))
}

struct Budgets;

impl Reconciler for Budgets {
    type Object = Budget;
    const ACCOUNT: &'static str = super::ACCOUNT;
    const SOURCE: &'static str = "controllermanager";

    async fn reconcile(&self, api: &Session, budget: &Budget) -> Result<Requeue> {
        let pods = api.cache::<Pod>().selected(budget.namespace(), &selector(budget));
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
            Err(error) => return close(api, budget, &error.message()).await,
        };
        api.set_status(budget, &budget.status, &plan.status).await?;
        for pod in &plan.overdue {
            let message = format!("Evicted under the budget {}, but not deleted", budget.name());
            api.warning(&**pod, "NotDeleted", &message);
        }
        pace(pods.len()).await;
        Ok(plan.recheck)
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
