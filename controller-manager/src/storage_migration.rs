//! StorageVersionMigrations: an empty patch of each object of a resource, which makes the API server
//! store it in the present version.

use std::time::Duration;

use client::light::light_metadata;
use futures::future::try_join_all;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::Patch;
use kube::{Client, ResourceExt};
use objects::view::view;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::clock::until;
use crate::context::Context;
use crate::error::{Error, Result};
use crate::kit::dynamic::{Item, Kind, Kinds};
use crate::kit::{Conditions, Controller, Reconciler, Requeue, Session};
use crate::objects::{Definition, kind};

/// Seconds for which an unknown resource may still appear, and the interval of looking for it.
const DISCOVERY_SECONDS: i64 = 60;
const DISCOVERY_INTERVAL: Duration = Duration::from_secs(5);

/// Time for all API servers to take up a definition whose storage version has just changed.
const DEFINITION_DELAY: Duration = Duration::from_secs(2);

/// Patches at a time.
const BATCH: usize = 16;

#[view("storagemigration.v1.StorageVersionMigration")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Migration {
    #[serde(deserialize_with = "light_metadata")]
    metadata: ObjectMeta,
    spec: Spec,
    status: Status,
}
kind!(Migration in cluster:
    "storagemigration.k8s.io", "v1", "StorageVersionMigration", "storageversionmigrations");

#[view("storagemigration.v1.StorageVersionMigrationSpec")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Spec {
    resource: GroupResource,
}

#[view("meta.v1.GroupResource")]
#[derive(Clone, Debug, Default, Deserialize)]
struct GroupResource {
    group: _,
    resource: _,
}

#[view("storagemigration.v1.StorageVersionMigrationStatus")]
#[derive(Clone, Debug, Default, Deserialize)]
struct Status {
    resource_version: Option<String>,
    conditions: Conditions,
}

impl Migration {
    fn is(&self, state: &str) -> bool {
        self.status.conditions.holding(state).is_some()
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
        let (kinds, wanted) = (Kinds::discover(&api.client).await?, &migration.spec.resource);
        let kind = kinds.iter().find(|kind| {
            kind.resource.group == wanted.group && kind.resource.plural == wanted.resource
        });
        let created = migration.creation_timestamp().map(|time| time.0).unwrap_or_default();
        let (state, summary) = match kind {
            None if until(created, DISCOVERY_SECONDS, api.now()).is_some() => {
                return Ok(Some(DISCOVERY_INTERVAL));
            }
            None => ("Failed", "resource does not exist in discovery".to_owned()),
            Some(kind) if !kind.supports("list") || !kind.supports("patch") => {
                ("Failed", "resource cannot be listed and patched".to_owned())
            }
            Some(kind) if !migration.is("Running") => return begin(api, migration, kind).await,
            Some(kind) => match migrate(api, kind).await {
                Ok(summary) => ("Succeeded", summary),
                Err(error) if is_final(&error) => (
                    "Failed",
                    format!("migration encountered unhandled error: {}", error.message()),
                ),
                Err(error) => return Err(error),
            },
        };
        let (mut conditions, now) = (Conditions::default(), api.now());
        conditions.set("Running", "False", "MigrationCompleted", "Migration completed", now);
        conditions.set(state, "True", &format!("StorageVersionMigration{state}"), &summary, now);
        set_status(api, migration, json!({"conditions": conditions})).await
    }
}

/// True for a refusal that another attempt would meet again.
fn is_final(error: &Error) -> bool {
    error.status().is_some_and(|status| matches!(status.code, 400 | 403 | 405 | 413 | 422))
}

async fn begin(api: &Session, migration: &Migration, kind: &Kind) -> Result<Requeue> {
    let listed = kind.objects(&api.client, "").version().await?;
    let version = migration.status.resource_version.clone().or(listed);
    let mut conditions = Conditions::default();
    conditions.set("Running", "True", "MigrationRunning", "The migration is running", api.now());
    set_status(api, migration, json!({"resourceVersion": version, "conditions": conditions})).await
}

async fn migrate(api: &Session, kind: &Kind) -> Result<String> {
    let name = kind.group_resource();
    let before = api.live::<Definition>("", &name).await?;
    if before.is_some() {
        tokio::time::sleep(DEFINITION_DELAY).await;
    }
    let objects = kind.objects(&api.client, "").list_metadata().await?;
    for batch in objects.chunks(BATCH) {
        try_join_all(batch.iter().map(|object| rewrite(&api.client, kind, object))).await?;
    }
    let summary = format!("Migration completed, {} objects verified migrated", objects.len());
    let Some((before, after)) = before.zip(api.live::<Definition>("", &name).await?) else {
        return Ok(summary);
    };
    if (before.uid(), before.metadata.generation) != (after.uid(), after.metadata.generation) {
        return Ok(format!(
            "{summary}; the definition changed meanwhile, so its storedVersions stay"
        ));
    }
    let stored = after.spec.versions.iter().find(|version| version.storage);
    let patch = Patch::Merge(json!({
        "metadata": {"resourceVersion": after.metadata.resource_version},
        "status": {"storedVersions": [stored.map(|version| &version.name)]},
    }));
    api.objects::<Definition>("").patch(&format!("{name}/status"), &patch).await.map(|_| summary)
}

/// An object that has changed since the list was stored anew by that change.
async fn rewrite(client: &Client, kind: &Kind, object: &Item) -> Result<()> {
    let patch = json!({"metadata": {"resourceVersion": object.metadata.resource_version}});
    let objects = kind.objects(client, &object.namespace().unwrap_or_default());
    match objects.patch_metadata(&object.name_any(), patch).await {
        Err(error) if !error.is_conflict() => Err(error),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// A patch, because upstream's role may not read a single migration.
async fn set_status(api: &Session, migration: &Migration, status: Value) -> Result<Requeue> {
    let patch =
        json!({"metadata": {"resourceVersion": migration.resource_version()}, "status": status});
    api.patch(migration, patch).await.map(|_| None)
}
