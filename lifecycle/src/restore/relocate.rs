//! Changes to a restored store for another host or directory. They are made before any controller runs, and
//! to fields that the API does not let change.

use std::path::Path;

use serde_json::Value;
use store::{DeleteRangeRequest, Embedded, KeyRange, PutRequest, RangeRequest, Store};

use crate::backup::manifest::Manifest;
use crate::data_dir::VOLUMES;
use crate::kubernetes::text;

const PROVISIONER: &str = "/metadata/annotations/pv.kubernetes.io~1provisioned-by";
const PATH: &str = "/spec/hostPath/path";
const NODE: &str = "/spec/nodeAffinity/required/nodeSelectorTerms/0/matchExpressions/0/values/0";

pub struct Relocation<'a> {
    pub from: &'a Manifest,
    pub node: &'a str,
    pub data_dir: &'a Path,
    /// Names of the volumes in the backup.
    pub volumes: Vec<String>,
}

impl Relocation<'_> {
    pub fn apply(&self, store_dir: &Path) -> anyhow::Result<()> {
        if self.from.node == self.node && self.volumes.is_empty() {
            return Ok(());
        }
        let (data_dir, name) = (Some(store_dir.to_owned()), self.node.to_owned());
        crate::wait::runtime()?.block_on(async {
            let store =
                Embedded::open(store::Config { data_dir, name, ..Default::default() }).await?;
            let outcome = self.edit(&*store).await;
            store.shutdown().await;
            outcome
        })
    }

    async fn edit(&self, store: &dyn Store) -> anyhow::Result<()> {
        if self.from.node != self.node {
            // Without their Node its pods are collected; with it they would stay Terminating.
            let range = KeyRange::single(format!("/registry/minions/{}", self.from.node));
            store.delete_range(DeleteRangeRequest { range, prev_kv: false }).await?;
        }
        for name in &self.volumes {
            let range = KeyRange::single(format!("/registry/persistentvolumes/{name}"));
            let mut found = store.range(RangeRequest { range, ..Default::default() }).await?;
            let Some(stored) = found.kvs.pop() else { continue };
            let Ok(volume) = serde_json::from_slice(&stored.value) else {
                eprintln!("note: PersistentVolume {name} is encrypted and keeps its node and path");
                continue;
            };
            if let Some(moved) = self.moved(name, volume) {
                let value = api::object::encode(&moved).into();
                store.put(PutRequest { key: stored.key, value, ..Default::default() }).await?;
            }
        }
        Ok(())
    }

    /// A volume of the local provisioner, at its new place.
    fn moved(&self, name: &str, mut volume: Value) -> Option<Value> {
        if text(&volume, PROVISIONER) != "coracle.io/local-path" {
            return None;
        }
        *volume.pointer_mut(PATH)? = self.data_dir.join(VOLUMES).join(name).to_str()?.into();
        *volume.pointer_mut(NODE)? = self.node.into();
        Some(volume)
    }
}
