//! The wait until a CustomResourceDefinition is in effect.

use std::time::{Duration, Instant};

use anyhow::{Context, bail};
use base::task::BoxFuture;
use kube::Client;
use kube::api::{GetParams, Request};
use objects::fields::{flag, items, text};
use resources::custom_resource::status::is_true;
use serde_json::Value;

use super::apply::discover;

pub const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";
/// Time without work. The API server needs milliseconds, unless it has many objects to load.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Returns when the definition is Established, and discovery has the versions that it serves.
pub fn until_served<'a>(client: &'a Client, name: &'a str) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let served = async {
            let begun = Instant::now();
            while !is_served(client, name).await? {
                base::stall::pause(begun).await;
            }
            anyhow::Ok(())
        };
        let waited = base::stall::unless_stalled(TIMEOUT, served).await;
        waited.with_context(|| format!("{name} was not served"))?
    })
}

async fn is_served(client: &Client, name: &str) -> anyhow::Result<bool> {
    let request = Request::new(DEFINITIONS).get(name, &GetParams::default())?;
    let definition: Value = client.request(request).await?;
    if !is_true(&definition, "Established") {
        let is_clash = |one: &&Value| one["type"] == "NamesAccepted" && one["status"] == "False";
        if let Some(clash) = items(&definition, "status.conditions").iter().find(is_clash) {
            bail!("{name} cannot be served: {}", text(clash, "message"));
        }
        return Ok(false);
    }
    let (group, kind) =
        (text(&definition, "spec.group"), text(&definition, "status.acceptedNames.kind"));
    for version in items(&definition, "spec.versions") {
        let root = format!("/apis/{group}/{}", text(version, "name"));
        if flag(version, "served") && discover(client, &root, kind).await?.is_none() {
            return Ok(false);
        }
    }
    Ok(true)
}
