//! The volumes that get the files of a partial restore.
//!
//! Files are never written over files. Where later ones exist, in a volume or in a bin, the backup's go to a new volume
//! with a new claim. The server then only exchanges claims, which an ordinary undo takes back.

use std::collections::{BTreeSet, HashMap};

use anyhow::{Context, bail, ensure};
use apiserver::history::derived_uid;
use client::local_volume::{HOLDS_VOLUMES, TARGET};
use kubelet_lite::volume::transfer::Content;
use local::data_dir::volumes::PATH_ON_DISK;
use local::kubernetes::Api;
use objects::fields::{entry, text};
use objects::local_volume;
use serde_json::Value;

use super::identity::{self, NewVolume, RESTORED_FROM, SELECTED_NODE};
use super::parking;
use super::present::{self, POLICY};
use super::selection::{CLAIM, VOLUME, is, is_ephemeral, uses};
use crate::volumes::{Provisioned, Streams};

const ANNOTATIONS: &str = "metadata.annotations";

pub struct VolumePlanner<'a> {
    pub api: &'a Api,
    pub streams: Streams,
    /// The directories of which the backup has files.
    pub saved: BTreeSet<String>,
    /// The backup's revision.
    pub revision: i64,
    pub to_node: Option<&'a str>,
    pub is_copy: bool,
    pub force: bool,
    pub keep_files: bool,
}

#[derive(Default)]
pub struct VolumePlan {
    /// The names of the volumes whose files are on their nodes, and stay there, when the objects are written.
    pub with_data: Vec<String>,
    pub deliveries: Vec<Provisioned>,
    /// The claims of the deliveries.
    pub claims: Vec<Value>,
    /// The PersistentVolumes that this restore has named.
    pub new_volumes: Vec<Value>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Action {
    Keep,
    /// The files go into the volume that they came from.
    Fill,
    /// The files go into a new volume.
    Renew,
}

/// The present state of the volume that the files came from.
#[derive(Clone, Copy, Debug)]
struct Observed {
    content: Content,
    /// True if it is in a bin, or on its way there.
    is_released: bool,
}

impl Observed {
    fn action(self, may_replace: bool) -> Action {
        match self.content {
            _ if self.is_released => Action::Renew,
            Content::Empty | Content::Files if may_replace => Action::Renew,
            Content::Missing | Content::Empty => Action::Fill,
            Content::Files => Action::Keep,
        }
    }
}

impl VolumePlanner<'_> {
    /// Rewrites the claims and volumes among `objects`, and prints what becomes of their files. Changes nothing else.
    pub fn plan(&self, objects: &mut Vec<Value>) -> anyhow::Result<VolumePlan> {
        let volumes: Vec<_> = objects.extract_if(.., |object| is(object, VOLUME)).collect();
        ensure!(
            self.to_node.is_none() || volumes.iter().any(|it| Provisioned::of(it).is_some()),
            "--to-node moves local volumes, and this part of the backup has none"
        );
        let mut plan = VolumePlan::default();
        for volume in volumes {
            let uid = text(&volume, "spec.claimRef.uid");
            let at = objects.iter().position(|it| is(it, CLAIM) && it["metadata"]["uid"] == uid);
            if let Some(at) = at.filter(|_| self.keep_files)
                && let Some(live) = present::live_claim(self.api, &objects[at])?
            {
                // The plan then keeps it, and waits for its workloads.
                objects[at] = live;
                continue;
            }
            // A copy has already dropped the claims of ephemeral volumes.
            let is_ephemeral = at.map_or(self.is_copy, |at| is_ephemeral(&objects[at]));
            match Provisioned::of(&volume).filter(|_| !is_ephemeral) {
                Some(source) if self.saved.contains(&source.directory) => {
                    self.plan_saved(&source, volume, at, objects, &mut plan)?;
                }
                _ if self.is_copy => {}
                Some(source) => {
                    self.plan_unsaved(&source, &volume, &mut plan)?;
                    objects.push(volume);
                }
                None => objects.push(volume),
            }
        }
        Ok(plan)
    }

    /// Plans a volume of which the backup has only the object.
    fn plan_unsaved(
        &self,
        source: &Provisioned,
        volume: &Value,
        plan: &mut VolumePlan,
    ) -> anyhow::Result<()> {
        ensure!(
            self.to_node.is_none_or(|node| node == source.node),
            "--to-node cannot move {source}, because the backup lacks its files; choose another backup"
        );
        eprintln!("note: the backup has no files of {source}");
        let name = text(volume, "metadata.name");
        let content = self.unless_left_out(source, self.streams.check(source))?;
        // The files of a present volume may be about to go with a deletion. The server knows whether the bin gets them.
        if content.is_some_and(|content| content != Content::Missing)
            && present::volume(self.api, name)?.is_none()
        {
            plan.with_data.push(name.to_owned());
        }
        Ok(())
    }

    /// Plans a volume whose files the backup has. `at` is the place of its claim among `objects`.
    fn plan_saved(
        &self,
        source: &Provisioned,
        saved: Value,
        at: Option<usize>,
        objects: &mut Vec<Value>,
        plan: &mut VolumePlan,
    ) -> anyhow::Result<()> {
        let mut claim = at.map(|at| objects[at].clone()).unwrap_or_default();
        let mut volume = saved.clone();
        let current = present::claim(self.api, &claim)?.unwrap_or_default();
        let node = self.choose_node(source, &current)?;
        let located = self.locate(source, &node, &current, &mut claim, &mut volume);
        let Some(action) = self.unless_left_out(source, located)? else {
            objects.push(saved);
            return Ok(());
        };
        ensure!(
            at.is_some() || action != Action::Renew,
            "the files of {source} need a new volume; restore its claim instead, with --object pvc/NAME"
        );
        let name = text(&volume, "metadata.name").to_owned();
        let mut target = Provisioned::of(&volume).context("the volume names no node")?;
        target.saved_as = Some(source.directory.clone());
        match action {
            Action::Keep => eprintln!(
                "note: {target} keeps its present files; --force exchanges them for the backup's"
            ),
            Action::Fill => println!("{target} gets its files from the backup"),
            Action::Renew => {
                println!("{target} gets its files from the backup, as the new volume {name}");
            }
        }
        if action != Action::Keep {
            if let Some(displaced) = present::displaced_volume(self.api, &claim)? {
                let former = text(&displaced, "metadata.name");
                println!("the present files of {} stay in the volume {former}", target.claim);
                if parking::is_always_retained(&displaced) {
                    volume["spec"][POLICY] = "Retain".into();
                }
                plan.with_data.push(former.to_owned());
            }
            plan.deliveries.push(target.clone());
            plan.claims.push(claim.clone());
        }
        if action == Action::Renew {
            plan.new_volumes.push(volume.clone());
        }
        plan.with_data.push(name);
        if let Some(at) = at {
            let moves = HashMap::from([(source.node.clone(), target.node)]);
            let [old, new] = [&objects[at], &claim].map(|it| text(it, "metadata.uid").to_owned());
            let uids = HashMap::from([(old, new)]);
            for object in objects.iter_mut() {
                identity::replace_strings(&mut object["metadata"], &uids);
                if uses(object, text(&claim, "metadata.name")) {
                    identity::follow_volume(object, &moves);
                }
            }
            objects[at] = claim;
        }
        objects.push(volume);
        Ok(())
    }

    /// Decides about the files, and makes `claim` and `volume` the pair that holds them. `current` is the claim that has
    /// the name now, or null. Fails if the node cannot be asked.
    fn locate(
        &self,
        source: &Provisioned,
        node: &Value,
        current: &Value,
        claim: &mut Value,
        volume: &mut Value,
    ) -> anyhow::Result<Action> {
        let origin = format!("{}@{}", text(volume, "metadata.name"), self.revision);
        let class =
            present::class(self.api, text(volume, "spec.storageClassName"))?.unwrap_or_default();
        let parent = entry(node, ANNOTATIONS, HOLDS_VOLUMES)
            .context("the node is gone or holds no local volumes")?;
        let place = NewVolume {
            claim_uid: text(current, "metadata.uid"),
            node: text(node, "metadata.name"),
            parent,
            real_parent: entry(node, ANNOTATIONS, TARGET).unwrap_or(parent),
            origin: &origin,
            class: &class,
        };
        let is_repeated = entry(current, ANNOTATIONS, RESTORED_FROM) == Some(place.origin)
            && entry(current, ANNOTATIONS, SELECTED_NODE) == Some(place.node);
        if is_repeated {
            place.assign(claim, volume);
        }
        let action = if is_repeated || !self.is_copy && place.node == source.node {
            self.observe(claim, volume)?.action(self.force && !self.keep_files)
        } else {
            Action::Renew
        };
        if action == Action::Renew {
            let uid = derived_uid(&rand::random::<u128>().to_string());
            NewVolume { claim_uid: &uid, ..place }.assign(claim, volume);
            self.streams.check(&Provisioned::of(volume).context("the volume names no node")?)?;
        }
        Ok(action)
    }

    /// Reads in the order in which a deletion proceeds, so that none slips between two reads.
    fn observe(&self, claim: &Value, volume: &Value) -> anyhow::Result<Observed> {
        let name = text(volume, "metadata.name");
        let place = Provisioned::of(volume).context("the volume names no node")?;
        let content = self.streams.check(&place)?;
        let is_claimed = claim.is_null()
            || present::live_claim(self.api, claim)?
                .is_some_and(|it| text(&it, "spec.volumeName") == name);
        let is_leaving = !is_claimed
            && present::volume(self.api, name)?.is_some_and(|it| it["spec"][POLICY] == "Delete");
        let is_in_bin = present::bin(self.api, &place.node)?.contains_key(name);
        // A node learns of a named disk only from a PersistentVolume, and only a new one exists before its files.
        let has_left_disk = content == Content::Missing
            && entry(volume, ANNOTATIONS, PATH_ON_DISK).is_some()
            && present::volume(self.api, name)?.is_none();
        Ok(Observed { content, is_released: is_leaving || is_in_bin || has_left_disk })
    }

    /// The Node for the files: the named one, that of the present claim, that of the backup, or the only one. Null if
    /// the cluster has no node for volumes.
    fn choose_node(&self, source: &Provisioned, current: &Value) -> anyhow::Result<Value> {
        if self.to_node.is_none() {
            let volume = present::volume(self.api, text(current, "spec.volumeName"))?;
            let host = volume.as_ref().and_then(local_volume::host);
            for name in host.into_iter().chain([source.node.as_str()]) {
                if let Some(node) = present::node(self.api, name)? {
                    return Ok(node);
                }
            }
        }
        let mut holders = present::holders(self.api)?;
        let names: Vec<_> = holders.iter().map(|node| text(node, "metadata.name")).collect();
        let choices = names.join(", ");
        match self.to_node {
            Some(name) => {
                holders.into_iter().find(|it| it["metadata"]["name"] == name).with_context(|| {
                    format!(
                        "--to-node {name} is none of the nodes that hold local volumes ({choices})"
                    )
                })
            }
            None if holders.len() > 1 => bail!(
                "cannot restore {source}, because that node does not exist; choose one of {choices} with --to-node"
            ),
            None => Ok(holders.pop().unwrap_or_default()),
        }
    }

    /// With `--force`, a volume whose node does not answer is left out. That is refused while its claim exists, since
    /// the plan would show no loss.
    fn unless_left_out<T>(
        &self,
        source: &Provisioned,
        outcome: anyhow::Result<T>,
    ) -> anyhow::Result<Option<T>> {
        let error = match outcome {
            Ok(found) => return Ok(Some(found)),
            Err(error) => error,
        };
        let fault = format!("cannot restore {source}: {error:#}");
        if self.saved.contains(&source.directory) {
            let (namespace, name) = source.claim.split_once('/').unwrap_or_default();
            let claim = serde_json::json!({"metadata": {"namespace": namespace, "name": name}});
            ensure!(!self.is_copy, "{fault}; --to-node chooses another node");
            ensure!(
                present::live_claim(self.api, &claim)?.is_none(),
                "{fault}; --to-node chooses another node, and --keep-files leaves it as it is"
            );
        }
        ensure!(self.force, "{fault}; --force leaves it out");
        eprintln!("warning: {source} is left out: {error:#}");
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_volume_is_filled_only_if_it_has_no_later_files_anywhere() {
        for (content, is_released, plain, forced) in [
            (Content::Missing, false, Action::Fill, Action::Fill),
            (Content::Missing, true, Action::Renew, Action::Renew),
            (Content::Empty, false, Action::Fill, Action::Renew),
            (Content::Files, false, Action::Keep, Action::Renew),
            (Content::Files, true, Action::Renew, Action::Renew),
        ] {
            let observed = Observed { content, is_released };
            assert_eq!([observed.action(false), observed.action(true)], [plain, forced]);
        }
    }
}
