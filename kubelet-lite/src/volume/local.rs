//! The directories of the built-in provisioner on this node. [`client::local_volume`] describes the exchange.

use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io};

use client::EventType::Warning;
use client::light::Volume;
use client::local_volume::{self, HOLDS_VOLUMES, Step};
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use serde_json::{Value, json};

use crate::checkpoint::blocking;
use crate::node::registration::reference;
use crate::pod::shared::Shared;
use crate::rest::{self, PatchKind};
use crate::runtime::host::tree;

const RETRY_PAUSE: Duration = Duration::from_secs(10);

/// Keeps the node's announcement true, and carries out orders.
pub async fn run(shared: &Shared) {
    let mut own = shared.own_node.subscribe();
    own.mark_changed();
    let mut unfinished = None;
    loop {
        let node = tokio::select! {
            Ok(()) = own.changed() => own.borrow_and_update().clone(),
            () = tokio::time::sleep(RETRY_PAUSE), if unfinished.is_some() => unfinished.take(),
            else => return,
        };
        if let Some(node) = node {
            unfinished = (!settle(shared, &node).await).then_some(node);
        }
    }
}

/// The place of a volume after the node's directory was moved, which its PersistentVolume does not follow.
pub fn moved(shared: &Shared, volume: &str, path: &Path) -> Option<PathBuf> {
    let own = local_volume::place(shared.config.local_volumes.as_ref()?, volume, path.to_str());
    (path.file_name() == own.file_name() && own.is_dir()).then_some(own)
}

/// False if something is left to do.
async fn settle(shared: &Shared, node: &ObjectMeta) -> bool {
    let parent = shared.config.local_volumes.as_deref();
    let is_labelled = node.labels.as_ref().is_some_and(|all| all.contains_key(HOLDS_VOLUMES));
    if local_volume::directory(node) != parent || is_labelled != parent.is_some() {
        let (label, path) = (parent.map(|_| "true"), parent.map(Path::to_string_lossy));
        let metadata =
            json!({"labels": {HOLDS_VOLUMES: label}, "annotations": {HOLDS_VOLUMES: path}});
        return write(shared, &json!({"metadata": metadata})).await;
    }
    let Some(parent) = parent else { return true };
    let (mut answers, mut is_done) = (Vec::new(), true);
    for (name, step) in local_volume::steps(node).collect::<Vec<_>>() {
        let path = parent.join(name);
        let (verb, answer) = match step {
            Step::Create => ("create", create(path.clone()).await),
            Step::Delete => ("remove", delete(shared, name, path.clone()).await),
            Step::Created | Step::Deleted => continue,
        };
        match answer {
            Ok(answer) => answers.push((name, Some(answer))),
            Err(error) => {
                let (node, path) = (reference(&shared.config.node_name), path.display());
                let message = format!("cannot {verb} {path}: {error}");
                shared.events.event_about(node, Warning, "LocalVolumeFailed", message);
                is_done = false;
            }
        }
    }
    if !answers.is_empty() {
        let patch = local_volume::patch(node, answers);
        is_done &= write(shared, &patch).await;
    }
    is_done
}

async fn write(shared: &Shared, patch: &Value) -> bool {
    let path = format!("/api/v1/nodes/{}", shared.config.node_name);
    match rest::patch::<Value>(&shared.client, &path, PatchKind::Merge, patch).await {
        // After a conflict or a deletion, the watch brings the next Node.
        Err(error) if !matches!(rest::code(&error), Some(404 | 409)) => {
            tracing::warn!(%error, "the state of local volumes is not written to the Node");
            false
        }
        _ => true,
    }
}

async fn create(path: PathBuf) -> io::Result<Step> {
    blocking(move || local_volume::create_directory(&path)).await.map(|()| Step::Created)
}

/// Many may annotate a Node, so data goes only if its PersistentVolume says so too.
async fn delete(shared: &Shared, name: &str, path: PathBuf) -> io::Result<Step> {
    let object = format!("/api/v1/persistentvolumes/{name}");
    let (path, with_data) = match rest::get::<Volume>(&shared.client, &object).await {
        Ok(volume) if volume.is_due_for_deletion() => {
            let own = local_volume::place(base::file::parent(&path), name, volume.path());
            if own != path
                && !own.exists()
                && volume.path().is_some_and(|named| Path::new(named).exists())
            {
                return Err(io::Error::other(
                    "its data lies outside of this node's volumes; remove it by hand",
                ));
            }
            (own, true)
        }
        Ok(_) => return Ok(Step::Created),
        // A node is forbidden to read a volume that does not exist.
        Err(error) if matches!(rest::code(&error), Some(403 | 404)) => (path, false),
        Err(error) => return Err(io::Error::other(error)),
    };
    blocking(move || remove(&path, with_data)).await.map(|()| Step::Deleted)
}

fn remove(path: &Path, with_data: bool) -> io::Result<()> {
    match if with_data { tree::remove(path) } else { fs::remove_dir(path) } {
        Ok(()) => base::file::sync_directory(base::file::parent(path)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(error) if error.kind() == io::ErrorKind::DirectoryNotEmpty && !with_data => {
            tracing::warn!("{} stays: it has data, and no PersistentVolume", path.display());
            Ok(())
        }
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_goes_only_with_its_volume() {
        let parent = tempfile::tempdir().expect("a directory");
        for (has_data, with_data, stays) in
            [(true, false, true), (true, true, false), (false, false, false)]
        {
            let path = parent.path().join("pvc-a");
            local_volume::create_directory(&path).expect("created");
            if has_data {
                fs::write(path.join("data"), "x").expect("written");
            }
            remove(&path, with_data).expect("no error");
            assert_eq!(path.exists(), stays, "{has_data} {with_data}");
        }
    }
}
