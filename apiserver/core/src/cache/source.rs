//! The store as the caches read it.
//!
//! They read below the layer of encryption, so that an entry can hold the store's cipher text and no clear
//! text stays in memory.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use store_contract::{Damaged, Error, KeyValue, Store};

use super::Remake;

/// Reads of a value that the store is repairing, and the pause between them.
const REPAIR_ATTEMPTS: usize = 20;
const REPAIR_PAUSE: Duration = Duration::from_millis(500);

/// A key whose value has been read.
pub struct Clear {
    /// As the store has it.
    pub kv: KeyValue,
    /// `None` if the value is lost.
    pub text: Option<Text>,
}

pub struct Text {
    pub stored: Bytes,
    pub clear: Bytes,
    /// Decrypts the stored value again; `None` if it is stored in clear text.
    pub decrypt: Option<Remake>,
}

impl Text {
    fn unencrypted(stored: Bytes) -> Self {
        Self { clear: stored.clone(), stored, decrypt: None }
    }
}

#[cfg(test)]
impl From<KeyValue> for Clear {
    fn from(kv: KeyValue) -> Self {
        Self { text: kv.value.read().ok().map(Text::unencrypted), kv }
    }
}

#[async_trait]
pub trait Decrypt: Send + Sync {
    /// Decrypts in place, and returns a way to do so again. An error may pass, as that of a KMS plug-in does.
    /// A value that no key reads is none.
    async fn decrypt(&self, key: &[u8], value: &mut Bytes) -> Result<Option<Remake>, Error>;
}

pub struct Source {
    pub store: Arc<dyn Store>,
    /// Set with encryption at rest.
    pub encryption: Option<Arc<dyn Decrypt>>,
}

impl Source {
    pub(super) async fn clear(&self, kv: KeyValue) -> Result<Clear, Error> {
        let mut read = kv.value.read();
        for _ in 1..REPAIR_ATTEMPTS {
            if read != Err(Damaged::Repairing) {
                break;
            }
            tokio::time::sleep(REPAIR_PAUSE).await;
            read = kv.value.read();
        }
        if read == Err(Damaged::Lost) {
            return Ok(Clear { kv, text: None });
        }
        let mut text = Text::unencrypted(read?);
        if let Some(encryption) = &self.encryption {
            text.decrypt = encryption.decrypt(&kv.key, &mut text.clear).await?;
        }
        Ok(Clear { kv, text: Some(text) })
    }
}
