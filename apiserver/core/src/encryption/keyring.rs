//! Access to the keys in use.

use async_trait::async_trait;
use bytes::Bytes;
use store_contract::Error;

/// The start of every encrypted value.
pub const MARK: &str = "k8s:enc:";

pub fn is_encrypted(value: &[u8]) -> bool {
    value.starts_with(MARK.as_bytes())
}

/// The keys of an EncryptionConfiguration. `key` is an object's key in the store, which selects the providers.
#[async_trait]
pub trait Keyring: Send + Sync {
    /// An object's former value as the journal has to store it.
    async fn conceal_former(&self, key: &[u8], value: Bytes) -> Result<Bytes, Error>;

    /// The clear text of a value of the journal, which may be older than the encryption. `None` if no key opens it.
    async fn reveal_former(&self, key: &[u8], value: Bytes) -> Result<Option<Bytes>, Error>;

    /// The result of the last probes; `None` without KMS plug-ins.
    fn kms_health(&self) -> Option<Result<(), String>>;
}
