//! The pods that have mounted a volume before a restore fills it.
//!
//! The node puts a new directory in the place of the former one, which such a pod keeps. It would count as ready
//! without the backup's files.

use std::collections::BTreeSet;

use client::light::Pod;
use local::kubernetes::{Api, is_not_found};

use super::present;
use crate::inspect::objects;
use crate::volumes::Provisioned;

/// The controllers that simply make another pod. A Job would count a failure.
const REPLACING_KINDS: [&str; 4] =
    ["DaemonSet", "ReplicaSet", "ReplicationController", "StatefulSet"];

struct Mount {
    volume: Provisioned,
    pod: Pod,
}

pub struct StaleMounts(Vec<Mount>);

impl StaleMounts {
    /// A pod that has only just got the new directory is taken too, which costs it a restart.
    pub fn find(api: &Api, volumes: &[Provisioned]) -> anyhow::Result<Self> {
        let mut mounts = Vec::new();
        for volume in volumes {
            // The pods of a claim that is about to be replaced have another volume.
            if present::bound_claim(api, volume)?.is_none() {
                continue;
            }
            let (namespace, claim) = volume.claim.split_once('/').unwrap_or_default();
            objects::each(api, &format!("/api/v1/namespaces/{namespace}/pods"), &mut |pod| {
                let pod =
                    serde_json::from_value::<Pod>(pod).ok().filter(|pod| has_mounted(pod, claim));
                mounts.extend(pod.map(|pod| Mount { volume: volume.clone(), pod }));
                true
            })?;
        }
        Ok(Self(mounts))
    }

    pub fn extend(&mut self, others: Self) {
        self.0.extend(others.0);
    }

    /// Deletes the pods of the `replaced` volumes that a controller makes anew, and warns of the others. Returns the
    /// failures.
    pub fn replace_pods(&self, api: &Api, replaced: &[&Provisioned]) -> Vec<String> {
        let mut failures = Vec::new();
        let mut seen = BTreeSet::new();
        for Mount { volume, pod } in &self.0 {
            let namespace = pod.metadata.namespace.as_deref().unwrap_or_default();
            let name = pod.metadata.name.as_deref().unwrap_or_default();
            let path = format!("/api/v1/namespaces/{namespace}/pods/{name}");
            if !replaced.contains(&volume) || !seen.insert(path.clone()) {
                continue;
            }
            let shown = format!("pod {namespace}/{name}");
            let mut owners = pod.metadata.owner_references.iter().flatten();
            let controller = owners
                .find(|owner| owner.controller == Some(true))
                .map(|owner| owner.kind.as_str());
            if controller.is_none_or(|kind| kind == "Job") {
                eprintln!("warning: {shown} sees the restored files only once you create it anew");
                continue;
            }
            if !controller.is_some_and(|kind| REPLACING_KINDS.contains(&kind)) {
                failures.push(format!(
                    "{shown} sees the restored files only once its operator makes it anew"
                ));
                continue;
            }
            match api.delete(&path) {
                Ok(_) => println!("{shown} is made anew, to get the restored files"),
                Err(error) if is_not_found(&error) => {}
                Err(error) => failures.push(format!(
                    "{shown} sees the restored files only once you delete it: {error:#}"
                )),
            }
        }
        failures
    }
}

/// A pod gets its sandbox only after its volumes.
fn has_mounted(pod: &Pod, claim: &str) -> bool {
    let name = pod.metadata.name.as_deref().unwrap_or_default();
    pod.is_active()
        && pod
            .condition("PodReadyToStartContainers")
            .is_some_and(|sandbox| sandbox.status == "True")
        && pod.spec.volumes.iter().any(|volume| volume.claim_name(name) == claim)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_started_pod_has_mounted_its_claim() -> anyhow::Result<()> {
        for (claim, phase, has_sandbox, expected) in [
            ("db", "Running", "True", true),
            ("other", "Running", "True", false),
            ("db", "Pending", "False", false),
            ("db", "Succeeded", "True", false),
        ] {
            let sandbox = json!({"type": "PodReadyToStartContainers", "status": has_sandbox});
            let pod: Pod = serde_json::from_value(json!({
                "metadata": {"name": "db-0"},
                "spec": {"volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": claim}}]},
                "status": {"phase": phase, "conditions": [sandbox]},
            }))?;
            assert_eq!(has_mounted(&pod, "db"), expected, "{claim} {phase}");
        }
        Ok(())
    }
}
