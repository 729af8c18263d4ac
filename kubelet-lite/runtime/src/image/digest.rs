//! SHA-256 digests: the names of blobs, images and layers.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::Path;

use data_encoding::HEXLOWER;
use runtime_contract::is_digest;
use sha2::{Digest, Sha256};

use super::error::Error;

const PREFIX: &str = "sha256:";

/// The hex digits of a digest. Every path made from a digest goes through this check.
pub(super) fn hex_of(digest: &str) -> Result<&str, Error> {
    match is_digest(digest) {
        true => Ok(&digest[PREFIX.len()..]),
        false => Err(Error::InvalidDigest { digest: digest.to_owned() }),
    }
}

pub(super) fn of_hash(hash: Sha256) -> String {
    format!("{PREFIX}{}", HEXLOWER.encode(&hash.finalize()))
}

pub fn of_bytes(bytes: &[u8]) -> String {
    of_hash(Sha256::new_with_prefix(bytes))
}

/// Digest and size of a file.
pub fn of_file(path: &Path) -> Result<(String, u64), Error> {
    let mut file = File::open(path).map_err(Error::io("open", path))?;
    let mut hash = Sha256::new();
    let size = hash_rest(&mut file, &mut hash).map_err(Error::io("read", path))?;
    Ok((of_hash(hash), size))
}

/// `path` names the content in an error.
pub(super) fn of_content(mut content: impl Read, path: &Path) -> Result<String, Error> {
    let mut hash = Sha256::new();
    hash_rest(&mut content, &mut hash).map_err(Error::io("read", path))?;
    Ok(of_hash(hash))
}

/// Feeds the rest of `file` to `hash` and returns how many bytes that were.
pub(super) fn hash_rest(file: &mut impl Read, hash: &mut Sha256) -> io::Result<u64> {
    io::copy(&mut BufReader::with_capacity(128 * 1024, file), &mut HashWriter(hash))
}

struct HashWriter<'a>(&'a mut Sha256);

impl io::Write for HashWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// The OCI ChainID of each layer, from the bottom up: it names a layer together with those below.
pub(super) fn chain_ids<'a>(diff_ids: impl IntoIterator<Item = &'a str>) -> Vec<String> {
    let mut chain: Vec<String> = vec![];
    for diff_id in diff_ids {
        chain.push(match chain.last() {
            None => diff_id.to_owned(),
            Some(parent) => of_bytes(format!("{parent} {diff_id}").as_bytes()),
        });
    }
    chain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_chain_id_covers_the_layers_below() {
        let (a, b) = (of_bytes(b"a"), of_bytes(b"b"));
        let chain = chain_ids([a.as_str(), b.as_str()]);
        assert_eq!(chain[0], a, "the lowest layer's ChainID is its diffID");
        assert_eq!(chain[1], of_bytes(format!("{a} {b}").as_bytes()));
        assert_ne!(chain_ids([b.as_str(), a.as_str()])[1], chain[1]);
    }
}
