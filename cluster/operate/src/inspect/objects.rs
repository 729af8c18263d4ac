//! Lists of the API, read in pages, and the fields that several kinds share.

use std::time::Duration;

use anyhow::Context;
use jiff::Timestamp;
use local::data_dir;
use local::kubernetes::{Api, elements, text};
use serde_json::Value;

const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const PAGE: usize = 500;
/// Upstream's limit of 150,000 pods, and as many again that have finished.
const MAX_PAGES: usize = 600;

/// With the administrator's credentials, or on an agent with those of its node.
pub fn connect(path: &std::path::Path) -> anyhow::Result<Api> {
    let api = if data_dir::is_agent(path) { Api::of_agent(path) } else { Api::of_server(path) };
    Ok(api?.with_timeout(REQUEST_TIMEOUT))
}

/// Calls `visit` for each object until it returns false. `path` may have a query.
pub fn each(api: &Api, path: &str, visit: &mut dyn FnMut(Value) -> bool) -> anyhow::Result<()> {
    let first = format!("{path}{}limit={PAGE}", if path.contains('?') { '&' } else { '?' });
    let mut next = first.clone();
    for _ in 0..MAX_PAGES {
        let mut page = api.get(&next).with_context(|| format!("cannot list {path}"))?;
        let items = page.get_mut("items").and_then(Value::as_array_mut).map(std::mem::take);
        let goes_on = items.into_iter().flatten().all(&mut *visit);
        match text(&page, "/metadata/continue") {
            token if goes_on && !token.is_empty() => {
                // The token is base64.
                next = format!("{first}&continue={}", token.replace('+', "%2B"));
            }
            _ => break,
        }
    }
    Ok(())
}

/// `namespace/name`.
pub fn full_name(object: &Value) -> String {
    format!("{}/{}", text(object, "/metadata/namespace"), text(object, "/metadata/name"))
}

/// Null if the object has none of that type.
pub fn condition<'a>(object: &'a Value, kind: &str) -> &'a Value {
    let mut all = elements(&object["status"]["conditions"]).iter();
    all.find(|condition| condition["type"] == kind).unwrap_or(&Value::Null)
}

/// Time since the stamp at a JSON pointer; zero if that is in the future.
pub fn since(object: &Value, pointer: &str, now: Timestamp) -> Option<Duration> {
    Some(base::time::until(text(object, pointer).parse().ok()?, now))
}
