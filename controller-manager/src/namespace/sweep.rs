//! One sweep of a terminating namespace: deletes all objects and counts the remaining ones.

use kube::Client;
use kube::api::DeleteParams;
use kube::discovery::verbs;

use super::conditions::SweepResult;
use crate::error::Result;
use crate::kit::Collection;
use crate::kit::dynamic::{Item, Kind, Kinds};

/// Deletes the objects in `namespace`: first the Pods, and the others only when no Pod is left,
/// because Pods may need them for an orderly shutdown.
pub async fn sweep(client: &Client, namespace: &str) -> SweepResult {
    let mut result = SweepResult::default();
    let kinds = match Kinds::discover_occupied(client, namespace).await {
        Ok(kinds) => kinds,
        Err(error) => {
            result.discovery_errors.push(error.message());
            return result;
        }
    };
    let deletable = kinds.iter().filter(|kind| kind.namespaced && kind.supports(verbs::DELETE));
    let (pods, others): (Vec<_>, Vec<_>) =
        deletable.partition(|kind| kind.group_resource() == "pods");
    for kinds in [pods, others] {
        for kind in kinds {
            // Not found: the kind's definition was deleted since the discovery.
            if let Err(error) = sweep_kind(client, kind, namespace, &mut result).await
                && !error.is_not_found()
            {
                let what = format!("{}: {}", kind.group_resource(), error.message());
                result.deletion_errors.push(what);
            }
        }
        if !result.remaining.is_empty() {
            break;
        }
    }
    result
}

async fn sweep_kind(
    client: &Client,
    kind: &Kind,
    namespace: &str,
    result: &mut SweepResult,
) -> Result<()> {
    let objects = kind.objects(client, namespace);
    if !kind.supports(verbs::LIST) {
        return delete_all(&objects, kind, &[]).await;
    }
    let there = objects.list_metadata().await?;
    if there.is_empty() {
        return Ok(());
    }
    delete_all(&objects, kind, &there).await?;
    let left = objects.list_metadata().await?;
    if !left.is_empty() {
        result.remaining.insert(kind.group_resource(), left.len());
    }
    for finalizer in left.iter().flat_map(|item| item.metadata.finalizers.iter().flatten()) {
        *result.finalizers.entry(finalizer.clone()).or_default() += 1;
    }
    Ok(())
}

/// Uses one deletecollection request if the kind supports it, otherwise one request per object.
async fn delete_all(objects: &Collection, kind: &Kind, there: &[Item]) -> Result<()> {
    let params = DeleteParams::background();
    if kind.supports(verbs::DELETE_COLLECTION) {
        return objects.delete_all(&params).await;
    }
    for name in there.iter().filter_map(|item| item.metadata.name.as_deref()) {
        objects.delete(name, &params).await?;
    }
    Ok(())
}
