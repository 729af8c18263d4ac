//! The part of a plan that depends on other objects: namespaces, definitions, owners, volumes and addresses.

use std::collections::{HashMap, HashSet};

use objects::fields::{entry, items, text};
use objects::local_volume::{self, HOLLOW, PROVISIONED_BY};
use resources::Status;
use serde_json::Value;

use super::form::{self, DEFINITIONS};
use super::plan::{Planned, Work};
use crate::history::api::{Object, Task};
use crate::history::volumes::{bin_of, purges_of};
use crate::registry::{Registry, is_deleting};

const CLAIMS: &str = "persistentvolumeclaims";
const VOLUMES: &str = "persistentvolumes";

/// The caches have reached the revision at which the wishes were read.
pub(super) struct Relations<'a> {
    pub registry: &'a Registry,
    /// Local volumes whose data is in place.
    pub with_data: &'a [String],
    pub force: bool,
}

/// The namespace and the definition that an object needs: group, resource and name.
pub(super) fn containers(object: &Object) -> [(&'static str, &'static str, String); 2] {
    let definition = format!("{}.{}", object.resource, object.group);
    [("", "namespaces", object.namespace.clone()), (DEFINITIONS.0, DEFINITIONS.1, definition)]
}

/// The resources and names of the cluster's objects of which `holds` is true.
fn names(all: &[Planned], holds: impl Fn(&Planned) -> bool) -> HashSet<(String, String)> {
    let chosen = all.iter().filter(|it| it.step.object.namespace.is_empty() && holds(it));
    chosen.map(|it| (it.step.object.resource.clone(), it.step.object.name.clone())).collect()
}

impl Relations<'_> {
    pub fn settle(&self, all: &mut [Planned]) -> Result<(), Status> {
        self.settle_containers(all)?;
        self.settle_volumes(all)?;
        self.settle_claims(all)?;
        self.settle_owners(all)?;
        self.settle_services(all)
    }

    fn settle_containers(&self, all: &mut [Planned]) -> Result<(), Status> {
        let returning = names(all, |planned| planned.uid.is_some());
        let leaving = names(all, |planned| planned.step.task == Task::Delete);
        for planned in all {
            let object = &planned.step.object;
            let is_served = self.registry.resource(&object.group, &object.resource).is_some();
            let needed = [!object.namespace.is_empty(), !is_served];
            for ((group, resource, name), is_needed) in containers(object).into_iter().zip(needed) {
                let key = (resource.to_owned(), name.clone());
                if leaving.contains(&key) {
                    planned.skip();
                    (planned.step.conflict, planned.step.error, planned.step.loss) =
                        (None, None, None);
                    planned.step.notes.push(format!("it goes with {name}"));
                } else if is_needed && matches!(planned.work, Work::Create { .. }) {
                    match self.registry.cached(group, resource, "", &name)? {
                        Some(container) if is_deleting(&container) => planned.work = Work::Wait,
                        None if !returning.contains(&key) => {
                            let error =
                                format!("{resource}/{name} is missing; bring that back first");
                            planned.step.error = Some(error);
                        }
                        Some(_) | None => {}
                    }
                }
            }
        }
        Ok(())
    }

    fn settle_volumes(&self, all: &mut [Planned]) -> Result<(), Status> {
        for planned in all.iter_mut().filter(|it| it.step.object.is("", VOLUMES)) {
            let name = planned.step.object.name.clone();
            let volume = match &planned.work {
                Work::Create { object, .. } => object,
                // Deleted before its claim, a provisioner's volume could leave its storage behind.
                Work::Delete { .. }
                    if self.volume(&name)?.is_some_and(|it| goes_with_claim(&it)) =>
                {
                    planned.skip();
                    planned.step.conflict = None;
                    planned.step.notes.push("it goes with its claim".to_owned());
                    continue;
                }
                Work::Delete { .. } | Work::Revert { .. } | Work::Nothing | Work::Wait => continue,
            };
            if !goes_with_claim(volume) || self.with_data.contains(&name) {
                continue;
            }
            let loss = match local_volume::host(volume) {
                Some(host) => match self.registry.cached("", "nodes", "", host)? {
                    Some(node)
                        if bin_of(&node).contains_key(&name)
                            && !purges_of(&node).any(|it| it == name) =>
                    {
                        planned
                            .step
                            .notes
                            .push(format!("its data returns from the bin of node {host}"));
                        continue;
                    }
                    _ => format!("its data is not in the bin of node {host}"),
                },
                None if entry(volume, "metadata.annotations", PROVISIONED_BY) == Some(HOLLOW) => {
                    continue;
                }
                None => "its provisioner has deleted its storage".to_owned(),
            };
            planned.skip();
            planned.step.loss = Some(loss);
        }
        Ok(())
    }

    fn settle_claims(&self, all: &mut [Planned]) -> Result<(), Status> {
        let returning = names(all, |planned| planned.step.task == Task::Restore);
        for planned in all.iter_mut().filter(|it| it.step.object.is("", CLAIMS)) {
            let Work::Create { object: claim, replaces } = &mut planned.work else { continue };
            if replaces.is_some()
                && let Some(pod) = self.user_of(&planned.step.object)?
            {
                planned.step.error =
                    Some(format!("the pod {pod} uses the present claim; stop that first"));
            }
            let name = text(claim, "spec.volumeName").to_owned();
            if name.is_empty() || returning.contains(&(VOLUMES.to_owned(), name.clone())) {
                continue;
            }
            let volume = self.volume(&name)?;
            let holder = volume.as_ref().map(|volume| text(volume, "spec.claimRef.uid"));
            let fate = match (holder, &volume) {
                (Some(holder), Some(volume)) if holder == text(claim, "metadata.uid") => {
                    if goes_with_claim(volume) && !self.force {
                        planned.work = Work::Wait;
                    }
                    continue;
                }
                (Some(""), _) => continue,
                (Some(_), _) => "belongs to another claim now",
                (None, _) => "is gone",
            };
            form::unbind(claim);
            planned.step.loss = Some(format!("its volume {fate}, so it comes back empty"));
        }
        Ok(())
    }

    /// Sorts the references of each object into those that it is created with, that follow, and that are dropped.
    fn settle_owners(&self, all: &mut [Planned]) -> Result<(), Status> {
        let planned_uids = HashSet::<String>::from_iter(all.iter().filter_map(|it| it.uid.clone()));
        for planned in all.iter_mut().filter(|planned| !planned.owners.is_empty()) {
            let (later, others): (Vec<_>, Vec<_>) = planned
                .owners
                .drain(..)
                .partition(|owner| planned_uids.contains(text(owner, "uid")));
            planned.owners = later;
            let Work::Create { object, .. } = &mut planned.work else {
                if planned.step.task == Task::Keep && !planned.owners.is_empty() {
                    planned.step.task = Task::Restore;
                    planned.step.notes.push("it only lacks its owner".to_owned());
                }
                continue;
            };
            let (mut alive, mut gone) = (Vec::new(), None);
            for owner in others {
                match self.is_alive(&owner, &planned.step.object.namespace)? {
                    true => alive.push(owner),
                    false => {
                        gone = Some(format!("{} {}", text(&owner, "kind"), text(&owner, "name")))
                    }
                }
            }
            if let Some(owner) = gone.filter(|_| alive.is_empty() && planned.owners.is_empty()) {
                planned.step.conflict =
                    Some(format!("its owner {owner} is gone, so it would return without one"));
            }
            if !alive.is_empty() {
                object["metadata"]["ownerReferences"] = alive.into();
            }
        }
        Ok(())
    }

    fn settle_services(&self, all: &mut [Planned]) -> Result<(), Status> {
        let is_returning =
            |it: &Planned| it.step.object.is("", "services") && it.step.task == Task::Restore;
        let services =
            self.registry.resource("", "services").filter(|_| all.iter().any(is_returning));
        let Some(services) = services else { return Ok(()) };
        let mut holders = HashMap::new();
        for present in services.cache.snapshot(0).objects.values() {
            let service = present.object()?.unwrap_or_default();
            let uid = text(&service, "metadata.uid");
            holders.extend(form::addresses(&service).map(|it| (it.to_string(), uid.to_owned())));
        }
        for planned in all.iter_mut().filter(|planned| is_returning(planned)) {
            let Work::Create { object, replaces } = &mut planned.work else { continue };
            let is_taken = |it: &&Value| {
                holders.get(&it.to_string()).is_some_and(|by| Some(by) != replaces.as_ref())
            };
            for taken in Vec::from_iter(form::addresses(object).filter(is_taken).cloned()) {
                form::give_up(object, &taken);
                let taken = taken
                    .as_str()
                    .map_or_else(|| format!("node port {taken}"), |ip| format!("address {ip}"));
                planned.step.notes.push(format!("its {taken} is taken, so it gets another"));
            }
        }
        Ok(())
    }

    /// The name of a pod that has this claim.
    fn user_of(&self, claim: &Object) -> Result<Option<String>, Status> {
        let pods = self.registry.resource("", "pods").map(|pods| pods.cached_in(&claim.namespace));
        for pod in pods.into_iter().flatten() {
            let is_claim =
                |volume: &Value| text(volume, "persistentVolumeClaim.claimName") == claim.name;
            if items(&pod.object()?.unwrap_or_default(), "spec.volumes").iter().any(is_claim) {
                return Ok(Some(pod.name().to_owned()));
            }
        }
        Ok(None)
    }

    fn volume(&self, name: &str) -> Result<Option<Value>, Status> {
        Ok(self.registry.cached("", VOLUMES, "", name)?)
    }

    fn is_alive(&self, owner: &Value, namespace: &str) -> Result<bool, Status> {
        let group = text(owner, "apiVersion").rsplit_once('/').map_or("", |(group, _)| group);
        let served = self.registry.served();
        let kind = served
            .kinds()
            .find(|kind| kind.row.group == group && kind.row.kind == text(owner, "kind"));
        // The collector leaves the dependents of a kind that it cannot read.
        let Some(kind) = kind else { return Ok(true) };
        let present = kind.cached(namespace, text(owner, "name"))?;
        Ok(present.is_some_and(|it| it["metadata"]["uid"] == owner["uid"] && !is_deleting(&it)))
    }
}

/// True for a volume that a provisioner deletes once its claim is gone.
fn goes_with_claim(volume: &Value) -> bool {
    text(volume, "spec.persistentVolumeReclaimPolicy") == "Delete"
        && !text(volume, "spec.claimRef.uid").is_empty()
        && entry(volume, "metadata.annotations", PROVISIONED_BY).is_some()
}
