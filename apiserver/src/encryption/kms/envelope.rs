//! The stored form of a value, upstream's `EncryptedObject`.

use std::collections::BTreeMap;

use apiserver_core::encryption::Cipher;
use aws_lc_rs::hkdf::{HKDF_SHA256, Prk};
use prost::Message;

/// The secret is the AES key itself, as Kubernetes wrote it up to 1.28.
const KEY: i32 = 0;
/// The secret is a seed, from which each value's key is derived.
pub const SEED: i32 = 1;

pub type Secret = [u8; 32];

#[derive(Clone, PartialEq, Eq, Hash, Message)]
pub struct Envelope {
    #[prost(bytes = "vec", tag = "1")]
    pub data: Vec<u8>,
    #[prost(string, tag = "2")]
    pub key_id: String,
    #[prost(bytes = "vec", tag = "3")]
    pub encrypted_secret: Vec<u8>,
    #[prost(btree_map = "string, bytes", tag = "4")]
    pub annotations: BTreeMap<String, Vec<u8>>,
    #[prost(int32, tag = "5")]
    pub secret_type: i32,
}

impl Envelope {
    /// A copy of this envelope around a value, encoded.
    pub fn seal(&self, seed: &Secret, place: &[u8], plain: &[u8]) -> Vec<u8> {
        let info: [u8; 32] = rand::random();
        let sealed = Cipher::AesGcm.seal(&derive(seed, &info), place, plain);
        let data = [&info[..], &sealed.expect("the key has 32 bytes")].concat();
        Self { data, ..self.clone() }.encode_to_vec()
    }

    /// `None` for damaged data.
    pub fn open(&self, secret: &Secret, place: &[u8], data: &[u8]) -> Option<Vec<u8>> {
        match self.secret_type {
            KEY => Cipher::AesGcm.open(secret, place, data),
            SEED => {
                let (info, sealed) = data.split_first_chunk()?;
                Cipher::AesGcm.open(&derive(secret, info), place, sealed)
            }
            _ => None,
        }
    }
}

fn derive(seed: &Secret, info: &[u8; 32]) -> Secret {
    let mut key = [0; 32];
    Prk::new_less_safe(HKDF_SHA256, seed)
        .expand(&[info], HKDF_SHA256)
        .and_then(|output| output.fill(&mut key))
        .expect("the output is one block of SHA-256");
    key
}
