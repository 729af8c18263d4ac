//! The nodes' bins of released volumes, as their kubelets announce them.

use std::collections::HashSet;

use apiserver_core::call::Call;
use apiserver_core::journal::{Record, Search, Term};
use apiserver_core::registry::{Endpoint, Registry, Scope, WriteOptions, refused};
use apiserver_core::request::ResourcePath;
use jiff::Timestamp;
use objects::bin_list::{self, Bin};
use objects::fields::{ensure, entry, text};
use objects::local_volume::{PREFIX, PURGE};
use resources::Status;
use resources::status::Reason;
use serde_json::Value;

use super::api::{Change, Volume, Volumes};
use super::causes::Causes;
use super::readiness::is_ready;
use super::rights::{Rights, path_of};

pub(super) fn bin_of(registry: &Registry, node: &Value) -> Result<Bin, Status> {
    let latest = bin_list::part(node);
    let mut pages = Vec::new();
    for name in bin_list::page_names(text(node, "metadata.name"), &latest) {
        let page = registry.cached("coordination.k8s.io", "leases", bin_list::NAMESPACE, &name)?;
        pages.extend(page.as_ref().map(bin_list::part));
    }
    Ok(bin_list::join(latest, pages))
}

/// The volumes that the node has yet to remove from its bin.
pub(super) fn purges_of(node: &Value) -> impl Iterator<Item = &str> {
    entry(node, "metadata.annotations", PURGE).into_iter().flat_map(|list| list.split(','))
}

fn nodes(name: &str) -> ResourcePath {
    ResourcePath::new("", "v1", "nodes", "", name)
}

/// Leaves the first entry of each volume.
fn distinct(mut volumes: Vec<Volume>) -> Vec<Volume> {
    let mut seen = HashSet::new();
    volumes.retain(|volume| seen.insert(volume.name.clone()));
    volumes
}

/// The entries of all nodes, those of ready nodes first. The nodes of one machine share a bin, and each announces it.
async fn all(call: &Call, rights: &mut Rights<'_>) -> Result<Vec<Volume>, Status> {
    rights.require("list", nodes("")).await?;
    let registry = &call.state.registry;
    registry.catch_up().await?;
    let kind = registry.resource("", "nodes").ok_or_else(Status::no_such_resource)?;
    let mut of_ready = Vec::new();
    let mut of_others = Vec::new();
    for node in kind.cache.snapshot(0).objects.values() {
        let object = node.object()?.unwrap_or_default();
        let all = if is_ready(&object) { &mut of_ready } else { &mut of_others };
        for (name, kept) in bin_of(registry, &object)? {
            let until = Timestamp::from_second(kept.until).unwrap_or(Timestamp::MAX).to_string();
            all.push(Volume {
                claim: kept.claim,
                name,
                node: node.name().to_owned(),
                bytes: kept.bytes,
                until,
                change: None,
            });
        }
    }
    of_ready.extend(of_others);
    Ok(of_ready)
}

pub(super) async fn list(call: &Call) -> Result<Volumes, Status> {
    let mut rights = Rights::of(call);
    let mut items = distinct(all(call, &mut rights).await?);
    let view = super::tenure::view(call).await?;
    let mut causes = Causes::new(&view);
    for volume in &mut items {
        let uid = volume.name.strip_prefix(PREFIX).unwrap_or_default();
        // The name of one that a backup has replaced has an ending.
        let uid = uid.split('.').next().unwrap_or_default();
        let is_deletion = |record: &Record| record.uid == uid && record.begins_deletion();
        let found = view.search(Search::of([Term::life(uid)])).find(is_deletion).await;
        let Some(claim) = found.map_err(refused)? else { continue };
        let changes = ResourcePath::new(super::api::GROUP, "v1", "changes", &claim.namespace, "");
        if rights.may("list", &changes).await
            && rights.may("list", &path_of(&(&claim).into(), "list")).await
        {
            let root = causes.root(&claim).await?;
            let cause = match root {
                Some(root) if rights.reach("list", &root).await => Some(Box::new((&root).into())),
                _ => None,
            };
            volume.change = Some(Change { cause, ..(&claim).into() });
        }
    }
    Ok(Volumes { items })
}

/// Asks a volume's kubelet to remove it from the bin.
pub(super) async fn purge(call: &Call) -> Result<Volumes, Status> {
    let (mut rights, name, registry) = (Rights::of(call), &call.path.name, &call.state.registry);
    let mut items = all(call, &mut rights).await?;
    items.retain(|volume| volume.name == *name);
    if items.is_empty() {
        return Err(Status::new(
            404,
            Reason::NotFound,
            format!("no node has a volume {name} in its bin"),
        ));
    }
    let kind = registry.resource("", "nodes").ok_or_else(Status::no_such_resource)?;
    let options =
        WriteOptions { dry_run: call.delete_options()?.dry_run, ..WriteOptions::default() };
    for Volume { node, .. } in &items {
        rights.require("patch", nodes(node)).await?;
        let mut change = |node: &Value, _: &mut Vec<String>| {
            let others = purges_of(node).filter(|other| other != name);
            let list = Vec::from_iter(others.chain([&**name])).join(",");
            let mut node = node.clone();
            ensure(&mut node, "metadata.annotations")
                .map(|all| all.insert(PURGE.into(), list.into()));
            Ok(node)
        };
        let scope = Scope { name: node, ..call.scope(&kind, &options) };
        registry.modify(&scope, Endpoint::Main, &mut Vec::new(), &mut change).await?;
    }
    Ok(Volumes { items: distinct(items) })
}
