//! An authority of the cluster as read from disk: its certificates and, if present, its signing key.

use std::path::{Path, PathBuf};

use time::OffsetDateTime;

use super::authorities::AuthorityKind;
use super::bundle::{Bundle, pem_of_all};
use super::condition::{Condition, LeafCheck};
use super::files::{new_key, parse_key};
use super::settings::{Settings, Validity};
use super::template;
use crate::authority::self_signed;
use crate::error::Error;
use crate::files::{Pair, pair_paths, read_optional, write_pair};
use crate::leaf::Leaf;
use crate::x509::{Certificate, Issuer, KeyAlgorithm, KeyUsage, PrivateKey, Subject, Template};

/// An authority of the cluster. Without its key it is externally managed and cannot sign here.
pub struct ClusterAuthority {
    kind: AuthorityKind,
    certificate_path: PathBuf,
    bundle: Bundle,
    issuer: Option<Issuer>,
    settings: Settings,
    signers_pem: String,
    roots_pem: String,
}

impl ClusterAuthority {
    /// Reads the authority under `directory`, or generates it if neither file exists.
    pub fn ensure(
        directory: &Path,
        kind: AuthorityKind,
        settings: &Settings,
        now: OffsetDateTime,
    ) -> Result<Self, Error> {
        if let Some(authority) = Self::read(directory, kind, settings)? {
            return Ok(authority);
        }
        let (certificate, key) = pair_paths(directory, kind.path());
        if read_optional(&key)?.is_some() {
            return Err(Error::HalfPair { present: key, missing: certificate });
        }
        write_pair(directory, kind.path(), &new_authority(kind, settings, now)?)?;
        Self::read(directory, kind, settings)?
            .ok_or(Error::HalfPair { present: directory.to_owned(), missing: certificate })
    }

    /// `None` if there is no certificate.
    pub fn read(
        directory: &Path,
        kind: AuthorityKind,
        settings: &Settings,
    ) -> Result<Option<Self>, Error> {
        let (certificate_path, key_path) = pair_paths(directory, kind.path());
        let Some(bundle) = Bundle::read(&certificate_path)? else { return Ok(None) };
        if !bundle.certificates().iter().all(Certificate::is_authority) {
            return Err(Error::NotAnAuthority { path: certificate_path });
        }
        if !bundle.certificates().iter().all(may_sign) {
            return Err(Error::MayNotSign { path: certificate_path });
        }
        let issuer = match read_optional(&key_path)? {
            None => None,
            Some(pem) => Some(find_issuer(&bundle, &certificate_path, &key_path, &pem)?),
        };
        let authority = Self {
            kind,
            signers_pem: pem_of_all(&bundle.signers()),
            roots_pem: pem_of_all(&bundle.roots()),
            certificate_path,
            bundle,
            issuer,
            settings: settings.clone(),
        };
        Ok(Some(authority))
    }

    /// Fails if the authority has expired or is not valid yet.
    pub(super) fn check(&self, now: OffsetDateTime) -> Result<(), Error> {
        let Validity { not_before, not_after } = self.validity();
        if now < not_before {
            let path = self.certificate_path.clone();
            return Err(Error::AuthorityNotYetValid { path, not_before, now });
        }
        if not_after <= now {
            return Err(Error::AuthorityExpired {
                path: self.certificate_path.clone(),
                not_after: not_after.to_string(),
            });
        }
        Ok(())
    }

    pub fn kind(&self) -> AuthorityKind {
        self.kind
    }

    pub fn certificate_path(&self) -> &Path {
        &self.certificate_path
    }

    pub fn bundle(&self) -> &Bundle {
        &self.bundle
    }

    /// True if its key is not here: certificates are requested from it instead of issued.
    pub fn is_external(&self) -> bool {
        self.issuer.is_none()
    }

    /// Trust bundle of the cluster's own listeners and clients: the signing certificates without the
    /// roots above them.
    pub fn certificate_pem(&self) -> &str {
        &self.signers_pem
    }

    /// Trust bundle for users and pods: the roots.
    pub fn roots_pem(&self) -> &str {
        &self.roots_pem
    }

    /// Validity of the signing certificate; without a key, of the first in the file.
    pub fn validity(&self) -> Validity {
        Validity::of(self.signer())
    }

    pub(crate) fn signer(&self) -> &Certificate {
        self.issuer.as_ref().map_or(self.bundle.first(), Issuer::certificate)
    }

    /// The signing certificate and key; `None` if externally managed.
    pub(crate) fn issuer(&self) -> Option<&Issuer> {
        self.issuer.as_ref()
    }

    /// True if a certificate of the authority's file signed `certificate`.
    pub(crate) fn issued(&self, certificate: &Certificate) -> bool {
        self.bundle.issuer_of(certificate).is_some()
    }

    /// Issues a leaf with a new key, with the cluster's key algorithm and lifetime.
    pub fn issue(&self, leaf: &Leaf) -> Result<Pair, Error> {
        self.issue_at(leaf, OffsetDateTime::now_utc())
    }

    pub(super) fn issue_at(&self, leaf: &Leaf, now: OffsetDateTime) -> Result<Pair, Error> {
        let Settings { key_algorithm, leaf_lifetime, .. } = self.settings;
        let validity = Validity::starting(now, leaf_lifetime);
        self.issue_by_template(&template::of_leaf(leaf, key_algorithm, validity), key_algorithm)
    }

    /// Issues a client certificate for a user with any number of groups, with the cluster's key
    /// algorithm and lifetime.
    pub fn issue_client(&self, user: &str, groups: &[&str]) -> Result<Pair, Error> {
        let Settings { key_algorithm, leaf_lifetime, .. } = self.settings;
        self.check(OffsetDateTime::now_utc())?;
        let validity = Validity::starting(OffsetDateTime::now_utc(), leaf_lifetime);
        let leaf = template::of_leaf(&Leaf::client(user, None), key_algorithm, validity);
        let template = Template { subject: Subject::new(user, groups), ..leaf };
        self.issue_by_template(&template, key_algorithm)
    }

    /// Issues a certificate with the contents of `certificate` and a new key.
    pub fn reissue(
        &self,
        certificate: &Certificate,
        key_algorithm: KeyAlgorithm,
    ) -> Result<Pair, Error> {
        let validity = Validity::starting(OffsetDateTime::now_utc(), self.settings.leaf_lifetime);
        self.issue_by_template(
            &template::of_certificate(certificate, key_algorithm, validity),
            key_algorithm,
        )
    }

    /// Issues a certificate by `template` with a new key. It ends with the authority at the latest.
    pub fn issue_by_template(
        &self,
        template: &Template,
        key_algorithm: KeyAlgorithm,
    ) -> Result<Pair, Error> {
        let subject = template.subject.to_string();
        let Some(issuer) = &self.issuer else {
            return Err(Error::ExternalAuthority {
                certificate: self.certificate_path.clone(),
                subject,
            });
        };
        let (key, key_pem) = new_key(key_algorithm, &subject)?;
        let not_after = template.not_after.min(self.validity().not_after);
        let template = Template { not_after, ..template.clone() };
        let certificate = issuer
            .sign(&template, key.public_key_der())
            .map_err(|error| Error::sign(&subject, error))?;
        let chain = self.chain_pem(issuer.certificate());
        Ok(Pair { certificate: certificate.to_pem() + &chain, key: key_pem })
    }

    fn chain_pem(&self, signer: &Certificate) -> String {
        pem_of_all(&self.bundle.chain_above(signer))
    }

    /// `pair` with missing intermediates added to its certificate; `None` if none are missing.
    pub(super) fn completed(&self, pair: &Pair) -> Option<Pair> {
        let file = Bundle::parse(&pair.certificate).ok()?;
        let [leaf] = file.certificates() else { return None };
        let chain = self.chain_pem(self.bundle.issuer_of(leaf)?);
        if chain.is_empty() {
            return None;
        }
        let certificate = pem_of_all(&[leaf]) + &chain;
        Some(Pair { certificate, key: pair.key.clone() })
    }

    /// Checks a pair that was read from disk.
    pub fn condition(&self, pair: &Pair, leaf: &Leaf, now: OffsetDateTime) -> Condition {
        let file = match Bundle::parse(&pair.certificate) {
            Ok(file) => file,
            Err(error) => return Condition::Unreadable(error.to_string()),
        };
        match PrivateKey::from_pem(&pair.key) {
            Ok(key) => self.leaf_check(now).condition(&file, &key, leaf),
            Err(error) => Condition::Unreadable(format!("its key: {error}")),
        }
    }

    pub(super) fn leaf_check(&self, now: OffsetDateTime) -> LeafCheck<'_> {
        let signer = self.issuer.as_ref().map(Issuer::certificate);
        LeafCheck { bundle: &self.bundle, signer, now }
    }
}

/// Generates a self-signed authority.
pub(crate) fn new_authority(
    kind: AuthorityKind,
    settings: &Settings,
    now: OffsetDateTime,
) -> Result<Pair, Error> {
    let validity = Validity::starting(now, settings.authority_lifetime);
    let template = template::of_authority(kind.common_name(), validity);
    self_signed(&template, settings.key_algorithm, kind.common_name())
}

/// True if the key usages allow signing certificates. A certificate without key usages allows all.
fn may_sign(certificate: &Certificate) -> bool {
    let usages = certificate.key_usages();
    usages.is_empty() || usages.contains(KeyUsage::CertSign)
}

/// Pairs the key with its certificate, which need not be the first in the bundle.
fn find_issuer(
    bundle: &Bundle,
    certificate_path: &Path,
    key_path: &Path,
    pem: &str,
) -> Result<Issuer, Error> {
    let key = parse_key(key_path, pem)?;
    let mismatch = || Error::KeyMismatch {
        certificate: certificate_path.to_owned(),
        key: key_path.to_owned(),
    };
    let certificate = bundle.of_key(&key).cloned().ok_or_else(mismatch)?;
    Issuer::new(certificate, key).map_err(|_| mismatch())
}
