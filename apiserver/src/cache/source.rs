//! The store as the caches read it.
//!
//! They read below the layer of encryption, so that an entry can hold the store's cipher text and no clear
//! text stays in memory.

use std::sync::Arc;

use async_trait::async_trait;
use store_contract::{Error, KeyValue, Store};

use super::Remake;

/// A key with its value in clear text.
pub struct Clear {
    pub kv: KeyValue,
    /// Decrypts the stored value again; `None` if it is stored in clear text.
    pub decrypt: Option<Remake>,
}

impl From<KeyValue> for Clear {
    fn from(kv: KeyValue) -> Self {
        Self { kv, decrypt: None }
    }
}

#[async_trait]
pub trait Decrypt: Send + Sync {
    /// An error may pass, as that of a KMS plug-in does. A value that no key reads is none.
    async fn decrypt(&self, kv: KeyValue) -> Result<Clear, Error>;
}

pub struct Source {
    pub store: Arc<dyn Store>,
    /// Set with encryption at rest.
    pub encryption: Option<Arc<dyn Decrypt>>,
}

impl Source {
    pub(super) async fn clear(&self, kv: KeyValue) -> Result<Clear, Error> {
        match &self.encryption {
            Some(encryption) => encryption.decrypt(kv).await,
            None => Ok(kv.into()),
        }
    }
}
