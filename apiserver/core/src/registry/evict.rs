//! Execution of evictions. One transaction marks the pod and takes the disruption from its budget; the
//! deletion follows.

use objects::fields::{at, entry, text};
use objects::selector::LabelSelector;
use resources::Status;
use resources::status::{Reason, ResourceName, Target};
use serde_json::Value;
use store_contract::CompareTarget;

use super::core::Registry;
use super::deletion::{DeleteOptions, Preconditions};
use super::scope::Scope;
use super::storage::{Commit, Committed, Companion, refused};
use super::subresources::{disrupt, is_guarded, mark_evicted};
use super::write::MAX_CONFLICTS;
use crate::cache::read_value;
use crate::kinds::Allocation;

impl Registry {
    pub async fn evict(
        &self,
        scope: &Scope<'_>,
        options: &DeleteOptions,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let key = scope.key();
        let mut pod_place = self.join_line(scope, &key).await;
        let mut budget_place = None;
        for _ in 0..MAX_CONFLICTS {
            let kv = self.storage.get(&key).await?.ok_or_else(|| scope.not_found())?;
            let (mut pod, managed) = scope.kind.decode_owned(&read_value(&kv)?)?;
            let target = Target::new(ResourceName { group: "", plural: "Pod" }, scope.name);
            options.preconditions.check(target, &pod, &kv.mod_revision.to_string())?;
            self.catch_up().await?;
            let mut budget = self.disrupted_budget(scope.namespace, &pod)?;
            if options.dry_run {
                return Ok(());
            }
            if budget_place.is_none()
                && let Some(found) = &budget
            {
                budget_place = Some(self.storage.lines.join(found.key.clone()).await);
                // The evictions ahead in the line have changed the budget.
                self.catch_up().await?;
                budget = self.disrupted_budget(scope.namespace, &pod)?;
            }
            mark_evicted(&mut pod, self.sources.now());
            let value = scope.kind.encode(&pod, &managed);
            let commit = self
                .commit_of(scope, &key, kv.mod_revision, Some(&value), Allocation::default())
                .await?;
            let committed = self
                .storage
                .commit_with(Commit { is_cleanup: true, ..commit }, Vec::from_iter(budget))
                .await;
            if let Committed::At(_) = committed.map_err(refused)? {
                drop((pod_place, budget_place));
                let uid = Some(text(&pod, "metadata.uid").to_owned());
                let preconditions = Preconditions { uid, resource_version: None };
                let options = DeleteOptions { preconditions, ..options.clone() };
                return self.delete(scope, &options, warnings).await.map(drop);
            }
            if let Some(place) = &mut pod_place {
                place.wait().await;
            }
            if let Some(place) = &mut budget_place {
                place.wait().await;
            }
        }
        Err(Status::too_many_requests("Too many evictions at once, please try again later.", 1))
    }

    /// The pod's budget after the eviction; `None` if the eviction takes nothing from any.
    fn disrupted_budget(&self, namespace: &str, pod: &Value) -> Result<Option<Companion>, Status> {
        let budgets = self.resource("policy", "poddisruptionbudgets");
        let Some(budgets) = budgets.filter(|_| is_guarded(pod)) else { return Ok(None) };
        let mut matching = Vec::new();
        for cached in budgets.cached_in(namespace) {
            let (budget, managed) = budgets.decode_owned(&cached.value()?)?;
            let selector = LabelSelector::from_object(at(&budget, "spec.selector"));
            if selector
                .is_ok_and(|selector| selector.matches(|key| entry(pod, "metadata.labels", key)))
            {
                matching.push((cached, budget, managed));
            }
        }
        let Some((cached, budget, managed)) = matching.pop() else { return Ok(None) };
        if !matching.is_empty() {
            let message = "This pod has more than one PodDisruptionBudget, which the eviction \
                           subresource does not support.";
            return Err(Status::new(500, Reason::Unknown, message));
        }
        Ok(disrupt(budget, pod, self.sources.now())?.map(|budget| Companion {
            key: budgets.key(namespace, cached.name()),
            expected: CompareTarget::ModRevision(cached.mod_revision),
            value: budgets.encode(&budget, &managed),
        }))
    }
}
