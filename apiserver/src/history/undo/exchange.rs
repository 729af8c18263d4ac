//! The reclaim policies of two volumes between which a claim changes
//! ([design](../../../../docs/design/history.md#restored-files)).
//!
//! A restore parks the volume that is not in use. When its claim returns, the volume of the replaced claim is parked
//! first, and the returning one gets its policy back last. So a crash can only leave a volume retained.

use std::collections::HashSet;
use std::time::Duration;

use apiserver_core::registry::{Origin, Registry, WriteOptions};
use objects::fields::{entry, text};
use resources::Status;
use serde_json::Value;
use tokio::time::Instant;

use super::form;
use super::perform::Performer;
use super::plan::{Planned, Work};
use super::storage::{CLAIMS, VOLUMES, goes_with_claim};
use crate::history::api::{Object, PARKED, UNUSED};

const POLICY: &str = "persistentVolumeReclaimPolicy";
/// Time for the binder to bind the next returning volume. After it there is a warning, and the volume keeps the policy
/// `Retain`.
const BIND_TIMEOUT: Duration = Duration::from_secs(10);
const PAUSE: Duration = Duration::from_millis(20);

/// The volume that is reserved for this very claim. A claim's author may name any other, and a restore any UID.
fn volume_of(registry: &Registry, claim: &Value) -> Result<Option<Value>, Status> {
    let volume = registry.cached("", VOLUMES, "", text(claim, "spec.volumeName"))?;
    Ok(volume.filter(|it| {
        ["namespace", "name", "uid"]
            .iter()
            .all(|field| it["spec"]["claimRef"][field] == claim["metadata"][field])
    }))
}

fn is_parked(volume: &Value) -> bool {
    entry(volume, "metadata.annotations", PARKED).is_some()
}

/// The parked volume of the claim that a step creates.
fn incoming(registry: &Registry, planned: &Planned) -> Result<Option<Value>, Status> {
    let Work::Create { object: claim, .. } = &planned.work else { return Ok(None) };
    if !planned.step.object.is("", CLAIMS) || planned.step.error.is_some() {
        return Ok(None);
    }
    let volume = volume_of(registry, claim)?;
    Ok(volume.filter(is_parked))
}

/// The volume that a step has to park, since it would be deleted with the claim that makes way for a parked one.
pub(super) fn outgoing(registry: &Registry, planned: &Planned) -> Result<Option<Value>, Status> {
    if incoming(registry, planned)?.is_none() {
        return Ok(None);
    }
    let Object { namespace, name, .. } = &planned.step.object;
    let Some(present) = registry.cached("", CLAIMS, namespace, name)? else { return Ok(None) };
    Ok(volume_of(registry, &present)?.filter(goes_with_claim))
}

/// The names of the volumes whose policies a step changes.
pub(super) fn exchanged(registry: &Registry, planned: &Planned) -> Result<Vec<String>, Status> {
    let pair = incoming(registry, planned)?.into_iter().chain(outgoing(registry, planned)?);
    Ok(pair.map(|volume| text(&volume, "metadata.name").to_owned()).collect())
}

/// Keeps the other steps of a plan away from the volumes that it exchanges.
pub(super) fn reserve_volumes(registry: &Registry, all: &mut [Planned]) -> Result<(), Status> {
    let mut names = HashSet::new();
    for planned in all.iter() {
        names.extend(exchanged(registry, planned)?);
    }
    for planned in all {
        if planned.step.object.is("", VOLUMES) && names.contains(&planned.step.object.name) {
            planned.skip();
            planned.step.conflict = None;
            planned.step.notes.push("it stays with its files".to_owned());
        }
    }
    Ok(())
}

impl Performer<'_> {
    /// Comes before the deletion of the claim that the step replaces.
    pub(super) async fn park_outgoing(&self, planned: &Planned) -> Result<(), Status> {
        let Some(volume) = outgoing(&self.call.state.registry, planned)? else { return Ok(()) };
        let park = |present: &Value| {
            let mut parked = present.clone();
            parked["metadata"]["annotations"][PARKED] = "true".into();
            parked["spec"][POLICY] = "Retain".into();
            Ok(parked)
        };
        self.update_volume(&volume, &park).await
    }

    /// Comes just before a claim's creation, from which on no other restore may free its volume.
    pub(super) async fn mark_used(&self, claim: &Value) -> Result<(), Status> {
        let volume = volume_of(&self.call.state.registry, claim)?;
        let Some(volume) = volume.filter(|it| entry(it, "metadata.labels", UNUSED).is_some())
        else {
            return Ok(());
        };
        let mark = |present: &Value| {
            if goes_with_claim(present) {
                return Err(Status::bad_request(
                    "another restore of the same claim has freed its volume",
                ));
            }
            let mut used = present.clone();
            form::remove(&mut used, "metadata.labels", &[UNUSED]);
            Ok(used)
        };
        self.update_volume(&volume, &mark).await
    }

    /// Comes after the writes of these steps.
    pub(super) async fn unpark_incoming(&self, stage: &[Planned], warnings: &mut Vec<String>) {
        let mut deadline = Instant::now() + BIND_TIMEOUT;
        for planned in stage {
            if let Err(status) = self.unpark(planned, &mut deadline).await {
                warnings.push(format!(
                    "the volume of {} keeps the reclaim policy Retain: {}",
                    planned.step.object, status.message
                ));
            }
        }
    }

    async fn unpark(&self, planned: &Planned, deadline: &mut Instant) -> Result<(), Status> {
        let is_bound = |volume: &Value| text(volume, "status.phase") == "Bound";
        let unpark = |present: &Value| {
            // The provisioner would delete a volume that still counts as released.
            if !is_bound(present) {
                return Err(Status::unavailable("it is not bound yet".to_owned()));
            }
            let mut used = present.clone();
            form::remove(&mut used, "metadata.annotations", &[PARKED]);
            used["spec"][POLICY] = "Delete".into();
            Ok(used)
        };
        while let Some(volume) = incoming(&self.call.state.registry, planned)? {
            if is_bound(&volume) || Instant::now() >= *deadline {
                self.update_volume(&volume, &unpark).await?;
                *deadline = Instant::now() + BIND_TIMEOUT;
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        Ok(())
    }

    /// The write is a change of its own, so that no undo of the exchange reverts a policy at the wrong moment.
    async fn update_volume(
        &self,
        volume: &Value,
        change: &(dyn Fn(&Value) -> Result<Value, Status> + Sync),
    ) -> Result<(), Status> {
        let name = Object {
            resource: VOLUMES.to_owned(),
            kind: "PersistentVolume".to_owned(),
            name: text(volume, "metadata.name").to_owned(),
            ..Object::default()
        };
        let origin = Origin { verb: "update", batch: rand::random(), undoes: 0, ..self.origin };
        let apart = Performer { call: self.call, origin, options: WriteOptions::default() };
        let kind = apart.present_kind(&name).await?;
        // An administrator may just have retained the volume, or given it to another claim.
        let if_unchanged = |present: &Value| {
            let is_same =
                ["metadata.uid", "spec.claimRef.uid", "spec.persistentVolumeReclaimPolicy"]
                    .iter()
                    .all(|path| text(present, path) == text(volume, path));
            if !is_same || is_parked(present) != is_parked(volume) {
                return Err(Status::modified(kind.target(&name.name)));
            }
            change(present)
        };
        apart.update(&kind, &name, &mut Vec::new(), &if_unchanged).await.map(drop)
    }
}
