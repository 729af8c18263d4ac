//! The choice of a key for a stored value.

use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use super::cipher::Cipher;
use super::configuration::parse;
use crate::access::FileError;
use crate::access::followed::Followed;

/// The start of every encrypted value.
pub const MARK: &str = "k8s:enc:";

pub enum Provider {
    Identity,
    /// `prefix` is `k8s:enc:<cipher>:v1:<name>:`.
    Key {
        prefix: String,
        cipher: Cipher,
        key: Vec<u8>,
    },
}

impl Provider {
    pub fn seal(&self, place: &[u8], plain: &Bytes) -> Bytes {
        let Self::Key { prefix, cipher, key } = self else { return plain.clone() };
        let sealed = cipher.seal(key, place, plain).expect("the key was tried when it was read");
        [prefix.as_bytes(), &sealed].concat().into()
    }

    pub fn open(&self, place: &[u8], stored: &Bytes) -> Option<Bytes> {
        match self {
            Self::Identity => (!stored.starts_with(MARK.as_bytes())).then(|| stored.clone()),
            Self::Key { prefix, cipher, key } => {
                cipher.open(key, place, stored.strip_prefix(prefix.as_bytes())?).map(Bytes::from)
            }
        }
    }
}

/// Prefixes of the store's keys, with their providers.
pub struct Keys(pub Vec<(Vec<String>, Vec<Provider>)>);

impl Keys {
    /// The providers of a key in the store. The first writes, all read.
    pub fn providers<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = &'a Provider> {
        let is_below = |prefix: &String| key.starts_with(prefix.as_bytes());
        let entries = self.0.iter().filter(move |(prefixes, _)| prefixes.iter().any(is_below));
        entries.flat_map(|(_, providers)| providers)
    }
}

/// An EncryptionConfiguration in use.
pub struct Encryption {
    file: Followed<Keys>,
    first: Arc<Keys>,
    /// True if the file is read again when it changes.
    pub reloads: bool,
    /// The prefix that etcd has instead of `/registry`.
    pub etcd_prefix: String,
}

impl Encryption {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let file = Followed::open(path, parse)?;
        Ok(Self {
            first: file.current(),
            file,
            reloads: false,
            etcd_prefix: "/registry".to_owned(),
        })
    }

    pub(super) fn keys(&self) -> Arc<Keys> {
        if self.reloads { self.file.current() } else { self.first.clone() }
    }

    /// The key as etcd has it.
    pub(super) fn place(&self, key: &[u8]) -> Vec<u8> {
        [self.etcd_prefix.as_bytes(), key.strip_prefix(b"/registry").unwrap_or(key)].concat()
    }

    pub(super) fn seal(&self, key: &[u8], value: &mut Bytes) {
        if let Some(provider) = self.keys().providers(key).next() {
            *value = provider.seal(&self.place(key), value);
        }
    }

    /// A value that no provider reads stays unreadable, and clear text becomes so if `identity` is not
    /// among them.
    pub(super) fn open(&self, key: &[u8], value: &mut Bytes) {
        let keys = self.keys();
        if value.is_empty() || keys.providers(key).next().is_none() {
            return;
        }
        let place = self.place(key);
        match keys.providers(key).find_map(|provider| provider.open(&place, value)) {
            Some(plain) => *value = plain,
            None if value.starts_with(MARK.as_bytes()) => {}
            None => *value = format!("{MARK}identity").into(),
        }
    }
}
