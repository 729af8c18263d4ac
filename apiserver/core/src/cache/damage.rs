//! The error about an object whose value the store cannot read.

use bytes::Bytes;
use resources::Status;
use store_contract::{Damaged, Error, KeyValue};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{object} cannot be read: {cause}")]
pub struct DamagedObject {
    /// Its key or name.
    pub(super) object: String,
    pub(super) cause: Damaged,
}

impl From<DamagedObject> for Status {
    fn from(damaged: DamagedObject) -> Self {
        match damaged.cause {
            Damaged::Repairing => Self::unavailable(damaged.to_string()).retry_after(1),
            Damaged::Lost => Self::internal(damaged.to_string()),
        }
    }
}

/// Reads a value that the store has returned.
pub fn read_value(kv: &KeyValue) -> Result<Bytes, DamagedObject> {
    let object = || String::from_utf8_lossy(&kv.key).into_owned();
    kv.value.read().map_err(|cause| DamagedObject { object: object(), cause })
}

/// True for a failure by a damaged value, or by the alarm that it raises. The API has no reason for
/// these, so the text decides.
pub fn is_damage(status: &Status) -> bool {
    let causes = [Error::Corrupt, Damaged::Repairing.into(), Damaged::Lost.into()];
    status.code >= 500 && causes.iter().any(|cause| status.message.ends_with(&cause.to_string()))
}
