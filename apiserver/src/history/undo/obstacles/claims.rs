//! The replacement of claims that pods use.
//!
//! The claims are deleted first, so that no further pod is scheduled with them, and then their pods. The wanted claims
//! take the names while those pods are still ending, before a StatefulSet would make empty ones.

use std::collections::BTreeMap;

use apiserver_core::call::Call;
use futures::StreamExt;
use objects::fields::number;
use resources::Status;
use serde_json::Value;

use super::pods::{cached, holders, name_of, workload_of};
use crate::history::api::{Object, Step, Task};
use crate::history::readiness::is_active;
use crate::history::rights::{Rights, path_of};
use crate::history::states::uid;
use crate::history::undo::form;
use crate::history::undo::perform::{Performer, WORKERS};
use crate::history::undo::plan::{Planned, Work};
use crate::history::undo::quota;
use crate::history::undo::renewed::{Renewed, renew_uid};
use crate::history::undo::storage::CLAIMS;

const PROTECTION: &str = "kubernetes.io/pvc-protection";
/// The longest grace period of a pod without a controller, which the same request has to create again.
const BARE_GRACE_SECONDS: i64 = 5;

/// The UID of the claim that a step replaces.
fn replaced(planned: &Planned) -> Option<&str> {
    let Work::Create { replaces, .. } = &planned.work else { return None };
    replaces
        .as_deref()
        .filter(|_| planned.step.object.is("", CLAIMS) && planned.step.error.is_none())
}

async fn require_stop(rights: &mut Rights<'_>, pod: &Value) -> Result<(), Status> {
    let name = name_of(pod);
    let creates = (!form::has_controller(pod)).then_some("create");
    for verb in ["get", "delete"].into_iter().chain(creates) {
        rights.require(verb, path_of(&name, verb)).await?;
    }
    Ok(())
}

/// The steps that show the pods which the replacement of claims stops.
pub(super) async fn stopped_pods(call: &Call, all: &[Planned]) -> Result<Vec<Step>, Status> {
    let mut rights = Rights::of(call);
    let mut steps = BTreeMap::new();
    for planned in all {
        if replaced(planned).is_none() {
            continue;
        }
        let claim = &planned.step.object;
        for pod in holders(&call.state.registry, claim)? {
            rights.require("update", path_of(claim, "update")).await?;
            if !is_active(&pod) {
                continue;
            }
            require_stop(&mut rights, &pod).await?;
            let mut step = Step { task: Task::Delete, object: name_of(&pod), ..Step::default() };
            step.notes.push(format!("it uses the present claim {}, and is made anew", claim.name));
            if !form::has_controller(&pod) {
                step.is_restart = true;
                step.conflict = Some(format!(
                    "it has no controller, so it gets {BARE_GRACE_SECONDS} s to end and is created again"
                ));
            } else if workload_of(&pod).is_none() {
                step.conflict = Some("its controller may count that as a failure".to_owned());
            }
            steps.insert(step.object.clone(), step);
        }
    }
    Ok(steps.into_values().collect())
}

impl Performer<'_> {
    /// Deletes all claims that these steps replace, before a pod with two of them is made anew, and restarts their
    /// pods that have no controller. Returns the first revision.
    pub(in crate::history::undo) async fn retire_claims(
        &self,
        stage: &[Planned],
        renewed: &mut Renewed,
        warnings: &mut Vec<String>,
    ) -> Result<Option<i64>, Status> {
        let mut first = None;
        let mut bare = BTreeMap::new();
        for planned in stage {
            let Some(present) = replaced(planned) else { continue };
            self.park_outgoing(planned).await?;
            let known = self.call.state.registry.storage.known_revision();
            let revision = self.delete(&planned.step.object, present, None, warnings).await?;
            first = first.or((revision > known).then_some(revision));
            for pod in holders(&self.call.state.registry, &planned.step.object)? {
                if is_active(&pod) && !form::has_controller(&pod) {
                    bare.insert(name_of(&pod), pod);
                }
            }
        }
        let bare: Vec<Value> = bare.into_values().collect();
        let restarts = futures::stream::iter(0..bare.len()).map(|at| self.restart(&bare[at]));
        // A failure must not drop the restarts that are halfway.
        let outcomes: Vec<_> = restarts.buffered(WORKERS).collect().await;
        for (pod, outcome) in bare.iter().zip(&outcomes) {
            if let Ok(present) = outcome {
                renewed.insert(uid(pod), present);
            }
        }
        outcomes.into_iter().find_map(Result::err).map_or(Ok(first), Err)
    }

    /// Returns the UID that the pod has afterwards.
    async fn restart(&self, pod: &Value) -> Result<String, Status> {
        require_stop(&mut Rights::of(self.call), pod).await?;
        let name = name_of(pod);
        let kind = self.present_kind(&name).await?;
        // Only the stored form has the field managers, which tell whether the user has chosen the node.
        let Some(entry) = kind.cache.get(&kind.suffix(&name.namespace, &name.name)) else {
            return Ok(uid(pod).to_owned());
        };
        let mut again = serde_json::from_slice(&entry.value()?).unwrap_or_else(|_| pod.clone());
        form::revive(&name, false, &mut again);
        // The pod itself still has its share of a quota.
        if let Err(status) = self.rehearsal().rehearse_replacement(&name, &again).await
            && !quota::is_exceeded(&status)
        {
            return Err(status);
        }
        // Without a grace period, the removal would not be the kubelet's confirmation.
        let grace = number(pod, "spec.terminationGracePeriodSeconds").clamp(1, BARE_GRACE_SECONDS);
        let warnings = &mut Vec::new();
        self.delete(&name, uid(pod), Some(grace), warnings).await?;
        self.wait_for_removal(&name, uid(pod)).await?;
        let lingers =
            cached(&self.call.state.registry, &name)?.is_some_and(|it| uid(&it) == uid(pod));
        if lingers {
            renew_uid(&mut again);
            self.delete(&name, uid(pod), Some(0), warnings).await?;
        }
        self.create(&name, &again, Some(uid(pod).to_owned()), warnings).await?;
        Ok(uid(&again).to_owned())
    }

    /// Frees the name of a deleted claim. Its pods end on the volume that they have mounted.
    pub(in crate::history::undo) async fn release_claim(
        &self,
        claim: &Object,
        present: &str,
        warnings: &mut Vec<String>,
    ) -> Result<(), Status> {
        let registry = &self.call.state.registry;
        registry.catch_up().await?;
        let pods = holders(registry, claim)?;
        if pods.is_empty() {
            return Ok(());
        }
        let mut rights = Rights::of(self.call);
        rights.require("update", path_of(claim, "update")).await?;
        for pod in &pods {
            if is_active(pod) && form::has_controller(pod) {
                require_stop(&mut rights, pod).await?;
                self.delete(&name_of(pod), uid(pod), None, warnings).await?;
            }
        }
        self.drop_finalizers(claim, present, Some(PROTECTION), warnings).await
    }
}
