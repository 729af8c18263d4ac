//! The choice of a key for a stored value.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use apiserver_core::cache::{Decrypt, Remake};
use apiserver_core::encryption::{Cipher, Keyring, MARK, is_encrypted};
use apiserver_external::config_file::FileError;
use apiserver_external::config_file::followed::Followed;
use arc_swap::{ArcSwap, ArcSwapOption};
use async_trait::async_trait;
use aws_lc_rs::hmac;
use base::file::{PRIVATE, Survives};
use base::task::BoxFuture;
use bytes::Bytes;

use super::configuration::parse;
use super::kms::{Error, Kms};
use super::servers::BOOKKEEPING;
use super::table::{Choice, Table};

/// The ID of the provider that stores clear text.
pub const IDENTITY: &str = "identity";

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
    /// The provider's name for users and other servers. A fingerprint tells two keys of one name apart, and reveals
    /// no more than a value that the key has encrypted.
    pub fn id(&self) -> String {
        let name = |prefix: &str| prefix[MARK.len()..].trim_end_matches(':').to_owned();
        match self {
            Self::Identity => IDENTITY.to_owned(),
            Self::Kms(kms) => name(&kms.prefix),
            Self::Key { prefix, key, .. } => {
                let tag = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, key), prefix.as_bytes());
                let fingerprint = data_encoding::HEXLOWER.encode(&tag.as_ref()[..6]);
                format!("{} ({fingerprint})", name(prefix))
            }
        }
    }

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

#[derive(Default)]
pub struct Keys {
    /// Prefixes of the store's keys, with their providers.
    pub entries: Vec<(Vec<String>, Vec<Provider>)>,
    /// The content of the file.
    pub text: String,
}

impl Keys {
    pub fn prefixes(&self) -> impl Iterator<Item = &String> {
        self.entries.iter().flat_map(|(prefixes, _)| prefixes)
    }

    /// The providers of a key in the store. The first writes, all read.
    pub fn providers<'a>(&'a self, key: &'a [u8]) -> impl Iterator<Item = &'a Provider> {
        let is_object = !key.starts_with(BOOKKEEPING.as_bytes());
        let is_below = move |prefix: &String| is_object && key.starts_with(prefix.as_bytes());
        let entries =
            self.entries.iter().filter(move |(prefixes, _)| prefixes.iter().any(is_below));
        entries.flat_map(|(_, providers)| providers)
    }

    pub fn plugins(&self) -> Vec<&Kms> {
        self.entries.iter().flat_map(|(_, providers)| providers).filter_map(Provider::kms).collect()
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

struct InUse {
    keys: Arc<Keys>,
    /// Names the providers that write, while the servers differ. Otherwise the first ones do.
    chosen: Option<Table>,
}

impl InUse {
    fn writer<'a>(&'a self, key: &'a [u8]) -> Option<&'a Provider> {
        let chosen = self.chosen.as_ref().map(|table| table.writer(key));
        self.keys.providers(key).find(|provider| chosen.is_none_or(|id| id == provider.id()))
    }
}

/// An EncryptionConfiguration in use. Only [`super::Rotation`] changes its keys.
pub struct Encryption {
    file: Followed<Keys>,
    in_use: ArcSwap<InUse>,
    notice: ArcSwapOption<String>,
    /// The place for a copy of the last file that has read the whole store.
    pub last_good: Option<PathBuf>,
    /// True if the file is read again when it changes.
    pub reloads: bool,
    /// The prefix that etcd has instead of `/registry`.
    pub etcd_prefix: String,
}

impl Encryption {
    pub fn read(path: &Path) -> Result<Self, FileError> {
        let file = Followed::open(path, parse)?;
        Ok(Self {
            in_use: ArcSwap::from_pointee(InUse { keys: file.current(), chosen: None }),
            notice: ArcSwapOption::empty(),
            last_good: None,
            file,
            reloads: false,
            etcd_prefix: "/registry".to_owned(),
        })
    }

    pub(super) fn keys(&self) -> Arc<Keys> {
        self.in_use.load().keys.clone()
    }

    /// The keys that this server is asked to use.
    pub(super) fn configured(&self) -> Arc<Keys> {
        if self.reloads { self.file.current() } else { self.keys() }
    }

    /// The providers in use.
    pub(super) fn table(&self) -> Table {
        let in_use = self.in_use.load_full();
        in_use.chosen.clone().unwrap_or_else(|| Table::from_keys(&in_use.keys))
    }

    /// `choice` has to be made from these `keys`.
    pub(super) fn set_keys(&self, keys: Arc<Keys>, choice: &Choice) {
        let chosen = choice.waiting.is_some().then(|| choice.table.clone());
        self.in_use.store(Arc::new(InUse { keys, chosen }));
    }

    pub(crate) fn notice(&self) -> Option<String> {
        self.notice.load_full().map(Arc::unwrap_or_clone)
    }

    pub(super) fn set_notice(&self, notice: Option<String>) {
        if let Some(text) = notice.as_ref().filter(|_| notice != self.notice()) {
            tracing::warn!("{text}");
        }
        self.notice.store(notice.map(Arc::new));
    }

    /// To be called once the keys in use are known to read the store. A full disk does not stop the server.
    pub(crate) fn save_last_good(&self) {
        let Some(path) = &self.last_good else { return };
        let keys = self.keys();
        if base::textfile::read(path).is_ok_and(|saved| saved == keys.text) {
            return;
        }
        let saved = base::file::replace(path, keys.text.as_bytes(), PRIVATE, Survives::PowerLoss);
        if let Err(error) = saved {
            tracing::warn!(%error, "cannot copy the encryption keys to {}", path.display());
        }
    }

    /// The key as etcd has it.
    pub(super) fn place(&self, key: &[u8]) -> Vec<u8> {
        [self.etcd_prefix.as_bytes(), key.strip_prefix(b"/registry").unwrap_or(key)].concat()
    }

    /// The clear text of a value, for a program that reads a store by itself. `None` if no key opens it.
    pub fn reveal<'a>(
        &'a self,
        key: &'a [u8],
        mut value: Bytes,
    ) -> BoxFuture<'a, Result<Option<Bytes>, store_contract::Error>> {
        Box::pin(async move {
            self.open(key, &mut value).await?;
            Ok(Some(value).filter(|value| !value.starts_with(MARK.as_bytes())))
        })
    }

    /// The value as such a program has to store it.
    pub fn conceal<'a>(
        &'a self,
        key: &'a [u8],
        mut value: Bytes,
    ) -> BoxFuture<'a, Result<Bytes, store_contract::Error>> {
        Box::pin(async move {
            self.seal(key, &mut value).await?;
            Ok(value)
        })
    }

    pub(super) async fn seal(&self, key: &[u8], value: &mut Bytes) -> Result<(), Error> {
        let in_use = self.in_use.load_full();
        let Some(provider) = in_use.writer(key) else { return Ok(()) };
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
impl Keyring for Encryption {
    async fn conceal_former(
        &self,
        key: &[u8],
        value: Bytes,
    ) -> Result<Bytes, store_contract::Error> {
        self.conceal(key, value).await
    }

    async fn reveal_former(
        &self,
        key: &[u8],
        value: Bytes,
    ) -> Result<Option<Bytes>, store_contract::Error> {
        if is_encrypted(&value) { self.reveal(key, value).await } else { Ok(Some(value)) }
    }

    fn kms_health(&self) -> Option<Result<(), String>> {
        let keys = self.keys();
        let plugins = keys.plugins();
        let failure = plugins.iter().find_map(|kms| kms.failure());
        (!plugins.is_empty()).then(|| failure.map_or(Ok(()), |error| Err(error.to_string())))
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
