//! The volumes of a snapshot, and whether a backup is to have them. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use client::light::{Claim, Pod, Volume};
use kubelet_lite::volume::transfer::HOST_PATH_PREFIX;
use objects::fields::text;
use objects::local_volume::{HOLLOW, PROVISIONED_BY, pinned_node};
use serde::Deserialize;
use serde_json::Value;

use super::Provisioned;
use crate::backup::Contents;

/// With the value `false`, this annotation of a claim leaves its files out of all backups.
pub const ANNOTATION: &str = "coracle.io/backup";

/// The objects of a snapshot that concern its volumes.
#[derive(Default)]
pub struct Survey {
    volumes: Vec<Value>,
    /// Those with claims.
    pub pods: Vec<Value>,
    pub nodes: BTreeSet<String>,
    /// `namespace/name` of the claims with the [`ANNOTATION`].
    excluded: BTreeSet<String>,
}

/// A directory on one node.
pub struct Candidate<'a> {
    pub volume: Provisioned,
    pub object: &'a Value,
    /// The UID of its PersistentVolume.
    pub uid: String,
    pub origin: Origin,
    pub is_excluded: bool,
    pub has_running_pod: bool,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Origin {
    Provisioner,
    /// The object's path on the node that its affinity names.
    Pinned(PathBuf),
    /// The object's path on a node where a pod uses it, or would make it.
    HostPath(PathBuf),
    /// The object's path on this host's node, since nothing names another.
    Guessed(PathBuf),
}

struct User {
    node: Option<String>,
    is_running: bool,
}

#[derive(Default)]
pub struct Findings<'a> {
    pub candidates: Vec<Candidate<'a>>,
    /// The claims that no backup can save, each with the reason.
    pub unsupported: Vec<String>,
}

impl Survey {
    pub fn read(contents: &Contents) -> anyhow::Result<Self> {
        let find = |folder, is_wanted: &dyn Fn(&Value) -> bool| -> anyhow::Result<Vec<Value>> {
            Ok(contents.find(folder, is_wanted)?.into_iter().map(|(_, object)| object).collect())
        };
        let mut survey = Self {
            volumes: find("persistentvolumes", &|_| true)?,
            pods: find("pods", &|pod| !claims_of(pod).is_empty())?,
            ..Self::default()
        };
        for (key, _) in contents.find("minions", &|_| true)? {
            survey.nodes.extend(key.rsplit('/').next().map(str::to_owned));
        }
        for claim in find("persistentvolumeclaims", &|_| true)? {
            let metadata = Claim::deserialize(claim)?.metadata;
            let value = metadata.annotations.as_ref().and_then(|all| all.get(ANNOTATION));
            if value.and_then(|value| base::text::parse_bool(value)) == Some(false) {
                let name = [metadata.namespace, metadata.name].map(Option::unwrap_or_default);
                survey.excluded.insert(name.join("/"));
            }
        }
        Ok(survey)
    }

    /// `own_node` stands in for the node of a `hostPath` that has neither a pod nor an affinity.
    pub fn classify(&self, own_node: &str) -> anyhow::Result<Findings<'_>> {
        let mut findings = Findings::default();
        let users = self.users();
        for object in &self.volumes {
            let typed = Volume::deserialize(object)?;
            let claim = typed
                .spec
                .claim_ref
                .as_ref()
                .map(|claim| format!("{}/{}", claim.namespace, claim.name));
            let claim = claim.unwrap_or_default();
            let is_excluded = self.excluded.contains(&claim);
            let uid = typed.metadata.uid.clone().unwrap_or_default();
            let users = users.get(&claim).map_or(&[][..], Vec::as_slice);
            let has_running_pod = users.iter().any(|user| user.is_running);
            let candidate = |volume, origin| Candidate {
                volume,
                object,
                uid: uid.clone(),
                origin,
                is_excluded,
                has_running_pod,
            };
            if let Some(volume) = Provisioned::of(object) {
                findings.candidates.push(candidate(volume, Origin::Provisioner));
                continue;
            }
            let provisioner =
                typed.metadata.annotations.as_ref().and_then(|all| all.get(PROVISIONED_BY));
            if typed.status.phase != "Bound"
                || is_excluded
                || provisioner.is_some_and(|name| name == HOLLOW)
            {
                continue;
            }
            let kind = text(object, "spec.hostPath.type");
            let is_directory = typed.spec.volume_mode != "Block"
                && matches!(kind, "" | "Directory" | "DirectoryOrCreate");
            let Some(path) = typed.path().filter(|_| is_directory) else {
                let driver = typed
                    .spec
                    .csi
                    .as_ref()
                    .map_or("no directory of a node", |csi| csi.driver.as_str());
                findings.unsupported.push(format!("{claim} ({driver})"));
                continue;
            };
            let pinned = pinned_node(object);
            let used: BTreeSet<String> =
                users.iter().filter_map(|user| user.node.clone()).collect();
            let mut nodes = pinned.map_or(used, |node| [node.to_owned()].into());
            let origin = if nodes.is_empty() {
                nodes.extend(self.nodes.get(own_node).cloned());
                if nodes.is_empty() {
                    findings.unsupported.push(format!("{claim} (no pod tells which node has it)"));
                }
                Origin::Guessed
            } else if pinned.is_some() && kind != "DirectoryOrCreate" {
                Origin::Pinned
            } else {
                Origin::HostPath
            };
            for node in nodes {
                let directory = format!(
                    "{HOST_PATH_PREFIX}{}_{node}",
                    typed.metadata.name.as_deref().unwrap_or_default()
                );
                let volume = Provisioned {
                    node,
                    directory,
                    saved_as: None,
                    claim: claim.clone(),
                    is_bound: true,
                };
                findings.candidates.push(candidate(volume, origin(path.into())));
            }
        }
        Ok(findings)
    }

    /// The pods of each claim.
    fn users(&self) -> BTreeMap<String, Vec<User>> {
        let mut users: BTreeMap<String, Vec<User>> = BTreeMap::new();
        for object in &self.pods {
            let Ok(pod) = Pod::deserialize(object) else { continue };
            for claim in claims_of(object) {
                let node = pod.spec.node_name.as_deref().map(str::to_owned);
                users
                    .entry(claim)
                    .or_default()
                    .push(User { node, is_running: text(object, "status.phase") == "Running" });
            }
        }
        users
    }
}

/// `namespace/name` of each of a pod's claims.
pub fn claims_of(pod: &Value) -> BTreeSet<String> {
    let Ok(pod) = Pod::deserialize(pod) else { return BTreeSet::new() };
    let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    pod.spec
        .volumes
        .iter()
        .map(|volume| format!("{namespace}/{}", volume.claim_name(name)))
        .collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_bound_volume_is_found_on_its_nodes_or_named() -> anyhow::Result<()> {
        let path = json!({"path": "/srv/a"});
        let on_b = json!({"required": {"nodeSelectorTerms": [{"matchExpressions": [
            {"key": "kubernetes.io/hostname", "operator": "In", "values": ["b"]}]}]}});
        for (claim, mut spec, phase, found, named) in [
            ("used", json!({"hostPath": path}), "Bound", "pv_v_b pv_v_c", ""),
            ("used", json!({"hostPath": path}), "Released", "", ""),
            ("idle", json!({"local": path, "nodeAffinity": on_b}), "Bound", "pv_v_b", ""),
            ("idle", json!({"hostPath": path}), "Bound", "pv_v_a", ""),
            ("idle", json!({"csi": {"driver": "ebs"}}), "Bound", "", "n/idle (ebs)"),
            (
                "idle",
                json!({"local": path, "volumeMode": "Block"}),
                "Bound",
                "",
                "n/idle (no directory of a node)",
            ),
            ("cache", json!({"csi": {"driver": "ebs"}}), "Bound", "", ""),
        ] {
            spec["claimRef"] = json!({"namespace": "n", "name": claim});
            let pod = |node| {
                json!({"metadata": {"namespace": "n", "name": node},
                    "spec": {"nodeName": node, "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "used"}}]}})
            };
            let survey = Survey {
                volumes: vec![
                    json!({"metadata": {"name": "v"}, "spec": spec, "status": {"phase": phase}}),
                ],
                pods: vec![pod("b"), pod("c")],
                nodes: ["a", "b", "c"].map(str::to_owned).into(),
                excluded: ["n/cache".to_owned()].into(),
            };
            let findings = survey.classify("a")?;
            let names: Vec<&str> =
                findings.candidates.iter().map(|found| found.volume.directory.as_str()).collect();
            assert_eq!(names.join(" "), found, "{spec}");
            assert_eq!(findings.unsupported.concat(), named, "{spec}");
        }
        Ok(())
    }
}
