//! Objects on their way between the store and a request, through a conversion webhook if there is one.

use std::sync::Arc;

use bytes::Bytes;
use resources::Status;
use serde_json::Value;

use super::{Kind, Registry};
use crate::cache::Entry;

impl Registry {
    /// A stored object for a write, and its `managedFields`.
    pub async fn decode(&self, kind: &Kind, value: &Bytes) -> Result<(Value, String), Status> {
        match &kind.converter {
            Some(converter) => kind.decode_owned(&converter.value(self, value).await?),
            None => kind.decode_owned(value),
        }
    }

    /// The bytes to store for an object that `decode` or a client gave.
    pub async fn encode(
        &self,
        kind: &Kind,
        object: &Value,
        managed: &str,
    ) -> Result<Bytes, Status> {
        match &kind.converter {
            Some(converter) => converter.encode(self, object, managed).await,
            None => Ok(kind.encode(object, managed)),
        }
    }

    /// Stored bytes in the version of `kind`.
    pub async fn view(&self, kind: &Kind, value: &Bytes) -> Result<Bytes, Status> {
        match &kind.converter {
            Some(converter) => converter.value(self, value).await,
            None => Ok(kind.view_bytes(value)),
        }
    }

    /// A cached object as [`Kind::value`] takes it: after the webhook, if there is one.
    pub async fn view_entry(
        &self,
        kind: &Kind,
        mut entry: Arc<Entry>,
    ) -> Result<Arc<Entry>, Status> {
        if let Some(converter) = &kind.converter {
            converter.entries(self, vec![&mut entry]).await?;
        }
        Ok(entry)
    }
}
