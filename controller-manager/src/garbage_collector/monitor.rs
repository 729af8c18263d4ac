//! Monitor: watches one kind and updates the graph.

use std::collections::HashSet;
use std::sync::Arc;

use client::cache::Event;
use kube::Client;
use tokio::sync::watch;

use super::controller::Shared;
use super::definitions::Source;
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
    let (mut listed, mut longest_list) = (HashSet::<Uid>::new(), 0);
    let defines_kinds =
        matches!(&*kind.resource.group, "apiextensions.k8s.io" | "apiregistration.k8s.io");
    let is_definition = kind.resource.group == "apiextensions.k8s.io";
    let watch = kind.watch(&client, move |event| {
        if is_definition && let Event::Deleted(item) = &event {
            let mut deleted = shared.deleted_definitions();
            deleted.push_front(item.metadata.name.clone().unwrap_or_default());
            deleted.truncate(MAX_RETIRED);
        }
        if defines_kinds && let Event::Changed(item) | Event::Deleted(item) = &event {
            let source = if is_definition { Source::Definition } else { Source::ApiService };
            shared.note_changed(source(item.metadata.name.clone().unwrap_or_default()));
        }
        let work = match event {
            Event::ListStarted => return listed.clear(),
            Event::Listed(item) => {
                let mut graph = shared.graph();
                let work = graph.observe(&api_version, &name, &item);
                listed.insert(graph.key(uid_of(&item)));
                if listed.len() > longest_list {
                    longest_list = listed.len();
                    shared.list_advanced.notify_one();
                }
                work
            }
            Event::ListedUndecodable(item) => {
                listed.insert(shared.graph().key(&item.uid));
                return;
            }
            Event::ListEnded => {
                let mut graph = shared.graph();
                let missing = graph.missing(&api_version, &name, &std::mem::take(&mut listed));
                synced.send_replace(true);
                missing.iter().flat_map(|uid| graph.forget(uid)).collect()
            }
            Event::Changed(item) => shared.graph().observe(&api_version, &name, &item),
            Event::Deleted(item) => shared.graph().forget(uid_of(&item)),
            Event::DeletedUndecodable(item) => shared.graph().forget(&item.uid),
            Event::ChangedUndecodable(_) | Event::Reached(_) => return,
        };
        for work in work {
            shared.queue.add(work);
        }
    });
    watch.await;
}

fn uid_of(item: &Item) -> &str {
    item.metadata.uid.as_deref().unwrap_or_default()
}
