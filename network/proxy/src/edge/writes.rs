//! The writes that a pass asks for. They are sent beside the passes, so that no route waits for a status.

use std::time::Duration;

use futures::future::join_all;
use http::Method;
use http::header::CONTENT_TYPE;
use kube::Resource;
use serde_json::{Value, json};
use tokio::sync::{Notify, watch};

const CONCURRENT_WRITES: usize = 8;
const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Clone, Debug)]
pub struct Write {
    pub method: Method,
    pub path: String,
    pub body: String,
}

impl Write {
    pub fn create(list: String, object: &Value) -> Self {
        Self { method: Method::POST, path: list, body: object.to_string() }
    }

    /// A merge patch, which fails if the object has changed meanwhile.
    pub fn patch<K: Resource>(object: &K, kind: &K::DynamicType, mut patch: Value) -> Self {
        patch["metadata"]["resourceVersion"] = json!(object.meta().resource_version);
        Self { method: Method::PATCH, path: path(object, kind), body: patch.to_string() }
    }

    pub fn status<K: Resource>(object: &K, kind: &K::DynamicType, patch: Value) -> Self {
        let write = Self::patch(object, kind, patch);
        Self { path: write.path + "/status", ..write }
    }

    pub fn delete<K: Resource<DynamicType = ()>>(object: &K) -> Self {
        let body = json!({"preconditions": {"uid": object.meta().uid}}).to_string();
        Self { method: Method::DELETE, path: path(object, &()), body }
    }

    /// The error is `None` if the object has changed or is gone, which the next pass knows.
    pub async fn send(&self, client: &kube::Client) -> Result<(), Option<String>> {
        let form = if self.method == Method::PATCH { "merge-patch+json" } else { "json" };
        let request = http::Request::builder().method(&self.method).uri(&self.path);
        let request = request.header(CONTENT_TYPE, format!("application/{form}"));
        let request = request.body(self.body.clone().into_bytes());
        match client.request_text(request.map_err(|error| error.to_string())?).await {
            Ok(_) => Ok(()),
            Err(kube::Error::Api(status)) if matches!(status.code, 404 | 409) => {
                tracing::debug!(status.message, "cannot write {}", self.path);
                Err(None)
            }
            Err(error) => Err(Some(client::readable(&error))),
        }
    }
}

fn path<K: Resource>(object: &K, kind: &K::DynamicType) -> String {
    let list = K::url_path(kind, object.meta().namespace.as_deref());
    format!("{list}/{}", crate::objects::name(object))
}

/// Sends the writes of the latest pass, and has `wake` start another one after a failure. Never returns while
/// there are passes.
pub async fn send(client: &kube::Client, mut latest: watch::Receiver<Vec<Write>>, wake: &Notify) {
    let (log_limit, mut turn, mut has_failed) = (http_server::LogLimit::default(), 0_usize, false);
    loop {
        tokio::select! {
            changed = latest.changed() => if changed.is_err() { return },
            () = tokio::time::sleep(RETRY_PAUSE), if has_failed => {
                wake.notify_one();
                has_failed = false;
                continue;
            }
        }
        has_failed = false;
        let mut left = latest.borrow_and_update().len();
        while left > 0 && !latest.has_changed().unwrap_or(true) {
            // In turns, so that writes which always fail do not keep the others waiting.
            let some: Vec<Write> = {
                let all = latest.borrow();
                let round =
                    all.iter().cycle().skip(turn.checked_rem(all.len()).unwrap_or_default());
                round.take(left.min(CONCURRENT_WRITES)).cloned().collect()
            };
            (turn, left) = (turn.wrapping_add(some.len()), left - some.len());
            for (write, outcome) in
                some.iter().zip(join_all(some.iter().map(|it| it.send(client))).await)
            {
                has_failed |= outcome.is_err();
                if let Err(Some(error)) = outcome
                    && log_limit.allows(&write.path).is_some()
                {
                    tracing::warn!(%error, "cannot write {}", write.path);
                }
            }
        }
    }
}
