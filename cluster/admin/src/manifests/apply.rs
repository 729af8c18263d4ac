//! Server-side apply of manifests.
//!
//! An object may need another one to take effect first: a definition to be served, a namespace to get its account,
//! a webhook's pod to run, a former one of its name to go. Such objects are tried again in rounds.

use std::convert::Infallible;
use std::time::Duration;

use anyhow::bail;
use base::task::BoxFuture;
use client::Connector;
use kube::Client;
use kube::api::{GetParams, Patch, PatchParams, Request};
use kube::core::Status;
use objects::Identity;
use objects::fields::{flag, items, text, text_or};
use serde_json::Value;
use settings::manifests::Manifest;
use tokio::time::Instant;

/// An administrator like any other: the API server's own writes would skip webhooks and policies.
const USER: &str = "system:coracle:apply";
pub const FIELD_MANAGER: &str = "coracle";
/// Pauses are a tenth of the time so far, within these bounds: a definition is served after milliseconds.
const MIN_PAUSE: Duration = Duration::from_millis(2);
const MAX_PAUSE: Duration = Duration::from_millis(100);
/// Time after which the log tells what is awaited.
const NOTICE_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
enum Failure {
    #[error("{0}")]
    Passing(String),
    #[error("{0}")]
    Final(String),
}

impl From<kube::Error> for Failure {
    fn from(error: kube::Error) -> Self {
        let status = match error {
            kube::Error::Api(status) => status,
            other => return Self::Final(base::error::chain(&other)),
        };
        if is_passing(&status) {
            Self::Passing(status.message)
        } else {
            Self::Final(status.message)
        }
    }
}

/// True for a refusal that ends by itself, or once a controller or a pod has done its work.
///
/// Kubernetes has no reason of its own for a webhook that does not answer, or for a missing service account. Only the
/// beginning of the cause tells them; the rest may quote the object.
fn is_passing(status: &Status) -> bool {
    match (status.code, status.reason.as_str()) {
        (409 | 429 | 503 | 504, _) => true,
        (500, "InternalError") => {
            let mut causes = status.details.iter().flat_map(|details| &details.causes);
            causes.any(|cause| cause.message.starts_with("failed calling webhook "))
        }
        (403, "Forbidden") => {
            let (_, cause) = status.message.split_once(" is forbidden: ").unwrap_or_default();
            cause.starts_with("error looking up service account ")
        }
        _ => false,
    }
}

/// Fails at the first refusal. `timeout` is for objects that wait for others, and begins anew whenever one is
/// applied.
pub fn apply<'a>(
    connector: &'a Connector,
    all: &'a [Manifest],
    timeout: Duration,
) -> BoxFuture<'a, anyhow::Result<()>> {
    Box::pin(async move {
        let give_up = |manifest: &Manifest, failure| match failure {
            Failure::Final(reason) => bail!("cannot apply {manifest}: {reason}"),
            Failure::Passing(reason) => {
                bail!("cannot apply {manifest} within {timeout:?}: {reason}")
            }
        };
        in_rounds(connector, all, timeout, give_up).await?;
        tracing::info!("applied {} objects", all.len());
        Ok(())
    })
}

/// As [`apply`], but goes on after a refusal. Returns the refused objects with the reasons.
pub async fn apply_each(
    connector: &Connector,
    all: &[Manifest],
    timeout: Duration,
) -> Vec<(Manifest, String)> {
    let mut refused = Vec::new();
    let collect = |manifest: &Manifest, failure: Failure| {
        refused.push((manifest.clone(), failure.to_string()));
        Ok::<(), Infallible>(())
    };
    let Ok(()) = in_rounds(connector, all, timeout, collect).await;
    if refused.len() < all.len() {
        tracing::info!("applied {} objects", all.len() - refused.len());
    }
    refused
}

/// Calls `refuse` for each object that it gives up.
async fn in_rounds<E>(
    connector: &Connector,
    all: &[Manifest],
    timeout: Duration,
    mut refuse: impl FnMut(&Manifest, Failure) -> Result<(), E>,
) -> Result<(), E> {
    let client = &client_of(connector);
    let session = rand::random();
    let mut progressed = Instant::now();
    let (mut pending, mut noticed) = (Vec::from_iter(all), progressed);
    loop {
        let mut waiting = Vec::new();
        for manifest in pending {
            match apply_one(client, &manifest.object, all, session).await {
                Ok(()) => progressed = Instant::now(),
                Err(Failure::Passing(reason)) => waiting.push((manifest, reason)),
                Err(failure @ Failure::Final(_)) => refuse(manifest, failure)?,
            }
        }
        let Some((first, reason)) = waiting.first() else { return Ok(()) };
        if progressed.elapsed() >= timeout {
            let mut waiting = waiting.into_iter();
            return waiting.try_for_each(|(one, reason)| refuse(one, Failure::Passing(reason)));
        }
        if noticed.elapsed() > NOTICE_INTERVAL {
            tracing::info!("waiting to apply {first}: {reason}");
            noticed = Instant::now();
        }
        pending = waiting.into_iter().map(|(manifest, _)| manifest).collect();
        tokio::time::sleep((progressed.elapsed() / 10).clamp(MIN_PAUSE, MAX_PAUSE)).await;
    }
}

/// The history shows the writes of one `session` as one command.
async fn apply_one(
    client: &Client,
    object: &Value,
    all: &[Manifest],
    session: u64,
) -> Result<(), Failure> {
    let (version, kind) = (text(object, "apiVersion"), text(object, "kind"));
    let namespace = text_or(object, "metadata.namespace", "default");
    let Some(list) = locate(client, version, kind, namespace).await? else {
        let reason = format!("the cluster has no kind {kind} in {version}");
        return Err(match all.iter().any(|other| provides(&other.object, version, kind)) {
            true => Failure::Passing(reason),
            false => Failure::Final(format!("{reason}; fix it, or add its definition")),
        });
    };
    let (list, name) = (Request::new(list), text(object, "metadata.name"));
    if is_being_deleted(client, &list, name).await {
        return Err(Failure::Passing(format!("the former {kind} {name} is still being deleted")));
    }
    let request = list.patch(
        name,
        &PatchParams::apply(FIELD_MANAGER).force().validation_strict(),
        &Patch::Apply(object),
    );
    let mut request = request.map_err(kube::Error::BuildRequest)?;
    request.headers_mut().insert("kubectl-session", session.into());
    request
        .headers_mut()
        .insert("kubectl-command", http::HeaderValue::from_static("apply manifests"));
    client.request_text(request).await?;
    Ok(())
}

/// The API would accept a manifest for such an object, and then delete the result. Errors are left to the write.
async fn is_being_deleted(client: &Client, list: &Request, name: &str) -> bool {
    let Ok(request) = list.get_metadata(name, &GetParams::default()) else { return false };
    let found = client.request::<Value>(request).await;
    found.is_ok_and(|found| !text(&found, "metadata.deletionTimestamp").is_empty())
}

pub fn client_of(connector: &Connector) -> Client {
    connector(Identity::new(USER, &["system:masters", "system:authenticated"]))
}

/// The path of the list that has such an object. `None` if the kind is not served.
pub async fn locate(
    client: &Client,
    version: &str,
    kind: &str,
    namespace: &str,
) -> kube::Result<Option<String>> {
    let root = format!("/{}/{version}", if version.contains('/') { "apis" } else { "api" });
    Ok(discover(client, &root, kind).await?.map(|resource| match flag(&resource, "namespaced") {
        true => format!("{root}/namespaces/{namespace}/{}", text(&resource, "name")),
        false => format!("{root}/{}", text(&resource, "name")),
    }))
}

/// The entry of a kind in the list of its group's resources.
pub(super) async fn discover(
    client: &Client,
    root: &str,
    kind: &str,
) -> kube::Result<Option<Value>> {
    let request = http::Request::get(root).body(Vec::new());
    let list: Value = match client.request(request.map_err(kube::Error::HttpError)?).await {
        Err(kube::Error::Api(status)) if status.code == 404 => return Ok(None),
        list => list?,
    };
    let is_it = |one: &&Value| text(one, "kind") == kind && !text(one, "name").contains('/');
    Ok(items(&list, "resources").iter().find(is_it).cloned())
}

/// True if `object` makes the API serve the kind.
fn provides(object: &Value, api_version: &str, kind: &str) -> bool {
    let Some((group, version)) = api_version.split_once('/') else { return false };
    let is_served = |one: &Value| text(one, "name") == version && flag(one, "served");
    text(object, "spec.group") == group
        && match text(object, "kind") {
            "APIService" => text(object, "spec.version") == version,
            "CustomResourceDefinition" => {
                text(object, "spec.names.kind") == kind
                    && items(object, "spec.versions").iter().any(is_served)
            }
            _ => false,
        }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_refusal_that_only_quotes_a_passing_one_is_final() {
        let webhook = "failed calling webhook a: connection refused";
        let account = "error looking up service account default/a: not found";
        for (code, reason, message, expected) in [
            (409, "Conflict", String::new(), true),
            (500, "InternalError", webhook.to_owned(), true),
            (500, "InternalError", "range is full".to_owned(), false),
            (403, "Forbidden", format!("pods a is forbidden: {account}"), true),
            (403, "Forbidden", format!("pods a is forbidden: a policy says {account}"), false),
            (422, "Invalid", format!("Invalid value: {webhook}"), false),
        ] {
            let details = json!({"causes": [{"message": message}]});
            let status =
                json!({"code": code, "reason": reason, "message": message, "details": details});
            let status: Status = serde_json::from_value(status).expect("a status");
            assert_eq!(is_passing(&status), expected, "{message}");
        }
    }
}
