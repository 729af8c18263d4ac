//! The error about an object whose value the store cannot read.

use bytes::Bytes;
use resources::Status;
use resources::status::Trigger;
use store_contract::{Damaged, KeyValue};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{object} cannot be read: {cause}")]
pub struct DamagedObject {
    /// Its key or name.
    pub(super) object: String,
    pub(super) cause: Damaged,
}

impl From<DamagedObject> for Status {
    fn from(damaged: DamagedObject) -> Self {
        let status = match damaged.cause {
            Damaged::Repairing => Self::unavailable(damaged.to_string()).retry_after(1),
            Damaged::Lost => Self::internal(damaged.to_string()),
        };
        Self { trigger: Some(Trigger::Damage), ..status }
    }
}

/// Reads a value that the store has returned.
pub fn read_value(kv: &KeyValue) -> Result<Bytes, DamagedObject> {
    let object = || String::from_utf8_lossy(&kv.key).into_owned();
    kv.value.read().map_err(|cause| DamagedObject { object: object(), cause })
}

/// True for a failure by a damaged value, or by the alarm that it raises.
pub fn is_damage(status: &Status) -> bool {
    status.trigger == Some(Trigger::Damage)
}
