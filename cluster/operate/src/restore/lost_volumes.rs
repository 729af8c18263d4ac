//! The restore of volumes that the nodes of a running cluster have lost.

use std::path::Path;

use anyhow::{bail, ensure};
use kubelet_lite::volume::transfer::Content;
use local::files;
use local::progress::Progress;

use crate::backup::Source;
use crate::inspect::objects;
use crate::volumes::{Provisioned, Streams, deliver};

/// `restore --volumes`: all bound volumes of the cluster.
pub fn restore_all(source: &Source, data_dir: &Path) -> anyhow::Result<()> {
    let manifest =
        Progress::during("checking the backup", || source.unpack(files::scratch()?.path()))?
            .manifest;
    ensure!(manifest.volumes, "the backup has no volumes, because it was made without --volumes");
    let mut volumes = Vec::new();
    objects::each(&objects::connect(data_dir)?, "/api/v1/persistentvolumes", &mut |volume| {
        volumes.extend(Provisioned::of(&volume).filter(|volume| volume.is_bound));
        true
    })?;
    if volumes.is_empty() {
        println!("the cluster has no bound local volume");
    }
    LostVolumes::find(data_dir, volumes)?.restore(source)
}

/// Volumes whose directory is missing or empty.
pub struct LostVolumes {
    streams: Streams,
    pub volumes: Vec<Provisioned>,
    /// Errors of the nodes that cannot be asked.
    pub failures: Vec<anyhow::Error>,
}

impl LostVolumes {
    /// Asks the nodes, and reports the volumes that have files.
    pub fn find(data_dir: &Path, candidates: Vec<Provisioned>) -> anyhow::Result<Self> {
        let streams = Streams::of_server(data_dir)?;
        let (mut volumes, mut failures) = (Vec::new(), Vec::new());
        for volume in candidates {
            match streams.check(&volume) {
                Ok(Content::Files) => println!("{volume} has files, which stay"),
                Ok(Content::Missing) => volumes.push(volume),
                Ok(Content::Empty) => {
                    eprintln!(
                        "note: if {volume} gets files, a pod that runs with it sees them only once it is made anew"
                    );
                    volumes.push(volume);
                }
                Err(error) => failures.push(error.context(format!("cannot restore {volume}"))),
            }
        }
        Ok(Self { streams, volumes, failures })
    }

    /// `source` must have been verified.
    pub fn restore(self, source: &Source) -> anyhow::Result<()> {
        let Self { streams, volumes, mut failures } = self;
        let outcomes = match volumes.is_empty() {
            true => Vec::new(),
            false => source.read(|stream| {
                let progress = Progress::start("restoring volumes");
                deliver(&mut progress.count(stream), &streams, &volumes)
            })?,
        };
        for volume in volumes.iter().filter(|one| outcomes.iter().all(|(found, _)| found != one)) {
            eprintln!("warning: {volume} has no files, and the backup does not have it");
        }
        for (volume, outcome) in outcomes {
            failures.extend(outcome.map(|()| println!("restored {volume}")).err());
        }
        if failures.is_empty() {
            return Ok(());
        }
        let reasons = Vec::from_iter(failures.iter().map(|error| format!("{error:#}")));
        bail!("{}; run the command again when the nodes are ready", reasons.join("; "))
    }
}
