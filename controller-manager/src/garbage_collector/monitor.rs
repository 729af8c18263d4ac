//! Monitor: watches one kind and updates the graph.

use std::collections::HashSet;
use std::sync::Arc;

use futures::StreamExt;
use kube::Client;
use kube::runtime::watcher::Event;
use tokio::sync::watch;

use super::controller::Shared;
use super::graph::Uid;
use crate::kit::dynamic::{Item, Kind, MAX_RETIRED};

/// Never returns. Sets `synced` once the first complete list is in the graph.
pub async fn follow(
    client: Client,
    kind: Arc<Kind>,
    shared: Arc<Shared>,

    synced: watch::Sender<bool>,
) {
    let api_version: Arc<str> = kind.resource.api_version.as_str().into();
    let name: Arc<str> = kind.resource.kind.as_str().into();
    let mut events = kind.watch(&client);
    let mut listed: HashSet<Uid> = HashSet::new();
    let defines_kinds = matches!(&*name, "CustomResourceDefinition" | "APIService");
    while let Some(event) = events.next().await {
        if let Event::Delete(item) = &event
            && kind.resource.group == "apiextensions.k8s.io"
        {
            let mut deleted = shared.deleted_definitions();
            deleted.push_front(item.metadata.name.clone().unwrap_or_default());
            deleted.truncate(MAX_RETIRED);
        }
        if defines_kinds && matches!(event, Event::Apply(_) | Event::Delete(_)) {
            shared.kinds_changed.notify_one();
        }
        let work = match event {
            Event::Init => {
                listed.clear();
                Vec::new()
            }
            Event::InitApply(item) => {
                listed.extend(item.metadata.uid.as_deref().map(Uid::from));
                shared.graph().observe(&api_version, &name, &item)
            }
            Event::InitDone => {
                let mut graph = shared.graph();
                let missing = graph.missing(&api_version, &name, &listed);
                listed = HashSet::new();
                synced.send_replace(true);
                missing.iter().flat_map(|uid| graph.forget(uid)).collect()
            }
            Event::Apply(item) => shared.graph().observe(&api_version, &name, &item),
            Event::Delete(item) => shared.graph().forget(uid_of(&item)),
        };
        for work in work {
            shared.queue.add(work);
        }
    }
}

fn uid_of(item: &Item) -> &str {
    item.metadata.uid.as_deref().unwrap_or_default()
}
