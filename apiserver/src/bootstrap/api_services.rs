//! APIServices: one for each version of a group that this server serves, and the availability of all.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::Status;
use api::resource::apiregistration::{GROUP, api_service};
use api::resource::fields::{items, text};
use futures::future::try_join_all;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::BootstrapError;
use super::write::{Existing, delete, ensure, set_conditions};
use crate::cache::Interest;
use crate::clock::time_text;
use crate::definitions;
use crate::kinds::api_service_condition;
use crate::registry::{Kind, Registry};

/// Interval of checks beside those after a change: Services come and go.
const CHECK_EVERY: Duration = Duration::from_secs(10);

/// Group and version.
type Served = BTreeSet<(String, String)>;

/// Creates those that are missing.
pub async fn create(registry: &Registry) -> Result<(), BootstrapError> {
    let objects = served(registry).into_iter().map(|(group, version)| {
        let object = api_service::local(&group, &version);
        ensure(registry, GROUP, api_service::PLURAL, object, Existing::Keep)
    });
    try_join_all(objects).await.map(|_| ())
}

/// Follows changes until `stopping`.
pub async fn keep(registry: Arc<Registry>, stopping: CancellationToken) {
    let Some(kind) = registry.resource(GROUP, api_service::PLURAL) else { return };
    let Some(custom) = registry.resource(definitions::GROUP, definitions::PLURAL) else { return };
    let changed = kind.cache.subscribe(Interest::Everything);
    let defined = custom.cache.subscribe(Interest::Everything);
    loop {
        if let Err(error) = create(&registry).await {
            tracing::warn!(%error, "the APIServices of this server are not complete");
        }
        if let Err(status) = update(&registry, &kind).await {
            tracing::warn!(%status, "the availability of APIServices is not up to date");
        }
        tokio::select! {
            () = stopping.cancelled() => return,
            () = changed.woken() => {}
            // A definition changes once more when its resources are served.
            () = defined.woken() => {}
            () = tokio::time::sleep(CHECK_EVERY) => {}
        }
    }
}

fn served(registry: &Registry) -> Served {
    let served = registry.served();
    // As upstream, their own group has none.
    let rows = served.kinds().map(|kind| &kind.row).filter(|row| row.group != GROUP);
    rows.map(|row| (row.group.to_string(), row.version.to_string())).collect()
}

async fn update(registry: &Registry, kind: &Kind) -> Result<(), Status> {
    let objects = kind.cache.snapshot(0).objects;
    let stored: Vec<Value> =
        objects.values().filter_map(|entry| serde_json::from_slice(&entry.value).ok()).collect();
    let services = registry.resource("", "services");
    let exists = |namespace: &str, name: &str| {
        let services = services.as_ref();
        services.is_some_and(|kind| kind.cache.get(&kind.suffix(namespace, name)).is_some())
    };
    let now = time_text(registry.sources.now());
    for step in plan(&served(registry), &stored, exists, &now) {
        match step {
            Step::Delete(name) => delete(registry, kind, &name).await?,
            Step::Report(name, conditions) => {
                set_conditions(registry, kind, &name, &conditions).await?;
            }
        }
    }
    Ok(())
}

#[derive(Debug, PartialEq)]
enum Step {
    Delete(String),
    /// The conditions of the object with this name.
    Report(String, Value),
}

fn plan(
    served: &Served,
    stored: &[Value],
    exists: impl Fn(&str, &str) -> bool,
    now: &str,
) -> Vec<Step> {
    let step = |api: &Value| {
        let name = text(api, "metadata.name").to_owned();
        let version = (text(api, "spec.group").to_owned(), text(api, "spec.version").to_owned());
        if api_service::is_managed(api) && !served.contains(&version) {
            return Some(Step::Delete(name));
        }
        let (namespace, service) =
            (text(api, "spec.service.namespace"), text(api, "spec.service.name"));
        let condition = api_service_condition(api, exists(namespace, service), now);
        let conditions = items(api, "status.conditions");
        let known = conditions.iter().find(|known| text(known, "type") == "Available");
        let is_same = |known: &Value| {
            ["status", "reason", "message"].iter().all(|part| known[part] == condition[part])
        };
        (!known.is_some_and(is_same)).then(|| Step::Report(name, json!([condition])))
    };
    stored.iter().filter_map(step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn availability_follows_and_what_is_served_no_more_goes() {
        const NOW: &str = "2026-01-01T00:00:00Z";
        let served: Served = [("apps".to_owned(), "v1".to_owned())].into();
        let remote = json!({"metadata": {"name": "v1.metrics"}, "spec": {"group": "metrics",
            "version": "v1", "service": {"namespace": "a", "name": "m"}}});
        let known = |mut api: Value, exists| {
            api["status"] = json!({"conditions": [api_service_condition(&api, exists, "before")]});
            api
        };
        let local = known(api_service::local("apps", "v1"), false);
        let reported = |exists: bool| {
            let condition = api_service_condition(&remote, exists, NOW);
            vec![Step::Report("v1.metrics".to_owned(), json!([condition]))]
        };
        for (stored, exists, wanted) in [
            (local.clone(), false, vec![]),
            (
                known(api_service::local("example.com", "v1"), false),
                false,
                vec![Step::Delete("v1.example.com".to_owned())],
            ),
            (remote.clone(), false, reported(false)),
            (known(remote.clone(), false), false, vec![]),
            (known(remote.clone(), false), true, reported(true)),
        ] {
            assert_eq!(plan(&served, &[stored], |_, _| exists, NOW), wanted);
        }
    }
}
