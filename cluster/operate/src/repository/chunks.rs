//! The name and the stored form of a chunk.
//!
//! | | name | stored form |
//! |---|---|---|
//! | plain | SHA-256 | gzip |
//! | encrypted | HMAC-SHA-256 | gzip in age, then a checksum of the name and that |
//!
//! A plain hash would tell a bucket's owner if a guessed file is in a backup. The checksum lets the writer, which
//! cannot decrypt, find a chunk that has rotted.

use std::io::Read;

use anyhow::Context;
use aws_lc_rs::{digest, hmac};
use data_encoding::{BASE64, HEXLOWER};
use flate2::Compression;
use flate2::read::{GzDecoder, GzEncoder};
use local::files;

use super::chunker::MAX_CHUNK_BYTES;
use crate::encryption::{Identities, Recipients};

/// The keys of a backup that is written.
pub struct Sealing<'a> {
    recipients: &'a Recipients,
    naming_key: hmac::Tag,
}

impl<'a> Sealing<'a> {
    /// Backups share chunks if they have the same `secret` and the same recipients, so each one opens with all of
    /// its own keys and with no former one.
    pub fn new(recipients: &'a Recipients, secret: &[u8]) -> Self {
        let purpose = format!("names of a backup's chunks for {}", recipients.names().join(" "));
        Self { recipients, naming_key: sign(secret, purpose.as_bytes()) }
    }

    /// The key of the names, encrypted for the index.
    pub(super) fn wrapped_key(&self) -> anyhow::Result<String> {
        Ok(BASE64.encode(&self.recipients.encrypt(self.naming_key.as_ref())?))
    }
}

pub(super) struct Writing<'a>(pub Option<&'a Sealing<'a>>);

impl Writing<'_> {
    pub fn name(&self, chunk: &[u8]) -> String {
        name(self.0.map(|sealing| sealing.naming_key.as_ref()), chunk)
    }

    pub fn pack(&self, name: &str, chunk: &[u8]) -> anyhow::Result<Vec<u8>> {
        let mut packed = Vec::new();
        GzEncoder::new(chunk, Compression::fast()).read_to_end(&mut packed)?;
        let Some(sealing) = self.0 else { return Ok(packed) };
        let mut stored = sealing.recipients.encrypt(&packed)?;
        stored.extend(sign(name.as_bytes(), &stored).as_ref());
        Ok(stored)
    }

    pub fn is_intact(&self, name: &str, stored: &[u8]) -> bool {
        match self.0 {
            Some(_) => without_checksum(name, stored).is_some(),
            None => Reading(None).unpack(name, stored).is_some(),
        }
    }
}

/// For an encrypted backup, the private keys and the key of the names.
pub(super) struct Reading<'a>(Option<(&'a Identities, Vec<u8>)>);

impl<'a> Reading<'a> {
    pub fn new(wrapped_key: Option<&str>, identities: &'a Identities) -> anyhow::Result<Self> {
        let Some(wrapped) = wrapped_key else { return Ok(Self(None)) };
        let wrapped = BASE64.decode(wrapped.as_bytes()).context("its index is damaged")?;
        Ok(Self(Some((identities, identities.decrypt(&wrapped)?))))
    }

    /// `None` if the chunk is damaged.
    pub fn unpack(&self, expected: &str, stored: &[u8]) -> Option<Vec<u8>> {
        let packed: Box<dyn Read> = match &self.0 {
            Some((keys, _)) => Box::new(keys.unwrap(without_checksum(expected, stored)?).ok()?),
            None => Box::new(stored),
        };
        let mut chunk = Vec::new();
        GzDecoder::new(packed).take(MAX_CHUNK_BYTES as u64).read_to_end(&mut chunk).ok()?;
        (name(self.0.as_ref().map(|(_, key)| &key[..]), &chunk) == expected).then_some(chunk)
    }
}

fn name(key: Option<&[u8]>, chunk: &[u8]) -> String {
    key.map_or_else(|| files::sha256(chunk), |key| HEXLOWER.encode(sign(key, chunk).as_ref()))
}

fn without_checksum<'a>(name: &str, stored: &'a [u8]) -> Option<&'a [u8]> {
    let (content, checksum) = stored.split_last_chunk::<{ digest::SHA256_OUTPUT_LEN }>()?;
    (sign(name.as_bytes(), content).as_ref() == checksum).then_some(content)
}

fn sign(key: &[u8], content: &[u8]) -> hmac::Tag {
    hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), content)
}
