//! StorageVersionMigrations: an empty patch of each object of a resource, which makes the API server
//! store it in the present version.

use std::time::Duration;

use client::light::light_metadata;
use futures::future::try_join_all;
use k8s_openapi::ClusterResourceScope;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{GetParams, ListParams, Patch, PatchParams, Request};
use kube::{Client, ResourceExt};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::clock::stamp;
use crate::context::Context;
use crate::dynamic::{Item, Kind, Kinds};
use crate::error::{Result, failed, is_conflict, is_not_found, message};
use crate::kit::json::{items, text};
use crate::kit::{Controller, Reconciler, Requeue, Session};
use crate::write;

/// Seconds for which an unknown resource may still appear, and the interval of looking for it.
const DISCOVERY_SECONDS: i64 = 60;
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);

/// Time for all API servers to take up a definition whose storage version has just changed.
const DEFINITION_DELAY: Duration = Duration::from_secs(2);

/// Patches at a time.
const BATCH: usize = 16;

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct Migration {
    #[serde(deserialize_with = "light_metadata")]
    metadata: ObjectMeta,
    spec: Value,
    status: Value,
}
client::light_resource!(
    Migration,
    "storagemigration.k8s.io",
    "v1",
    "StorageVersionMigration",
    "storageversionmigrations",
    ClusterResourceScope
);

impl Migration {
    fn is(&self, state: &str) -> bool {
        let mut conditions = items(&self.status["conditions"]).iter();
        conditions.any(|condition| condition["type"] == state && condition["status"] == "True")
    }
}

/// Runs until cancelled.
pub async fn run(context: Context) {
    Controller::new(&context, Migrator).run().await;
}

struct Migrator;

impl Reconciler for Migrator {
    type Object = Migration;
    const ACCOUNT: &'static str = "storage-version-migrator-controller";
    const WORKERS: usize = 1;

    fn concerns(migration: &Migration) -> bool {
        !migration.is("Succeeded") && !migration.is("Failed")
    }

    async fn reconcile(&self, api: &Session, migration: &Migration) -> Result<Requeue> {
        step(api, migration)
            .await
            .map_err(failed(|| format!("run migration {}", migration.name_any())))
    }
}

async fn step(api: &Session, migration: &Migration) -> kube::Result<Requeue> {
    let (kinds, wanted) = (Kinds::discover(&api.client).await?, &migration.spec["resource"]);
    let kind = kinds.iter().find(|kind| {
        kind.resource.group == text(&wanted["group"])
            && kind.resource.plural == text(&wanted["resource"])
    });
    let created = migration.creation_timestamp().map_or(0, |time| time.0.as_second());
    let (state, summary) = match kind {
        None if api.now().as_second() < created + DISCOVERY_SECONDS => {
            return Ok(Some(DISCOVERY_INTERVAL));
        }
        None => ("Failed", "resource does not exist in discovery".to_owned()),
        Some(kind) if !kind.supports("list") || !kind.supports("patch") => {
            ("Failed", "resource cannot be listed and patched".to_owned())
        }
        Some(kind) if !migration.is("Running") => {
            return begin(api, migration, kind).await.map(|()| None);
        }
        Some(kind) => match migrate(&api.client, kind).await {
            Ok(summary) => ("Succeeded", summary),
            Err(error) if is_final(&error) => {
                ("Failed", format!("migration encountered unhandled error: {}", message(&error)))
            }
            Err(error) => return Err(error),
        },
    };
    let conditions = [
        condition(api, "Running", "False", "MigrationCompleted", "Migration completed"),
        condition(api, state, "True", &format!("StorageVersionMigration{state}"), &summary),
    ];
    set_status(api, migration, json!({"conditions": conditions})).await.map(|()| None)
}

/// True for a refusal that another attempt would meet again.
fn is_final(error: &kube::Error) -> bool {
    matches!(error, kube::Error::Api(status) if matches!(status.code, 400 | 403 | 405 | 413 | 422))
}

async fn begin(api: &Session, migration: &Migration, kind: &Kind) -> kube::Result<()> {
    let listed = kind.api(&api.client).list(&ListParams::default().limit(1)).await?;
    let version = migration.status["resourceVersion"]
        .as_str()
        .or(listed.metadata.resource_version.as_deref());
    let running = condition(api, "Running", "True", "MigrationRunning", "The migration is running");
    set_status(api, migration, json!({"resourceVersion": version, "conditions": [running]})).await
}

async fn migrate(client: &Client, kind: &Kind) -> kube::Result<String> {
    let before = definition(client, kind).await?;
    if before.is_some() {
        tokio::time::sleep(DEFINITION_DELAY).await;
    }
    let objects = kind.list(client, "").await?;
    for batch in objects.chunks(BATCH) {
        let patches = try_join_all(batch.iter().map(|object| rewrite(client, kind, object)));
        patches.await?;
    }
    let summary = format!("Migration completed, {} objects verified migrated", objects.len());
    let Some((before, after)) = before.zip(definition(client, kind).await?) else {
        return Ok(summary);
    };
    if ["uid", "generation"].iter().any(|key| before["metadata"][key] != after["metadata"][key]) {
        return Ok(format!(
            "{summary}; the definition changed meanwhile, so its storedVersions stay"
        ));
    }
    let stored =
        items(&after["spec"]["versions"]).iter().find(|version| version["storage"] == true);
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": after["metadata"]["resourceVersion"]},
        "status": {"storedVersions": [stored.map(|version| &version["name"])]},
    }));
    let request = Request::new(DEFINITIONS).patch_subresource(
        "status",
        &kind.group_resource(),
        &PatchParams::default(),
        &patch,
    );
    client.request_text(request.map_err(kube::Error::BuildRequest)?).await?;
    Ok(summary)
}

/// An object that has changed since the list was stored anew by that change.
async fn rewrite(client: &Client, kind: &Kind, object: &Item) -> kube::Result<()> {
    let patch = json!({"metadata": {"resourceVersion": object.metadata.resource_version}});
    match kind
        .merge(client, &object.namespace().unwrap_or_default(), &object.name_any(), patch)
        .await
    {
        Err(error) if !is_conflict(&error) => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

async fn definition(client: &Client, kind: &Kind) -> kube::Result<Option<Value>> {
    let request = Request::new(DEFINITIONS).get(&kind.group_resource(), &GetParams::default());
    match client.request(request.map_err(kube::Error::BuildRequest)?).await {
        Err(error) if is_not_found(&error) => Ok(None),
        result => result.map(Some),
    }
}

fn condition(api: &Session, kind: &str, status: &str, reason: &str, message: &str) -> Value {
    json!({"type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": stamp(api.now())})
}

/// A patch, because upstream's role may not read a single migration.
async fn set_status(api: &Session, migration: &Migration, status: Value) -> kube::Result<()> {
    let patch =
        json!({"metadata": {"resourceVersion": migration.resource_version()}, "status": status});
    write::patch_status::<Migration>(
        &api.client,
        "",
        &migration.name_any(),
        &Patch::Strategic(patch),
    )
    .await
    .map(drop)
}
