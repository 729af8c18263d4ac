//! The choice of a key for a stored value.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use bytes::Bytes;

use super::cipher::Cipher;
use super::configuration::parse;
use super::kms::{Error, Kms};
use crate::cache::{Decrypt, Remake};
use crate::config_file::FileError;
use crate::config_file::followed::Followed;

/// The start of every encrypted value.
pub const MARK: &str = "k8s:enc:";

pub fn is_encrypted(value: &[u8]) -> bool {
    value.starts_with(MARK.as_bytes())
}

pub enum Provider {
    Identity,
    Kms(Box<Kms>),
    /// `prefix` is `k8s:enc:<cipher>:v1:<name>:`.
    Key {
        prefix: String,
        cipher: Cipher,
        key: Vec<u8>,
    },
}

impl Provider {
    async fn seal(&self, place: &[u8], plain: &Bytes) -> Result<Bytes, Error> {
        Ok(match self {
            Self::Identity => plain.clone(),
            Self::Kms(kms) => kms.seal(place, plain).await?.into(),
            Self::Key { prefix, cipher, key } => {
                let sealed =
                    cipher.seal(key, place, plain).expect("the key was tried when it was read");
                [prefix.as_bytes(), &sealed].concat().into()
            }
        })
    }

    async fn open(&self, place: &[u8], stored: &Bytes) -> Result<Option<Bytes>, Error> {
        Ok(match self {
            Self::Identity => (!stored.starts_with(MARK.as_bytes())).then(|| stored.clone()),
            Self::Kms(kms) => kms.open(place, stored).await?.map(Bytes::from),
            Self::Key { prefix, cipher, key } => {
                let sealed = stored.strip_prefix(prefix.as_bytes());
                sealed.and_then(|sealed| cipher.open(key, place, sealed)).map(Bytes::from)
            }
        })
    }

    /// Opens a value again that this provider has just opened, also after its key has left the
    /// configuration, and without a plug-in.
    fn reopener(&self, place: Vec<u8>, stored: &Bytes) -> Option<Remake> {
        match self {
            Self::Identity => None,
            Self::Kms(kms) => kms.reopener(place, stored),
            Self::Key { prefix, cipher, key } => {
                let (cipher, key, start) = (*cipher, key.clone(), prefix.len());
                Some(Arc::new(move |stored| {
                    cipher.open(&key, &place, &stored[start..]).map(Bytes::from)
                }))
            }
        }
    }

    pub fn kms(&self) -> Option<&Kms> {
        if let Self::Kms(kms) = self { Some(kms) } else { None }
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

    pub fn plugins(&self) -> Vec<&Kms> {
        self.0.iter().flat_map(|(_, providers)| providers).filter_map(Provider::kms).collect()
    }

    /// The clear text, and the position of the provider that reads it. A plug-in's failure counts only if
    /// no other provider does.
    pub async fn open(
        &self,
        key: &[u8],
        place: &[u8],
        stored: &Bytes,
    ) -> Result<Option<(usize, Bytes)>, Error> {
        let providers: Vec<&Provider> = self.providers(key).collect();
        let mut outcome = Ok(None);
        for (position, provider) in providers.into_iter().enumerate() {
            match provider.open(place, stored).await {
                Ok(Some(plain)) => return Ok(Some((position, plain))),
                Ok(None) => {}
                Err(error) => outcome = Err(error),
            }
        }
        outcome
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

    /// The result of the last probes; `None` without KMS plug-ins.
    pub(crate) fn kms_health(&self) -> Option<Result<(), String>> {
        let keys = self.keys();
        let plugins = keys.plugins();
        let failure = plugins.iter().find_map(|kms| kms.failure());
        (!plugins.is_empty()).then(|| failure.map_or(Ok(()), |error| Err(error.to_string())))
    }

    /// The clear text of a value, for a program that reads a store by itself. `None` if no key opens it.
    pub async fn reveal(
        &self,
        key: &[u8],
        mut value: Bytes,
    ) -> Result<Option<Bytes>, store_contract::Error> {
        self.open(key, &mut value).await?;
        Ok(Some(value).filter(|value| !value.starts_with(MARK.as_bytes())))
    }

    /// The same for a value of the journal, which may be older than the encryption.
    pub(crate) async fn reveal_former(
        &self,
        key: &[u8],
        value: Bytes,
    ) -> Result<Option<Bytes>, store_contract::Error> {
        if is_encrypted(&value) { self.reveal(key, value).await } else { Ok(Some(value)) }
    }

    /// The value as such a program has to store it.
    pub async fn conceal(
        &self,
        key: &[u8],
        mut value: Bytes,
    ) -> Result<Bytes, store_contract::Error> {
        self.seal(key, &mut value).await?;
        Ok(value)
    }

    pub(super) async fn seal(&self, key: &[u8], value: &mut Bytes) -> Result<(), Error> {
        let keys = self.keys();
        let Some(provider) = keys.providers(key).next() else { return Ok(()) };
        *value = provider.seal(&self.place(key), value).await?;
        Ok(())
    }

    /// A value that no provider reads stays unreadable, and clear text becomes so if `identity` is not
    /// among them. Returns a way to decrypt the value again, if it was encrypted.
    pub(super) async fn open(
        &self,
        key: &[u8],
        value: &mut Bytes,
    ) -> Result<Option<Remake>, Error> {
        let keys = self.keys();
        if value.is_empty() || keys.providers(key).next().is_none() {
            return Ok(None);
        }
        let place = self.place(key);
        let opened = keys.open(key, &place, value).await?;
        let Some((position, plain)) = opened else {
            if !value.starts_with(MARK.as_bytes()) {
                *value = format!("{MARK}identity").into();
            }
            return Ok(None);
        };
        let stored = std::mem::replace(value, plain);
        let provider = keys.providers(key).nth(position);
        Ok(provider.and_then(|provider| provider.reopener(place, &stored)))
    }
}

#[async_trait]
impl Decrypt for Encryption {
    async fn decrypt(
        &self,
        key: &[u8],
        value: &mut Bytes,
    ) -> Result<Option<Remake>, store_contract::Error> {
        Ok(self.open(key, value).await?)
    }
}
