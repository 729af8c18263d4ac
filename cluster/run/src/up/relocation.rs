//! The volumes of a data directory that was moved.
//!
//! No former place is recorded. Each start compares, so a crash in between loses nothing.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context;
use local::nodes::Roster;
use run_process::supervisor::Stage;
use settings::cluster::Settings;
use tokio_util::sync::CancellationToken;

use super::cluster_store::ClusterStore;
use super::directory::DataDir;
use super::space;

/// Binds the volumes in the data directory to its path and its node. The token is cancelled once that is
/// done: at once, unless a store without space leaves it to a job in `stage`.
pub async fn claim_volumes(
    stage: &Stage,
    options: &Settings,
    data_dir: &DataDir,
    store: &ClusterStore,
) -> anyhow::Result<CancellationToken> {
    let volumes = data_dir.path().join("volumes");
    let names = children(&volumes).filter_map(|path| Some(path.file_name()?.to_str()?.to_owned()));
    let claim = Claim {
        names: names.collect(),
        data_dir: data_dir.path().to_owned(),
        further_nodes: Roster::read(data_dir.path())?.names(),
        node: options.host.name.clone(),
        // A server may have an empty directory left from an attempt at a volume that another has provisioned.
        takes_over: !options.host.is_server,
        store: store.clone(),
        done: CancellationToken::new(),
    };
    let done = claim.done.clone();
    // An isolated node has them at the same path wherever the directory is.
    if claim.names.is_empty() || run_process::inside::is_inside() {
        done.cancel();
    } else {
        space::now_or_later(stage, "relocation", claim, Claim::perform).await?;
    }
    Ok(done)
}

#[derive(Clone)]
struct Claim {
    names: Vec<String>,
    data_dir: PathBuf,
    node: String,
    further_nodes: Vec<String>,
    takes_over: bool,
    store: ClusterStore,
    done: CancellationToken,
}

impl Claim {
    async fn perform(self) -> anyhow::Result<()> {
        let Self { names, data_dir, node, further_nodes, takes_over, store, done } = self;
        let (volumes, store) = (data_dir.join("volumes"), store.shared());
        let place = super::volume_places::Place {
            data_dir: &data_dir,
            node: &node,
            further_nodes: &further_nodes,
            takes_over,
        };
        let placed = super::volume_places::place_volumes(&*store, place, &names)
            .await
            .context("cannot update the volumes of the class standard")?;
        for name in placed.moved {
            tracing::info!("PersistentVolume {name} is in {} now", volumes.display());
        }
        done.cancel();
        Ok(())
    }
}

fn children(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(directory).into_iter().flatten().flatten().map(|entry| entry.path())
}
