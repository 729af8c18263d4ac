//! Token keys that are read again when their files change.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::TokenKeys;
use crate::cluster::parse_key;
use crate::error::Error;
use crate::files::read_optional;
use crate::rotation::{parse_public_keys, public_keys};
use crate::watched::Watched;
use crate::x509::PrivateKey;

#[derive(Clone)]
pub struct LiveTokenKeys(Arc<dyn Fn() -> Arc<TokenKeys> + Send + Sync>);

impl LiveTokenKeys {
    /// The keys `sa.key` and `sa.pub` of a PKI.
    pub fn open(pki: &Path) -> Result<Self, Error> {
        let directory = pki.to_owned();
        let paths = vec![pki.join("sa.key"), pki.join("sa.pub")];
        let watched = Watched::new("service-account tokens", paths, move || read(&directory))?;
        Ok(Self(Arc::new(move || watched.current())))
    }

    /// Signs with the private key in `signing`; verifies also with the keys in `others`, which are
    /// public or private.
    pub fn of_files(signing: PathBuf, others: Vec<PathBuf>) -> Result<Self, Error> {
        let paths = std::iter::once(&signing).chain(&others).cloned().collect();
        let read = move || read_files(&signing, &others);
        let watched = Watched::new("service-account tokens", paths, read)?;
        Ok(Self(Arc::new(move || watched.current())))
    }

    pub fn current(&self) -> Arc<TokenKeys> {
        (self.0)()
    }
}

impl From<TokenKeys> for LiveTokenKeys {
    /// Keys that never change.
    fn from(keys: TokenKeys) -> Self {
        let keys = Arc::new(keys);
        Self(Arc::new(move || Arc::clone(&keys)))
    }
}

impl std::fmt::Debug for LiveTokenKeys {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("LiveTokenKeys")
    }
}

fn read(directory: &Path) -> Result<Arc<TokenKeys>, Error> {
    let path = directory.join("sa.key");
    let text = read_text(&path)?;
    let keys = TokenKeys::new(&parse_key(&path, &text)?, &public_keys(directory)?);
    keys.map(Arc::new)
        .map_err(|error| Error::malformed(&directory.join("sa.pub"), "public keys", error))
}

fn read_text(path: &Path) -> Result<String, Error> {
    read_optional(path)?.ok_or_else(|| Error::not_found(path))
}

fn read_files(signing: &Path, others: &[PathBuf]) -> Result<Arc<TokenKeys>, Error> {
    let malformed =
        |path: &Path, reason: String| Error::malformed(path, "public or private keys", reason);
    let own = parse_key(signing, &read_text(signing)?)?;
    let mut public = Vec::new();
    for path in others {
        let text = read_text(path)?;
        let found = match PrivateKey::from_pem(&text) {
            Ok(key) => vec![key.public_key_der().to_vec()],
            Err(_) => parse_public_keys(path, &text)?,
        };
        if found.is_empty() {
            return Err(malformed(path, "it has none".to_owned()));
        }
        public.extend(found);
    }
    let keys = TokenKeys::new(&own, &public);
    keys.map(Arc::new).map_err(|error| malformed(signing, error.to_string()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::x509::KeyAlgorithm;

    #[test]
    fn tokens_are_verified_with_the_keys_of_all_files() {
        let directory = tempfile::tempdir().expect("a temporary directory can be made");
        let write = |name: &str, text: String| {
            let path = directory.path().join(name);
            std::fs::write(&path, text).expect("written");
            path
        };
        let key = || PrivateKey::generate(KeyAlgorithm::default()).expect("generated");
        let (own, old, older) = (key(), key(), key());
        let signing = write("own.key", own.to_pem().expect("PEM"));
        let others = vec![
            write("old.pub", old.public_key_pem()),
            write("older.key", older.to_pem().expect("PEM")),
        ];
        let keys = LiveTokenKeys::of_files(signing.clone(), others).expect("read").current();
        assert_eq!(keys.all().len(), 3);
        let none = vec![write("none.pub", "no key".to_owned())];
        assert!(LiveTokenKeys::of_files(signing.clone(), none).is_err());
        assert!(LiveTokenKeys::of_files(signing, vec!["/none/sa.pub".into()]).is_err());
    }
}
