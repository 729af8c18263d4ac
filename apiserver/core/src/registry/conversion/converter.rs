//! Client of a definition's webhook, for one served version.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use apiserver_external::outbound::{self, Webhook};
use base::error::chain;
use bytes::Bytes;
use objects::bounds::{MAX_VALUES, Size};
use objects::decode::json_up_to;
use objects::fields::text;
use objects::object::{decode, encode_with};
use resources::Status;
use resources::custom_resource::CustomKind;
use resources::resource::Resource;
use resources::status::Reason;
use serde_json::Value;

use super::review;
use crate::cache::forms::VersionId;
use crate::cache::{Change, Entry};
use crate::registry::{Registry, unreadable};

/// Time limit of one call, as upstream.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Objects in one review.
const BATCH: usize = 100;
/// An answer may have this many times the values of its request, and those of one more object.
const MAX_GROWTH: usize = 4;

pub struct Converter {
    row: Arc<Resource>,
    custom: CustomKind,
    /// `spec.conversion.webhook`
    config: Value,
    client: OnceLock<Result<Webhook, outbound::Error>>,
    version: VersionId,
}

impl Converter {
    /// `None` unless a webhook converts the resource.
    pub fn of(row: &Arc<Resource>) -> Option<Self> {
        let custom = row.custom.clone()?;
        let config = custom.definition.webhook.clone()?;
        let version = VersionId::from_row(row);
        Some(Self { row: row.clone(), custom, config, client: OnceLock::new(), version })
    }

    /// An object in another version of the resource.
    pub async fn object(
        &self,
        registry: &Registry,
        object: Value,
        api_version: &str,
    ) -> Result<Value, Status> {
        if object["apiVersion"] == api_version {
            return Ok(object);
        }
        Ok(self.call(registry, vec![object], api_version).await?.remove(0))
    }

    /// The bytes to store for an object.
    pub async fn encode(
        &self,
        registry: &Registry,
        object: &Value,
        managed: &str,
    ) -> Result<Bytes, Status> {
        let definition = &self.custom.definition;
        let storage = definition.api_version(definition.storage());
        Ok(encode_with(&self.object(registry, object.clone(), &storage).await?, managed).into())
    }

    /// Stored bytes in the served version.
    pub async fn value(&self, registry: &Registry, value: &Bytes) -> Result<Bytes, Status> {
        let (object, managed) = decode(value).map_err(|error| unreadable(&self.row, error))?;
        let object = self.custom.read_stored(object);
        let object = self.object(registry, object, &self.row.api_version()).await?;
        Ok(encode_with(&object, managed).into())
    }

    /// Replaces cached objects by those of the served version. Results are kept for as long as the cache
    /// has the original.
    pub async fn entries(
        &self,
        registry: &Registry,
        entries: Vec<&mut Arc<Entry>>,
    ) -> Result<(), Status> {
        let api_version = self.row.api_version();
        // Cached values are in the canonical form, which begins like this.
        let head = format!("{{\"apiVersion\":\"{api_version}\"");
        let mut missing = Vec::new();
        for entry in entries {
            if !self.recall(entry) && !entry.head()?.starts_with(head.as_bytes()) {
                missing.push(entry);
            }
        }
        for batch in missing.chunks_mut(BATCH) {
            let (mut objects, mut owners) = (Vec::new(), Vec::new());
            for entry in batch.iter() {
                let value = entry.value()?;
                let (object, managed) =
                    decode(&value).map_err(|error| unreadable(&self.row, error))?;
                objects.push(object);
                owners.push(managed.to_owned());
            }
            let objects = self.call(registry, objects, &api_version).await?;
            for ((entry, object), managed) in batch.iter_mut().zip(objects).zip(owners) {
                self.replace(entry, encode_with(&object, &managed).into())?;
            }
        }
        Ok(())
    }

    /// Changes with both of their states in the served version.
    pub async fn changes(
        &self,
        registry: &Registry,
        changes: &[Arc<Change>],
    ) -> Result<Vec<Arc<Change>>, Status> {
        let copy = |of: &Arc<Change>| {
            Change::new(of.revision, of.key.clone(), of.current.clone(), of.previous.clone())
        };
        let mut changes: Vec<Change> = changes.iter().map(copy).collect();
        let mut states = Vec::new();
        for change in &mut changes {
            states.extend(change.current.iter_mut().chain(&mut change.previous));
        }
        self.entries(registry, states).await?;
        Ok(changes.into_iter().map(Arc::new).collect())
    }

    /// Replaces an entry that was converted before; false if it was not.
    fn recall(&self, entry: &mut Arc<Entry>) -> bool {
        let Some(known) = entry.derived.converted(self.version) else { return false };
        *entry = known;
        true
    }

    fn replace(&self, entry: &mut Arc<Entry>, value: Bytes) -> Result<(), Status> {
        let new = Entry::read(&self.row, &value, entry.mod_revision);
        let new = new.map_err(|error| unreadable(&self.row, error))?;
        *entry = entry.derived.keep_converted(self.version, new);
        Ok(())
    }

    /// Returns as many objects as it gets.
    async fn call(
        &self,
        registry: &Registry,
        objects: Vec<Value>,
        api_version: &str,
    ) -> Result<Vec<Value>, Status> {
        let refuse = |message: String| Status::new(500, Reason::Unknown, message);
        let position = |direction: &str, name: &str| {
            self.custom.definition.find(name).ok_or_else(|| {
                refuse(format!(
                    "request to convert CR {direction} an invalid group/version: {name}"
                ))
            })
        };
        let version = position("to", api_version)?;
        for object in &objects {
            position("from", text(object, "apiVersion"))?;
        }
        let kind = objects.first().map(review::kind_of).unwrap_or_default();
        let request = review::request(&self.config, &registry.sources.uid(), api_version, objects);
        let mut objects = Box::pin(self.post(registry, &request))
            .await
            .map_err(|fault| format!("failed: {fault}"))
            .and_then(|answer| review::converted(&request, answer))
            .map_err(|fault| refuse(format!("conversion webhook for {kind} {fault}")))?;
        objects.iter_mut().for_each(|object| self.custom.coerce(version, object));
        Ok(objects)
    }

    async fn post(&self, registry: &Registry, request: &Value) -> Result<Value, String> {
        let client =
            self.client.get_or_init(|| Webhook::from_client_config(&self.config["clientConfig"]));
        let client = client.as_ref().map_err(ToString::to_string)?;
        let answer = client.post(Some(registry), request.to_string().into(), TIMEOUT).await;
        let values = MAX_VALUES + MAX_GROWTH * Size::of(request).values;
        json_up_to(&answer.map_err(|error| chain(&error))?, values)
            .map_err(|error| format!("the response is no JSON: {error}"))
    }
}
