//! APIServices: one for each version of a group that this server serves.

use std::collections::{BTreeSet, HashSet};
use std::sync::Arc;
use std::time::Duration;

use apiserver_core::cache::{Entry, Interest, Objects, changed_keys};
use apiserver_core::clock::time_text;
use apiserver_core::kinds::api_service::{LOCAL, Verdict, conditions};
use apiserver_core::registry::own_write::delete;
use apiserver_core::registry::{Kind, Registry};
use futures::future::try_join_all;
use objects::fields::{has, text};
use resources::Status;
use resources::resource::apiregistration::{GROUP, api_service};
use tokio_util::sync::CancellationToken;

use super::BootstrapError;
use super::write::{Existing, ensure, set_conditions};

/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(1);

/// Group and version.
type Served = BTreeSet<(String, String)>;

/// Creates those that are missing.
pub async fn create(registry: &Registry) -> Result<(), BootstrapError> {
    let kind = registry.resource(GROUP, api_service::PLURAL);
    let objects = kind.map(|kind| kind.cache.snapshot(0).objects).unwrap_or_default();
    create_for(registry, compare(registry, &objects, &objects).missing).await
}

async fn create_for(registry: &Registry, versions: Served) -> Result<(), BootstrapError> {
    let objects = versions.into_iter().map(|(group, version)| {
        let object = api_service::local(&group, &version);
        ensure(registry, GROUP, api_service::PLURAL, object, Existing::Keep)
    });
    try_join_all(objects).await.map(|_| ())
}

/// Follows changes until `stopping`.
pub async fn keep(registry: Arc<Registry>, stopping: CancellationToken) {
    let Some(kind) = registry.resource(GROUP, api_service::PLURAL) else { return };
    let changed = kind.cache.subscribe(Interest::Everything);
    let mut checked = Objects::new();
    loop {
        let updated = update(&registry, &kind, &mut checked).await;
        if let Err(error) = &updated {
            tracing::warn!(error, "the APIServices of this server are not up to date");
        }
        tokio::select! {
            () = stopping.cancelled() => return,
            () = changed.woken() => {}
            () = registry.rows_changed.notified() => {}
            () = tokio::time::sleep(RETRY), if updated.is_err() => {}
        }
    }
}

/// The served versions beside the APIServices, by their names alone.
struct Comparison {
    /// The versions that have no checked APIService.
    missing: Served,
    /// The APIServices that have changed since they were checked, or whose version is not served here.
    unchecked: Vec<Arc<Entry>>,
}

fn compare(registry: &Registry, objects: &Objects, checked: &Objects) -> Comparison {
    let served = registry.served();
    // As upstream, their own group has none.
    let rows = served.kinds().map(|kind| &kind.row).filter(|row| row.group != GROUP);
    let mut versions: HashSet<(&str, &str)> =
        rows.map(|row| (&*row.group, &*row.version)).collect();
    let changed = changed_keys(checked, objects);
    let mut unchecked = Vec::new();
    for (key, entry) in objects {
        let (version, group) = entry.name().split_once('.').unwrap_or_default();
        if changed.binary_search(&key).is_ok() || !versions.remove(&(group, version)) {
            unchecked.push(entry.clone());
        }
    }
    let missing = versions.into_iter().map(|(group, version)| (group.into(), version.into()));
    Comparison { missing: missing.collect(), unchecked }
}

/// Deletes those of versions that are gone, and creates those of new ones. `checked` has the APIServices of the
/// last complete round, which are not parsed again while their version is served.
async fn update(registry: &Registry, kind: &Kind, checked: &mut Objects) -> Result<(), String> {
    let objects = kind.cache.snapshot(0).objects;
    let Comparison { mut missing, unchecked } = compare(registry, &objects, checked);
    for entry in unchecked {
        let Some(api) = entry.resident_object() else { continue };
        let version = (text(&api, "spec.group").to_owned(), text(&api, "spec.version").to_owned());
        let written = if !missing.remove(&version) && api_service::is_managed(&api) {
            delete(registry, kind, entry.name()).await
        } else if has(&api, "spec.service") {
            Ok(())
        } else {
            report_availability(registry, kind, entry.name(), LOCAL).await
        };
        written.map_err(|status| status.to_string())?;
    }
    *checked = objects;
    create_for(registry, missing).await.map_err(|error| error.to_string())
}

/// Writes the condition `Available`, unless the APIService has it already.
pub async fn report_availability(
    registry: &Registry,
    kind: &Kind,
    name: &str,
    verdict: Verdict<'_>,
) -> Result<(), Status> {
    let now = time_text(registry.sources.now());
    match kind.cached("", name)?.and_then(|api| conditions(&api, verdict, &now)) {
        Some(conditions) => set_conditions(registry, kind, name, &conditions).await,
        None => Ok(()),
    }
}
