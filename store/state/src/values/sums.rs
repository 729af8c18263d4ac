//! Checksums of values.

use std::sync::LazyLock;

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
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

/// A keyed hash by which a repair recognizes a copy. Among a million values some have the same digest, and
/// a client could choose one that does. This is GMAC, whose nonce may repeat since no tag leaves the process.
pub(super) fn fingerprint(bytes: &[u8]) -> u64 {
    static KEY: LazyLock<LessSafeKey> = LazyLock::new(|| {
        let key = UnboundKey::new(&AES_128_GCM, &rand::random::<[u8; 16]>());
        LessSafeKey::new(key.expect("the key has 128 bits"))
    });
    let nonce = Nonce::assume_unique_for_key([0; 12]);
    let tag = KEY.seal_in_place_separate_tag(nonce, Aad::from(bytes), &mut []);
    let tag = tag.expect("a value is far below the limit of GCM");
    u64::from_le_bytes(*tag.as_ref().first_chunk().expect("a tag has 16 bytes"))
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
