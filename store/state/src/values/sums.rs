//! Checksums of values.

use crc32c::{crc32c, crc32c_append};

use super::slot::{Place, Slot};
use crate::types::Value;

/// The length and the CRC32C of a value. They detect damage, and are the same on every member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Digest(pub u64);

impl Digest {
    pub fn of(bytes: &[u8]) -> Self {
        Self((bytes.len() as u64) << 32 | u64::from(crc32c(bytes)))
    }

    pub(super) fn at(place: Place) -> Self {
        Self(u64::from(place.length) << 32 | u64::from(place.checksum))
    }

    pub fn length(self) -> usize {
        (self.0 >> 32) as usize
    }
}

/// The CRC32C `sum`, continued over `value` as it was written. Reads no file.
pub fn append_to_checksum(sum: u32, value: &Value) -> u32 {
    static ZEROS: [u8; 4096] = [0; 4096];
    let Some(slot) = value.handle::<Slot>() else {
        return crc32c_append(
            sum,
            value.in_memory().expect("a state has only this store's handles"),
        );
    };
    // A CRC is linear: zeros shift the sum by the value's length. For values of the usual size,
    // `crc32c_combine` takes many times as long.
    let pieces = (0..value.len()).step_by(ZEROS.len()).map(|at| ZEROS.len().min(value.len() - at));
    !pieces.fold(!sum, |sum, length| crc32c_append(sum, &ZEROS[..length])) ^ slot.place.checksum
}
