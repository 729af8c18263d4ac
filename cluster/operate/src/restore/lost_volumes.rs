//! The restore of volumes that the nodes of a running cluster have lost.

use std::path::Path;

use anyhow::ensure;
use history::{Connection, Consent};
use kubelet_lite::volume::transfer::{Content, HOST_PATH_PREFIX};
use local::kubernetes::Api;
use local::progress::Progress;
use local::{data_dir, files};

use super::stale_mounts::StaleMounts;
use super::{lost_nodes, present};
use crate::backup::Source;
use crate::inspect::objects;
use crate::volumes::{HostPath, Provisioned, Streams, deliver};

/// `restore --volumes`: all bound volumes of the cluster.
///
/// It waits for the workloads of all of them, since an earlier attempt may have brought the files.
pub fn restore_all(source: &Source, data_dir: &Path, consent: Consent) -> anyhow::Result<()> {
    let manifest =
        Progress::during("checking the backup", || source.unpack(files::scratch()?.path()))?
            .manifest;
    ensure!(manifest.volumes, "the backup has no volumes");
    let mut volumes = Vec::new();
    let api = objects::connect(data_dir)?;
    objects::each(&api, "/api/v1/persistentvolumes", &mut |volume| {
        volumes.extend(Provisioned::of(&volume).filter(|volume| volume.is_bound));
        true
    })?;
    for saved in manifest
        .host_paths
        .into_iter()
        .filter(|saved| saved.directory.starts_with(HOST_PATH_PREFIX))
    {
        let HostPath { directory, node, claim, .. } = saved;
        let volume = Provisioned { node, directory, saved_as: None, claim, is_bound: true };
        if present::bound_claim(&api, &volume)?.is_some() {
            volumes.push(volume);
        }
    }
    if volumes.is_empty() {
        println!("the cluster has no bound local volume");
        return Ok(());
    }
    LostVolumes::find(data_dir, volumes.clone())?.restore(source)?;
    if consent.no_wait {
        return Ok(());
    }
    let mut claims = Vec::new();
    for volume in &volumes {
        claims.extend(present::bound_claim(&api, volume)?);
    }
    let connection = Connection::open(&data_dir.join(data_dir::KUBECONFIG))?;
    let find_hindrances = |namespace: &str, pod: &str| lost_nodes::hindrances(&api, namespace, pod);
    history::await_workloads(&connection, claims, consent, &find_hindrances).inspect_err(|_| {
        eprintln!("note: to replace the files that a volume has, restore it with --object pvc/NAME --force");
    })
}

/// Volumes whose directory is missing or empty.
pub struct LostVolumes {
    api: Api,
    streams: Streams,
    volumes: Vec<Provisioned>,
    /// The volumes among them that have no directory, so that no pod can mount them.
    missing: Vec<Provisioned>,
    /// Errors of the nodes that cannot be asked.
    failures: Vec<anyhow::Error>,
}

impl LostVolumes {
    /// Asks the nodes, and reports the volumes that have files.
    pub fn find(data_dir: &Path, candidates: Vec<Provisioned>) -> anyhow::Result<Self> {
        let streams = Streams::of_server(data_dir)?;
        let mut volumes = Vec::new();
        let mut missing = Vec::new();
        let mut failures = Vec::new();
        for volume in candidates {
            match streams.check(&volume) {
                Ok(Content::Files) => println!("{volume} has files, which stay"),
                Ok(Content::Empty) => volumes.push(volume),
                Ok(Content::Missing) => {
                    missing.push(volume.clone());
                    volumes.push(volume);
                }
                Err(error) => failures.push(error.context(format!("cannot restore {volume}"))),
            }
        }
        Ok(Self { api: Api::of_server(data_dir)?, streams, volumes, missing, failures })
    }

    /// Fills the volumes, and replaces the pods that have mounted their former directories. `source` must have been
    /// verified.
    pub fn restore(self, source: &Source) -> anyhow::Result<()> {
        let Self { api, streams, volumes, missing, mut failures } = self;
        // Those that start later on a missing volume have the new directory.
        let mut stale = StaleMounts::find(&api, &missing)?;
        let outcomes = match volumes.is_empty() {
            true => Vec::new(),
            false => source.read(|stream| {
                let progress = Progress::start("restoring volumes");
                deliver(&mut progress.count(stream), &streams, &volumes)
            })?,
        };
        let empty: Vec<Provisioned> =
            volumes.iter().filter(|volume| !missing.contains(volume)).cloned().collect();
        stale.extend(StaleMounts::find(&api, &empty)?);
        let mut reasons = Vec::new();
        for volume in &volumes {
            if outcomes.iter().any(|(delivered, _)| *delivered == volume) {
                continue;
            }
            let reason = format!("{volume} has no files, and the backup does not have it");
            if missing.contains(volume) {
                reasons.push(format!("{reason}; restore it from another backup"));
            } else {
                eprintln!("warning: {reason}");
            }
        }
        let mut replaced = Vec::new();
        for (volume, outcome) in outcomes {
            if let Err(error) = outcome {
                failures.push(error);
                continue;
            }
            println!("restored {volume}");
            // A node keeps an empty directory if the backup's is empty too.
            if missing.contains(volume) || !matches!(streams.check(volume), Ok(Content::Empty)) {
                replaced.push(volume);
            }
        }
        reasons.extend(stale.replace_pods(&api, &replaced));
        if !failures.is_empty() {
            reasons.extend(failures.iter().map(|error| format!("{error:#}")));
            reasons.push(
                "run the command again when the nodes are ready, or move a claim to another node with \
                 --object pvc/NAME --to-node NODE --force"
                    .to_owned(),
            );
        }
        ensure!(reasons.is_empty(), "{}", reasons.join("\n"));
        Ok(())
    }
}
