//! The path and node of local volumes in a restored or moved store.

use std::path::Path;

use local::data_dir::VOLUMES;
use local::data_dir::volumes::{SHARED_BY, Volume};
use local::kubernetes::text;
use serde_json::Value;
use store::{KeyRange, PutRequest, RangeRequest, Store};

const PROVISIONER: &str = "/metadata/annotations/pv.kubernetes.io~1provisioned-by";

const PATHS: [&str; 2] = ["/spec/hostPath/path", "/spec/local/path"];

const NODE: &str = "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions/0/values/0";

/// The home of local volumes.
#[derive(Clone, Copy)]
pub struct Place<'a> {
    pub data_dir: &'a Path,
    pub node: &'a str,
    /// Further nodes with the same directory, which keep their volumes.
    pub further_nodes: &'a [String],
    /// False leaves the volumes of other nodes alone.
    pub takes_over: bool,
}

/// Names of the volumes that [`place_volumes`] has changed, and of those that it cannot read.
#[derive(Default)]
pub struct Placed {
    pub moved: Vec<String>,
    pub encrypted: Vec<String>,
}

/// Gives the local provisioner's volumes of these names the path and the node of `place`.
pub async fn place_volumes(
    store: &dyn Store,
    place: Place<'_>,
    names: &[String],
) -> anyhow::Result<Placed> {
    let mut placed = Placed::default();
    for name in names {
        let object = name.split('_').next().unwrap_or_default();
        let range = KeyRange::single(format!("/registry/persistentvolumes/{object}"));
        let mut found = store.range(RangeRequest { range, ..Default::default() }).await?;
        let Some(stored) = found.kvs.pop() else { continue };
        let Ok(volume) = serde_json::from_slice(&stored.value.read()?) else {
            placed.encrypted.push(name.clone());
            continue;
        };
        if let Some(moved) = moved(&volume, name, place) {
            let value = objects::object::encode(&moved).into();
            store.put(PutRequest { key: stored.key, value, ..Default::default() }).await?;
            placed.moved.push(name.clone());
        }
    }
    Ok(placed)
}

/// A volume of the local provisioner at its new place; `None` if it is there already.
pub fn moved(volume: &Value, name: &str, place: Place<'_>) -> Option<Value> {
    let Place { data_dir, node, further_nodes, takes_over } = place;
    let host = objects::local_volume::host(volume)?;
    let node = further_nodes.iter().find(|name| *name == host).map_or(node, String::as_str);
    let is_ours = takes_over || host == node;
    if !is_ours || text(volume, PROVISIONER) != "coracle.io/local-path" {
        return None;
    }
    let mut moved = volume.clone();
    // A named disk does not move with the data directory.
    if Volume::from_object(volume).deed().is_none() {
        let path = PATHS.into_iter().find(|at| Path::new(text(volume, at)).ends_with(name))?;
        *moved.pointer_mut(path)? = data_dir.join(VOLUMES).join(name).to_str()?.into();
    }
    match moved["metadata"]["annotations"].get_mut(SHARED_BY) {
        Some(holder) => *holder = node.into(),
        None => *moved.pointer_mut(NODE)? = node.into(),
    }
    (moved != *volume).then_some(moved)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn volume(provisioner: &str, path: &str, node: &str) -> Value {
        let terms = json!([{"matchExpressions": [{"values": [node]}]}]);
        json!({
            "metadata": {"annotations": {"pv.kubernetes.io/provisioned-by": provisioner}},
            "spec": {
                "hostPath": {"path": path},
                "nodeAffinity": {"required": {"nodeSelectorTerms": terms}},
            },
        })
    }

    #[test]
    fn only_own_volumes_that_are_elsewhere_move() {
        const LOCAL: &str = "coracle.io/local-path";
        let further_nodes = ["node-2".to_owned()];
        for (provisioner, path, node, takes_over, moves) in [
            (LOCAL, "/new/volumes/v", "node-2", true, false),
            (LOCAL, "/new/volumes/v", "n", true, false),
            (LOCAL, "/old/volumes/v", "n", false, true),
            (LOCAL, "/new/volumes/v", "other", true, true),
            (LOCAL, "/old/volumes/v", "other", false, false),
            ("example.com/disks", "/old/volumes/v", "n", true, false),
        ] {
            let place = Place {
                data_dir: Path::new("/new"),
                node: "n",
                further_nodes: &further_nodes,
                takes_over,
            };
            let wanted = moves.then(|| volume(LOCAL, "/new/volumes/v", "n"));
            assert_eq!(
                moved(&volume(provisioner, path, node), "v", place),
                wanted,
                "{path} {node}"
            );
        }
    }
}
