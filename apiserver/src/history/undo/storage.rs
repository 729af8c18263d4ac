//! The part of a plan that decides about the data of claims and volumes.

use std::collections::HashSet;

use objects::fields::{entry, items, text};
use objects::local_volume::{self, BIN, HOLLOW, PROVISIONED_BY, SHARED_BY};
use resources::Status;
use serde_json::Value;

use super::plan::{Planned, Work};
use super::relations::{Relations, names};
use super::{exchange, form, places};
use crate::history::api::Task;
use crate::history::volumes::{bin_of, purges_of};

pub(super) const CLAIMS: &str = "persistentvolumeclaims";
pub(super) const VOLUMES: &str = "persistentvolumes";
/// The node of a local volume.
const HOST: &str = "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions/0/values/0";

impl Relations<'_> {
    pub(super) fn settle_storage(&self, all: &mut [Planned]) -> Result<(), Status> {
        let left =
            all.iter().filter(|it| it.step.object.is("", CLAIMS) && it.step.task == Task::Skip);
        let left = HashSet::<_>::from_iter(
            left.map(|it| (it.step.object.namespace.clone(), it.step.object.name.clone())),
        );
        for planned in all.iter_mut().filter(|it| it.step.object.is("", VOLUMES)) {
            self.follow_data(planned)?;
            self.keep_retained(planned)?;
            self.settle_volume(planned, &left)?;
        }
        let returning = names(all, |planned| planned.step.task == Task::Restore);
        for planned in all.iter_mut() {
            if planned.step.object.is("", CLAIMS) {
                self.settle_claim(planned, &returning)?;
            }
            if planned.deleted_uid().is_some() {
                self.note_released(planned)?;
            }
        }
        self.guard_adopted_claims(all)?;
        if self.with_data.is_none() {
            places::guard(self.registry, all)?;
        }
        exchange::reserve_volumes(self.registry, all)
    }

    /// Makes a conflict of deleting a StatefulSet that owns an older claim, and notes a newer one, unless that claim has a
    /// step of its own.
    fn guard_adopted_claims(&self, all: &mut [Planned]) -> Result<(), Status> {
        const CREATED: &str = "metadata.creationTimestamp";
        let Some(claims) = self.registry.resource("", CLAIMS) else { return Ok(()) };
        let written: HashSet<(String, String)> = all
            .iter()
            .filter(|it| it.step.object.is("", CLAIMS) && it.step.writes())
            .map(|it| (it.step.object.namespace.clone(), it.step.object.name.clone()))
            .collect();
        for Planned { step, .. } in all {
            if step.task != Task::Delete || !step.object.is("apps", "statefulsets") {
                continue;
            }
            let namespace = &step.object.namespace;
            let set = self.registry.cached("apps", "statefulsets", namespace, &step.object.name)?;
            let set = set.unwrap_or_default();
            for cached in claims.cached_in(namespace) {
                let claim = cached.object()?.unwrap_or_default();
                let name = cached.name();
                let owners = items(&claim, "metadata.ownerReferences");
                if owners.iter().any(|owner| owner["uid"] == set["metadata"]["uid"])
                    && !written.contains(&(namespace.clone(), name.to_owned()))
                {
                    if text(&claim, CREATED) < text(&set, CREATED) {
                        step.conflict =
                            Some(format!("the older claim {name} would be deleted with it"));
                    } else {
                        step.notes.push(format!("its claim {name} is deleted with it"));
                    }
                }
            }
        }
        Ok(())
    }

    /// Gives a volume whose node is gone to the oldest node with its data in the bin. The nodes of one machine share a bin.
    fn follow_data(&self, planned: &mut Planned) -> Result<(), Status> {
        let Work::Create { object: volume, .. } = &mut planned.work else { return Ok(()) };
        if local_volume::host(volume).is_none() || self.node_of(volume)?.is_some() {
            return Ok(());
        }
        let Some(nodes) = self.registry.resource("", "nodes") else { return Ok(()) };
        let mut heirs = Vec::new();
        for node in nodes.cache.snapshot(0).objects.values() {
            let node = node.object()?.unwrap_or_default();
            if bin_of(self.registry, &node)?.contains_key(&planned.step.object.name) {
                heirs.push(node);
            }
        }
        if let Some(heir) = heirs.iter().min_by_key(|node| text(node, "metadata.creationTimestamp"))
            && let Some(host) = volume.pointer_mut(HOST)
        {
            *host = text(heir, "metadata.name").into();
            if let Some(holder) = volume["metadata"]["annotations"].get_mut(SHARED_BY) {
                *holder = text(heir, "metadata.name").into();
            }
        }
        Ok(())
    }

    /// Leaves a retained volume as it is where the step would hide its files, or let the provisioner delete them.
    fn keep_retained(&self, planned: &mut Planned) -> Result<(), Status> {
        let Some(present) = self.volume(&planned.step.object.name)? else { return Ok(()) };
        let endangers_files = match &planned.work {
            Work::Delete { .. } => local_volume::host(&present).is_some(),
            Work::Revert { before, .. } => {
                goes_with_claim(before) && text(&present, "status.phase") != "Bound"
            }
            Work::Create { .. } | Work::Nothing | Work::Wait => false,
        };
        if endangers_files && text(&present, "spec.persistentVolumeReclaimPolicy") == "Retain" {
            planned.skip();
            planned.step.conflict = None;
            planned
                .step
                .notes
                .push("it stays with its files, and with the reclaim policy Retain".to_owned());
        }
        Ok(())
    }

    /// `left` has the claims that do not come back.
    fn settle_volume(
        &self,
        planned: &mut Planned,
        left: &HashSet<(String, String)>,
    ) -> Result<(), Status> {
        let name = planned.step.object.name.clone();
        let is_left = |volume| {
            let [namespace, name] = ["spec.claimRef.namespace", "spec.claimRef.name"]
                .map(|it| text(volume, it).to_owned());
            left.contains(&(namespace, name))
        };
        let volume = match &planned.work {
            Work::Create { object, .. } if self.is_retained(object) => return Ok(()),
            Work::Create { object, .. } => Some(object).filter(|volume| !is_left(volume)),
            // Deleted before its claim, a provisioner's volume could leave its storage behind.
            Work::Delete { .. } if self.volume(&name)?.is_some_and(|it| goes_with_claim(&it)) => {
                None
            }
            Work::Delete { .. } | Work::Revert { .. } | Work::Nothing | Work::Wait => return Ok(()),
        };
        let Some(volume) = volume else {
            planned.skip();
            planned.step.conflict = None;
            planned.step.notes.push("it goes with its claim".to_owned());
            return Ok(());
        };
        let (host, node) = (local_volume::host(volume), self.node_of(volume)?.unwrap_or_default());
        let bin = bin_of(self.registry, &node)?;
        let is_in_bin = bin.contains_key(&name) && !purges_of(&node).any(|purged| purged == name);
        let outcome = match (host, self.with_data.is_some_and(|all| all.contains(&name)), is_in_bin)
        {
            (_, true, false) => return Ok(()),
            (_, true, true) => {
                Ok("a bin has its later files, which `coracle undo` would bring back instead"
                    .to_owned())
            }
            // An earlier release has restored a backup under the volume's own name.
            (Some(_), false, true) if bin.contains_key(&format!("{name}.replaced")) => {
                planned.step.loss = Some(format!(
                    "it returns with a backup's files; `coracle history copy {name}.replaced DIR` gets those that they replaced"
                ));
                return Ok(());
            }
            (Some(host), false, true) => {
                Ok(format!("its data returns from the bin of node {host}"))
            }
            (Some(host), false, false) => Err(format!("its data is not in the bin of node {host}")),
            (None, false, _) if is_hollow(volume) => return Ok(()),
            (None, false, _) => Err("its provisioner has deleted its storage".to_owned()),
        };
        match outcome {
            Ok(note) => planned.step.notes.push(note),
            Err(loss) => {
                planned.skip();
                planned.step.loss = Some(loss);
            }
        }
        Ok(())
    }

    fn settle_claim(
        &self,
        planned: &mut Planned,
        returning: &HashSet<(String, String)>,
    ) -> Result<(), Status> {
        let Work::Create { object: claim, replaces } = &mut planned.work else { return Ok(()) };
        let (name, is_taken) = (text(claim, "spec.volumeName").to_owned(), replaces.is_some());
        let is_returning = returning.contains(&(VOLUMES.to_owned(), name.clone()));
        let fate = match self.volume(&name)? {
            _ if is_returning => None,
            None if name.is_empty() => is_taken.then_some("had no volume"),
            None => Some("has lost its volume"),
            Some(volume) => match text(&volume, "spec.claimRef.uid") {
                "" => None,
                holder if holder != text(claim, "metadata.uid") => {
                    Some("has lost its volume to another")
                }
                _ if goes_with_claim(&volume) && !self.is_stuck(&volume) => {
                    planned.work = Work::Wait;
                    return Ok(());
                }
                _ => None,
            },
        };
        match fate {
            // No data goes in exchange for none.
            Some(fate) if is_taken => {
                planned.skip();
                (planned.step.conflict, planned.step.loss) =
                    (None, Some(format!("it {fate}, so the present claim stays")));
            }
            Some(fate) => {
                form::unbind(claim);
                planned.step.loss = Some(format!("it {fate}, so it comes back empty"));
            }
            None => {}
        }
        Ok(())
    }

    /// Tells what becomes of the data of a claim that the step deletes, or of those in a namespace.
    fn note_released(&self, planned: &mut Planned) -> Result<(), Status> {
        if let Some(volume) = exchange::outgoing(self.registry, planned)? {
            let name = text(&volume, "metadata.name");
            planned.step.notes.push(format!("its present files stay in the volume {name}"));
            return Ok(());
        }
        let (object, Some(claims)) = (&planned.step.object, self.registry.resource("", CLAIMS))
        else {
            return Ok(());
        };
        let deleted = match (&*object.group, &*object.resource) {
            ("", "namespaces") => claims.cached_in(&object.name),
            ("", CLAIMS) => {
                Vec::from_iter(claims.cache.get(&claims.suffix(&object.namespace, &object.name)))
            }
            _ => return Ok(()),
        };
        for claim in deleted {
            let volume =
                self.volume(text(&claim.object()?.unwrap_or_default(), "spec.volumeName"))?;
            let Some(volume) = volume.filter(|it| goes_with_claim(it) && !is_hollow(it)) else {
                continue;
            };
            // A restore retains the volumes that it lists before it replaces their claims.
            if self
                .with_data
                .is_some_and(|all| all.iter().any(|it| volume["metadata"]["name"] == *it))
            {
                continue;
            }
            let has_bin = self
                .node_of(&volume)?
                .is_some_and(|it| entry(&it, "metadata.annotations", BIN).is_some());
            let data = format!("the present data of the claim {}", claim.name());
            match has_bin {
                true => planned.step.notes.push(format!("{data} goes to its node's bin")),
                false => planned.step.loss = Some(format!("{data} is deleted for good")),
            }
        }
        Ok(())
    }

    /// True if a deleted volume's data has stayed. A restore has looked at the local ones.
    fn is_retained(&self, volume: &Value) -> bool {
        !goes_with_claim(volume)
            && (self.with_data.is_none() || local_volume::host(volume).is_none())
    }

    fn is_stuck(&self, volume: &Value) -> bool {
        text(volume, "status.phase") != "Bound"
            && form::is_before(text(volume, "status.lastPhaseTransitionTime"), self.stuck_before)
    }

    fn node_of(&self, volume: &Value) -> Result<Option<Value>, Status> {
        let host = local_volume::host(volume).unwrap_or_default();
        Ok(self.registry.cached("", "nodes", "", host)?)
    }

    fn volume(&self, name: &str) -> Result<Option<Value>, Status> {
        Ok(self.registry.cached("", VOLUMES, "", name)?)
    }
}

pub(super) fn is_hollow(volume: &Value) -> bool {
    entry(volume, "metadata.annotations", PROVISIONED_BY) == Some(HOLLOW)
}

/// True for a volume that a provisioner deletes once its claim is gone.
pub(super) fn goes_with_claim(volume: &Value) -> bool {
    text(volume, "spec.persistentVolumeReclaimPolicy") == "Delete"
        && !text(volume, "spec.claimRef.uid").is_empty()
        && entry(volume, "metadata.annotations", PROVISIONED_BY).is_some()
}
