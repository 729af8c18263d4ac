//! The other writer of a conflict.

use apiserver::intercept::Request;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

const ANNOTATION: &str = "coracle.io/conflict";

/// Gives the object of `request` an annotation and takes it away again, so that only its version is new. Returns true
/// if it has changed.
pub async fn change(client: &kube::Client, request: &Request) -> bool {
    let object = request.path.trim_end_matches('/');
    let object = object.strip_suffix(&format!("/{}", request.subresource)).unwrap_or(object);
    let Some((collection, name)) = object.rsplit_once('/') else { return false };
    let annotate = async |value: Value| {
        let change = Patch::Merge(json!({"metadata": {"annotations": {ANNOTATION: value}}}));
        let patch =
            kube::api::Request::new(collection).patch(name, &PatchParams::default(), &change);
        let outcome = match patch {
            Ok(patch) => client.request_text(patch).await.map(drop),
            Err(error) => Err(kube::Error::BuildRequest(error)),
        };
        outcome
            .inspect_err(|error| tracing::debug!(%error, "cannot change {object} for a conflict"))
            .is_ok()
    };
    let has_changed = annotate("true".into()).await;
    if has_changed {
        annotate(Value::Null).await;
    }
    has_changed
}
