//! Keys of JWTs, read as in etcd: a private key in PKCS#8, PKCS#1 or SEC 1, a public key alone or in a
//! certificate, all in PEM; an HMAC secret is the content of the file.

use certs::jwt::{Algorithm, SigningKey, VerifyingKey};

/// Unusable keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("auth: missing key data")]
    Missing,
    #[error("auth: public and private keys don't match")]
    Mismatch,
    #[error("the private key is not one that {method} takes")]
    Private { method: &'static str },
    #[error("the public key is not one that {method} takes")]
    Public { method: &'static str },
}

#[derive(Debug)]
pub struct Keys {
    /// Without it, tokens can be verified but not created.
    pub signing: Option<SigningKey>,
    pub verifying: VerifyingKey,
}

impl Keys {
    /// Reads the contents of two files, either of which may be absent.
    pub fn read(
        algorithm: Algorithm,
        private: Option<&[u8]>,
        public: Option<&[u8]>,
    ) -> Result<Self, KeyError> {
        let (method, is_secret) = (algorithm.name(), algorithm.is_symmetric());
        let signing = private.filter(|file| !file.is_empty()).map(|file| {
            let key = if is_secret { Some(file.to_vec()) } else { first_block(file) };
            key.and_then(|key| SigningKey::new(algorithm, &key)).ok_or(KeyError::Private { method })
        });
        let public = public.filter(|file| !file.is_empty() && !is_secret).map(|file| {
            let key = first_block(file).and_then(|der| VerifyingKey::from_der(algorithm, &der));
            key.ok_or(KeyError::Public { method })
        });
        let signing = signing.transpose()?;
        let own = signing.as_ref().map(|key| key.verifying_key().clone());
        let verifying = public.transpose()?.or(own).ok_or(KeyError::Missing)?;
        let agrees =
            |key: &SigningKey| key.sign(b"?").is_ok_and(|it| verifying.verifies(b"?", &it));
        match signing.as_ref().is_none_or(agrees) {
            true => Ok(Self { signing, verifying }),
            false => Err(KeyError::Mismatch),
        }
    }
}

fn first_block(file: &[u8]) -> Option<Vec<u8>> {
    let blocks = certs::x509::decode_pem(&String::from_utf8_lossy(file)).ok()?;
    blocks.into_iter().next().map(|block| block.contents)
}
