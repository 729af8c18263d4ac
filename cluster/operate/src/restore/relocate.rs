//! Changes to a restored or moved store for another host or directory. They are made before any controller
//! runs, and to fields that the API does not let change.

use std::path::Path;

use run::up::volume_places::{Place, place_volumes};
use store::{DeleteRangeRequest, Embedded, KeyRange, RangeRequest, Store};

use super::former_pods;
use crate::backup::manifest::Manifest;

/// A lone server holds these for minutes, which a server of another name would have to wait out.
const LEADER_LEASES: [&str; 2] = [
    "/registry/leases/kube-system/kube-controller-manager",
    "/registry/leases/kube-system/kube-scheduler",
];

pub struct Relocation<'a> {
    pub from: &'a Manifest,
    pub node: &'a str,
    pub data_dir: &'a Path,
    pub further_nodes: Vec<String>,
    /// Names of the volumes in the backup.
    pub volumes: Vec<String>,
}

impl Relocation<'_> {
    pub fn apply(&self, store_dir: &Path) -> anyhow::Result<()> {
        if self.from.node == self.node && self.volumes.is_empty() {
            return Ok(());
        }
        let _quiet = tracing::dispatcher::set_default(&tracing::Dispatch::none());
        let (data_dir, name) = (Some(store_dir.to_owned()), self.node.to_owned());
        local::wait::runtime()?.block_on(async {
            let store =
                Embedded::open(store::Config { data_dir, name, ..Default::default() }).await?;
            let outcome = self.edit(&*store).await;
            store.shutdown().await;
            outcome
        })
    }

    /// False if both names are nodes of the cluster, as with another server's backup. That node may return to its pods.
    async fn is_renaming(&self, store: &dyn Store) -> anyhow::Result<bool> {
        let range = KeyRange::single(format!("/registry/minions/{}", self.node));
        let known = store.range(RangeRequest { range, ..Default::default() }).await?;
        Ok(known.kvs.is_empty() && !self.further_nodes.contains(&self.from.node))
    }

    async fn edit(&self, store: &dyn Store) -> anyhow::Result<()> {
        if self.from.node != self.node {
            // Without their Node its pods are collected; with it they would stay Terminating.
            let node = format!("/registry/minions/{}", self.from.node);
            for key in LEADER_LEASES.map(str::to_owned).into_iter().chain([node]) {
                let range = KeyRange::single(key);
                store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await?;
            }
            if self.is_renaming(store).await? {
                former_pods::end(store, &self.from.node).await?;
            }
        }
        let place = Place {
            data_dir: self.data_dir,
            node: self.node,
            further_nodes: &self.further_nodes,
            takes_over: true,
        };
        for name in place_volumes(store, place, &self.volumes).await?.encrypted {
            eprintln!("note: PersistentVolume {name} is encrypted and keeps its node and path");
        }
        Ok(())
    }
}
