//! The wait of a request until its CustomResourceDefinition is served.
//!
//! A definition is in its cache before its objects are loaded. In between, the former schema would prune fields that
//! the client has just defined, and a resource that another server has established would seem not to exist.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use resources::Status;

use super::{Kind, Registry};
use crate::cache::Entry;

/// Maximum time that a request waits for the objects of a definition. After it the request gets 429 with `Retry-After`.
const LOAD_TIMEOUT: Duration = Duration::from_secs(30);

/// Progress of the task that serves the definitions.
#[derive(Debug, Default)]
pub struct DefinitionProgress {
    /// The revision at which the task last read the definitions.
    pub seen: i64,
    /// The definitions that are still served as of an earlier revision, with that revision.
    pub behind: HashMap<String, i64>,
    /// True once the task has ended.
    pub is_stopped: bool,
}

impl DefinitionProgress {
    fn serves(&self, definition: &Entry) -> bool {
        *self.behind.get(definition.name()).unwrap_or(&self.seen) >= definition.mod_revision
    }
}

impl Registry {
    /// As `kind`, but a custom resource is at least as new as its cached definition.
    pub async fn current_kind(
        &self,
        group: &str,
        version: &str,
        plural: &str,
    ) -> Result<Option<Arc<Kind>>, Status> {
        let known = self.kind(group, version, plural);
        if known.as_ref().is_some_and(|kind| kind.row.custom.is_none()) {
            return Ok(known);
        }
        let name = format!("{plural}.{group}");
        let definition = self.definitions().and_then(|kind| kind.cache.get(name.as_bytes()));
        if let Some(definition) = definition {
            self.wait_until_served(&definition).await?;
        }
        Ok(self.kind(group, version, plural))
    }

    /// Waits for the definitions whose resources have no cache yet. After that, the caches have all objects that
    /// any server serves.
    pub async fn wait_for_new_resources(&self) -> Result<(), Status> {
        let Some(kind) = self.definitions() else { return Ok(()) };
        let definitions: Vec<_> = kind.cache.snapshot(0).objects.values().cloned().collect();
        for definition in definitions {
            let (plural, group) = definition.name().split_once('.').unwrap_or_default();
            if self.resource(group, plural).is_none() {
                self.wait_until_served(&definition).await?;
            }
        }
        Ok(())
    }

    fn definitions(&self) -> Option<Arc<Kind>> {
        self.resource("apiextensions.k8s.io", "customresourcedefinitions")
    }

    async fn wait_until_served(&self, definition: &Entry) -> Result<(), Status> {
        let mut progress = self.definition_progress.subscribe();
        let ended = progress.wait_for(|it| it.is_stopped || it.serves(definition));
        let _ = tokio::time::timeout(LOAD_TIMEOUT, ended).await;
        if progress.borrow().serves(definition) {
            return Ok(());
        }
        let message = format!("the objects of {} are still being loaded", definition.name());
        Err(Status::too_many_requests(message, 1))
    }
}
