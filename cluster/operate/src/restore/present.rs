//! The objects of the running cluster that a partial restore meets.

use client::local_volume::HOLDS_VOLUMES;
use local::kubernetes::{Api, is_not_found};
use objects::bin_list::{self, Bin};
use objects::fields::{has, text};
use serde_json::Value;

use crate::volumes::Provisioned;

pub const POLICY: &str = "persistentVolumeReclaimPolicy";
pub const VOLUMES: &str = "/api/v1/persistentvolumes";

pub fn get(api: &Api, path: &str) -> anyhow::Result<Option<Value>> {
    match api.get(path) {
        Err(error) if is_not_found(&error) => Ok(None),
        found => found.map(Some),
    }
}

fn named(api: &Api, collection: &str, name: &str) -> anyhow::Result<Option<Value>> {
    if name.is_empty() {
        return Ok(None);
    }
    get(api, &format!("{collection}/{}", history::encode(name)))
}

pub fn is_live(object: &Value) -> bool {
    !has(object, "metadata.deletionTimestamp")
}

pub fn node(api: &Api, name: &str) -> anyhow::Result<Option<Value>> {
    named(api, "/api/v1/nodes", name)
}

/// The released volumes of the node `name`.
pub fn bin(api: &Api, name: &str) -> anyhow::Result<Bin> {
    let latest = node(api, name)?.as_ref().map(bin_list::part).unwrap_or_default();
    let mut pages = Vec::new();
    for page in bin_list::page_names(name, &latest) {
        pages.extend(named(api, &bin_list::pages_path(), &page)?.as_ref().map(bin_list::part));
    }
    Ok(bin_list::join(latest, pages))
}

pub fn class(api: &Api, name: &str) -> anyhow::Result<Option<Value>> {
    named(api, "/apis/storage.k8s.io/v1/storageclasses", name)
}

/// The Nodes that hold local volumes.
pub fn holders(api: &Api) -> anyhow::Result<Vec<Value>> {
    labelled(api, "/api/v1/nodes", HOLDS_VOLUMES)
}

pub fn labelled(api: &Api, collection: &str, label: &str) -> anyhow::Result<Vec<Value>> {
    let mut found = Vec::new();
    let path = format!("{collection}?labelSelector={label}");
    crate::inspect::objects::each(api, &path, &mut |object| {
        found.push(object);
        true
    })?;
    Ok(found)
}

pub fn volume(api: &Api, name: &str) -> anyhow::Result<Option<Value>> {
    named(api, VOLUMES, name)
}

/// The object of the core group that has the name of `saved`, unless it is about to go with its namespace.
pub fn namesake(api: &Api, resource: &str, saved: &Value) -> anyhow::Result<Option<Value>> {
    let namespace = text(saved, "metadata.namespace");
    if !named(api, "/api/v1/namespaces", namespace)?.is_some_and(|it| is_live(&it)) {
        return Ok(None);
    }
    named(api, &format!("/api/v1/namespaces/{namespace}/{resource}"), text(saved, "metadata.name"))
}

pub fn claim(api: &Api, saved: &Value) -> anyhow::Result<Option<Value>> {
    namesake(api, "persistentvolumeclaims", saved)
}

pub fn live_claim(api: &Api, saved: &Value) -> anyhow::Result<Option<Value>> {
    Ok(claim(api, saved)?.filter(is_live))
}

/// The claim that is bound to this very volume, unless it is being deleted.
pub fn bound_claim(api: &Api, volume: &Provisioned) -> anyhow::Result<Option<Value>> {
    let (namespace, name) = volume.claim.split_once('/').unwrap_or_default();
    let named = serde_json::json!({"metadata": {"namespace": namespace, "name": name}});
    let volume_name = volume.volume_name();
    Ok(live_claim(api, &named)?.filter(|claim| text(claim, "spec.volumeName") == volume_name))
}

/// The volume that is released when the claim `wanted` replaces its namesake.
pub fn displaced_volume(api: &Api, wanted: &Value) -> anyhow::Result<Option<Value>> {
    let other = claim(api, wanted)?.filter(|it| it["metadata"]["uid"] != wanted["metadata"]["uid"]);
    let Some(other) = other else { return Ok(None) };
    // A claim's author may name any volume.
    let named = volume(api, text(&other, "spec.volumeName"))?;
    Ok(named.filter(|it| text(it, "spec.claimRef.uid") == text(&other, "metadata.uid")))
}
