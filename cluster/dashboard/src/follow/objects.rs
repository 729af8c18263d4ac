//! The list and the watch of one kind.

use std::sync::Arc;
use std::time::{Duration, Instant};

use diagnosis::fields::{encode, text};
use diagnosis::read::{Error, JSON, METADATA_LIST};
use diagnosis::{Kind, State};
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::parse::{Event, Object, Page};
use crate::cluster::failed;
use crate::shared::Shared;

const METADATA: &str = "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1";
const PAGE: usize = 1000;
/// Pages of one list. A kind with more objects is shown as not checked.
const MAX_PAGES: usize = 300;
const RETRY: Duration = Duration::from_millis(500);
/// Time after which a kind may have been defined or permitted. A user without the verb `watch` gets lists this often.
const REFUSED_RETRY: Duration = Duration::from_secs(10);
/// Time for which a kind keeps its objects while its lists fail. The link notices a lost server sooner.
const MAX_STALE: Duration = Duration::from_secs(6);

struct Collection {
    shared: Arc<Shared>,
    kind: Kind,
    path: String,
}

/// Drops `listing` once the first picture need not wait for this kind.
pub async fn follow(shared: Arc<Shared>, kind: Kind, listing: mpsc::Sender<()>) {
    let path = kind.path(shared.facts().state.namespace.as_deref());
    let collection = Collection { shared: shared.clone(), kind, path };
    let mut listing = Some(listing);
    // There are several events for each pod, of which the first picture needs only the warnings.
    if kind == Kind::Event && collection.list("&fieldSelector=type%3DWarning").await.is_ok() {
        listing.take();
        shared.latest().await;
    }
    // The start of the lists that have all failed although the link was live.
    let mut stale_since: Option<Instant> = None;
    loop {
        if !shared.api.is_live() {
            stale_since = None;
        }
        shared.api.live().await;
        let since = stale_since.take().unwrap_or_else(Instant::now);
        let listed = collection.list("").await;
        if let Err(error) = &listed {
            stale_since = shared.api.is_live().then_some(since);
            let stale_for = stale_since.map(|it| it.elapsed()).unwrap_or_default();
            shared.update(|facts| note(&mut facts.state, kind, error, stale_for));
        }
        listing.take();
        let error = match listed {
            Ok(version) => collection.watch_from(version).await,
            Err(error) => error,
        };
        sleep(if is_transient(&error) { RETRY } else { REFUSED_RETRY }).await;
    }
}

fn is_transient(error: &Error) -> bool {
    matches!(error.code(), None | Some(401 | 410 | 503 | 504))
}

/// Records a failed list. If the whole server is lost, the link says so, and the last state stays.
fn note(state: &mut State, kind: Kind, error: &Error, stale_for: Duration) {
    let is_kept = is_transient(error) && state.is_read(kind) && stale_for < MAX_STALE;
    if error.code() == Some(404) {
        state.replace(kind, Vec::new());
    } else if !is_kept {
        state.mark_unread(kind, &error.why());
    }
}

impl Collection {
    /// Returns the list's resourceVersion.
    async fn list(&self, selector: &str) -> Result<String, Error> {
        let mut objects = Vec::new();
        let accept = if self.kind.is_metadata_only() { METADATA_LIST } else { JSON };
        let mut token = String::new();
        for _ in 0..MAX_PAGES {
            let path = format!("{}?limit={PAGE}{selector}&continue={token}", self.path);
            let page: Page = self.shared.api.get_as(&path, accept).await?;
            objects.extend(page.items.into_iter().flatten().map(|Object(object)| object));
            token = encode(text(&page.metadata, "/continue"));
            if token.is_empty() {
                self.shared.update(|facts| facts.replace(self.kind, objects));
                return Ok(text(&page.metadata, "/resourceVersion").to_owned());
            }
        }
        Err(Error::Refused {
            code: 413,
            message: format!("there are more than {} of them", PAGE * MAX_PAGES),
        })
    }

    /// Any error leads to a new list, since the cluster may have been restored to an earlier state meanwhile.
    async fn watch_from(&self, mut version: String) -> Error {
        loop {
            if let Err(error) = self.watch(&mut version).await {
                return error;
            }
            sleep(RETRY).await;
        }
    }

    async fn watch(&self, version: &mut String) -> Result<(), Error> {
        let accept = if self.kind.is_metadata_only() { METADATA } else { JSON };
        let path = format!(
            "{}?watch=true&allowWatchBookmarks=true&resourceVersion={}",
            self.path,
            encode(version)
        );
        let mut answer = self.shared.api.stream(&path, accept).await?;
        let mut buffer = Vec::new();
        while answer.read_into(&mut buffer).await? {
            let Some(end) = buffer.iter().rposition(|byte| *byte == b'\n') else { continue };
            for event in serde_json::Deserializer::from_slice(&buffer[..end]).into_iter::<Event>() {
                let event = event.map_err(failed)?;
                text(&event.object.0, "/metadata/resourceVersion").clone_into(version);
                self.apply(event)?;
            }
            buffer.drain(..=end);
        }
        Ok(())
    }

    fn apply(&self, event: Event) -> Result<(), Error> {
        let Object(object) = event.object;
        match event.r#type.as_str() {
            "ADDED" | "MODIFIED" => self.shared.update(|facts| facts.insert(self.kind, object)),
            "DELETED" => self.shared.update(|facts| facts.remove(self.kind, &object)),
            "BOOKMARK" => {}
            _ => {
                return Err(Error::Refused {
                    code: 410,
                    message: text(&object, "/message").to_owned(),
                });
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_kind_whose_lists_keep_failing_is_not_shown_as_live() {
        for (code, stale_for, is_read, objects) in [
            (503, RETRY, true, 1),
            (503, MAX_STALE, false, 0),
            (403, RETRY, false, 0),
            (404, MAX_STALE, true, 0),
        ] {
            let mut state = State::default();
            state.insert(Kind::Pod, serde_json::json!({"metadata": {"name": "a"}}));
            note(
                &mut state,
                Kind::Pod,
                &Error::Refused { code, message: String::new() },
                stale_for,
            );
            assert_eq!(state.is_read(Kind::Pod), is_read, "{code}");
            assert_eq!(state.all(Kind::Pod).count(), objects, "{code}");
        }
    }
}
