//! Status of FlowSchemas, which follows the priority levels.

use std::sync::Arc;
use std::time::Duration;

use apiserver_core::cache::Interest;
use apiserver_core::kinds::flow_schema::report_level;
use apiserver_core::registry::own_write::modify_at;
use apiserver_core::registry::{Endpoint, Kind, Registry};
use resources::Status;
use resources::resource::flowcontrol::GROUP;
use serde_json::Value;

/// Pause after a failed write.
const RETRY: Duration = Duration::from_secs(10);

/// Follows changes until it is dropped.
pub async fn keep(registry: Arc<Registry>) {
    let kinds =
        ["flowschemas", "prioritylevelconfigurations"].map(|name| registry.resource(GROUP, name));
    let [Some(schemas), Some(levels)] = kinds else { return };
    let changes = [&schemas, &levels].map(|kind| kind.cache.subscribe(Interest::Everything));
    loop {
        let updated = update(&registry, &schemas, &levels).await;
        if let Err(error) = &updated {
            tracing::warn!(%error, "the status of FlowSchemas is not up to date");
        }
        tokio::select! {
            () = changes[0].woken() => {}
            () = changes[1].woken() => {}
            () = tokio::time::sleep(RETRY), if updated.is_err() => {}
        }
    }
}

async fn update(registry: &Registry, schemas: &Kind, levels: &Kind) -> Result<(), Status> {
    registry.catch_up().await?;
    let exists = |level: &str| levels.cache.get(level.as_bytes()).is_some();
    let report = |schema: &mut Value| report_level(schema, &exists, registry.sources.now());
    let entries: Vec<_> = schemas.cache.snapshot(0).objects.values().cloned().collect();
    for entry in entries {
        let Some(mut schema) = entry.resident_object() else { continue };
        let before = schema["status"].clone();
        report(&mut schema);
        if schema["status"] != before {
            let place = ("", entry.name());
            modify_at(registry, schemas, place, Endpoint::Status, &report).await?;
        }
    }
    Ok(())
}
