//! Errors of reading and making keys, requests and certificates. Callers add the file's name.

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    #[error("no PEM block of {expected} is in it")]
    NotPem { expected: &'static str },
    #[error("not a readable {what}: {reason}")]
    Malformed { what: &'static str, reason: String },
    #[error(
        "the private key is encrypted: decrypt it first, for example with \
         `openssl pkey -in KEY -out PLAIN`"
    )]
    EncryptedKey,
    #[error(
        "not a private key of a known kind: RSA of 2048 to 8192 bits, ECDSA on P-256, P-384 or \
         P-521, and Ed25519 are, as PKCS#8, PKCS#1 or SEC1"
    )]
    UnknownKey,
    #[error("its RSA key has {bits} bits, and 2048 to 8192 are needed: replace the key")]
    RsaKeySize { bits: usize },
    #[error("cannot generate keys of the kind {algorithm:?} with size {size}: {reason}")]
    UnknownKeyKind { algorithm: String, size: i64, reason: &'static str },
    #[error("cannot generate a key: the random source or the library failed")]
    Generate,
    #[error("the private key does not belong to the certificate")]
    KeyMismatch,
    #[error("the signature of the {what} does not match its contents and key")]
    BadSignature { what: &'static str },
    #[error("the signature algorithm {algorithm} is not one that can be verified here")]
    UnknownSignature { algorithm: String },
    #[error("{value:?} cannot be used as {field}: {reason}")]
    Unusable { field: &'static str, value: String, reason: &'static str },
    #[error("cannot sign: the library refused the key")]
    Sign,
    #[error("cannot encode it: {reason}")]
    Encode { reason: String },
}

impl From<rcgen::Error> for Error {
    fn from(error: rcgen::Error) -> Self {
        match error {
            rcgen::Error::RemoteKeyError => Self::Sign,
            other => Self::encode(other),
        }
    }
}

impl Error {
    pub(super) fn encode(reason: impl ToString) -> Self {
        Self::Encode { reason: reason.to_string() }
    }

    pub(crate) fn malformed(what: &'static str, reason: impl ToString) -> Self {
        Self::Malformed { what, reason: reason.to_string() }
    }
}
