//! A self-signed certificate authority with its key, which issues leaves.

use time::{Duration, OffsetDateTime};

use crate::cluster::{Validity, new_key, template};
use crate::error::Error;
use crate::files::Pair;
use crate::leaf::Leaf;
use crate::x509::{Issuer, KeyAlgorithm, Template, self_sign};

const AUTHORITY_LIFETIME: Duration = Duration::days(3650);
const LEAF_LIFETIME: Duration = Duration::days(365);

pub struct Authority {
    pair: Pair,
    issuer: Issuer,
}

impl Authority {
    /// Generates a self-signed authority.
    pub fn generate(common_name: &str) -> Result<Self, Error> {
        let validity = Validity::starting(OffsetDateTime::now_utc(), AUTHORITY_LIFETIME);
        let template = template::of_authority(common_name, validity);
        Self::from_pair(self_signed(&template, KeyAlgorithm::default(), common_name)?)
    }

    /// Uses an existing authority.
    pub fn from_pair(pair: Pair) -> Result<Self, Error> {
        let issuer = Issuer::from_pem(&pair.certificate, &pair.key)
            .map_err(|error| Error::tls("certificate authority", error))?;
        Ok(Self { pair, issuer })
    }

    pub fn pair(&self) -> &Pair {
        &self.pair
    }

    pub fn certificate_pem(&self) -> &str {
        &self.pair.certificate
    }

    #[cfg(test)]
    pub(crate) fn issuer(&self) -> &Issuer {
        &self.issuer
    }

    /// Issues a leaf with a new key.
    pub fn issue(&self, leaf: &Leaf) -> Result<Pair, Error> {
        let algorithm = KeyAlgorithm::default();
        let (key, key_pem) = new_key(algorithm, &leaf.common_name)?;
        let validity = Validity::starting(OffsetDateTime::now_utc(), LEAF_LIFETIME);
        let template = template::of_leaf(leaf, algorithm, validity);
        let certificate = self.issuer.sign(&template, key.public_key_der());
        let certificate = certificate.map_err(|error| Error::sign(&leaf.common_name, error))?;
        Ok(Pair { certificate: certificate.to_pem(), key: key_pem })
    }
}

/// Generates a key and a self-signed certificate by `template`. `subject` is for errors.
pub(crate) fn self_signed(
    template: &Template,
    algorithm: KeyAlgorithm,
    subject: &str,
) -> Result<Pair, Error> {
    let (key, key_pem) = new_key(algorithm, subject)?;
    let certificate = self_sign(template, &key).map_err(|error| Error::sign(subject, error))?;
    Ok(Pair { certificate: certificate.to_pem(), key: key_pem })
}
