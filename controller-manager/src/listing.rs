//! Consistent lists of whole objects, for decisions that a cache is too old or too light for.

use kube::Client;
use kube::api::{ListParams, Request};
use serde_json::Value;

use crate::error::{Result, failed};
use crate::kit::json::{items, text};

/// Objects in memory at a time.
const PAGE: u32 = 250;

/// Calls `visit` for each object of the collection at `path`.
pub async fn for_each(
    client: &Client,
    path: &str,
    params: ListParams,
    visit: &mut (dyn FnMut(&Value) + Send),
) -> Result<()> {
    let mut params = params.limit(PAGE);
    loop {
        let request = Request::new(path).list(&params).map_err(kube::Error::BuildRequest);
        let page = async { client.request::<Value>(request?).await };
        let page = page.await.map_err(failed(|| format!("list {path}")))?;
        items(&page["items"]).iter().for_each(&mut *visit);
        match text(&page["metadata"]["continue"]) {
            "" => return Ok(()),
            token => params.continue_token = Some(token.to_owned()),
        }
    }
}
