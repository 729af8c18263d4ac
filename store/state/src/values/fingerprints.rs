//! The keyed hashes by which a repair recognizes a copy, and their way from a stop to the next start.
//!
//! Among a million values some have the same digest, and a client could choose one that does. The hash is GMAC,
//! whose nonce may repeat since only those who can read the member's files ever see a tag.

use std::io;

use aws_lc_rs::aead::{AES_128_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use bytes::{Buf, BufMut};

use super::home::Values;
use super::reader::Reader;
use super::slot::Place;
use super::sums::Digest;

const KEY_BYTES: usize = 16;

/// An exported value has its offset, its digest and its fingerprint.
const RECORD_BYTES: usize = 24;

pub(super) struct Key {
    secret: [u8; KEY_BYTES],
    cipher: LessSafeKey,
}

impl Key {
    pub(super) fn random() -> Self {
        Self::new(rand::random())
    }

    fn new(secret: [u8; KEY_BYTES]) -> Self {
        let key = UnboundKey::new(&AES_128_GCM, &secret).expect("the key has 128 bits");
        Self { secret, cipher: LessSafeKey::new(key) }
    }

    pub(super) fn fingerprint(&self, bytes: &[u8]) -> u64 {
        let nonce = Nonce::assume_unique_for_key([0; 12]);
        let tag = self.cipher.seal_in_place_separate_tag(nonce, Aad::from(bytes), &mut []);
        let tag = tag.expect("a value is far below the limit of GCM");
        u64::from_le_bytes(*tag.as_ref().first_chunk().expect("a tag has 16 bytes"))
    }
}

impl std::fmt::Debug for Key {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str("Key")
    }
}

impl Values {
    /// Appends the key and the fingerprints of the values in the file, for [`Values::identify_adopted`].
    pub fn export_fingerprints(&self, out: &mut Vec<u8>) {
        let Some(file) = &self.file else { return };
        out.put_slice(&file.key().secret);
        for slot in file.slots(0).filter(|slot| slot.content().is_in_file()) {
            out.put_u64_le(slot.place.offset);
            out.put_u64_le(Digest::at(slot.place).0);
            out.put_u64_le(slot.fingerprint());
        }
    }

    /// Gives the adopted values the fingerprints that their repair needs. Those that are not among
    /// the `exported` ones, which may be none, are read and checked. Blocks.
    pub fn identify_adopted(&self, exported: &[u8]) -> io::Result<()> {
        let Some(file) = &self.file else { return Ok(()) };
        let mut records: &[[u8; RECORD_BYTES]] = &[];
        if let Some((secret, rest)) = exported.split_first_chunk()
            && file.key.set(Key::new(*secret)).is_ok()
        {
            (records, _) = rest.as_chunks();
        }
        let mut reader = Reader::default();
        for slot in file.slots(0) {
            match find(records, slot.place) {
                Some(fingerprint) => slot.set_fingerprint(fingerprint),
                None => slot.identify(reader.read(&slot).ok_or_else(|| file.damaged(slot.place))?),
            }
        }
        Ok(())
    }
}

/// The fingerprint of the value at `place`.
fn find(records: &[[u8; RECORD_BYTES]], place: Place) -> Option<u64> {
    let at = records.partition_point(|record| record.as_slice().get_u64_le() < place.offset);
    let mut record = records.get(at)?.as_slice();
    let offset = record.get_u64_le();
    let digest = Digest(record.get_u64_le());
    (offset == place.offset && digest == Digest::at(place)).then(|| record.get_u64_le())
}
