//! Issuing certificates: signs locally or by a remote server, and records local ones in the database.

use std::sync::Arc;

use certs::x509::Issuer;
use time::OffsetDateTime;

use crate::config::{Profile, SigningConfig, UnknownProfile};
use crate::database::{CertificateRecord, Database, DatabaseError};
use crate::failure::Usage;
use crate::flag::{Flags, catalog};
use crate::input;
use crate::remote::{AuthKey, Info, Remote, RemoteError, RemoteFiles};
use crate::sign::{Refusal, SignRequest, sign_locally};

#[derive(Debug, thiserror::Error)]
pub(crate) enum SignError {
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error(transparent)]
    Remote(#[from] RemoteError),
    /// The certificate is not returned, because it could not be revoked.
    #[error("the certificate could not be recorded: {0}")]
    Database(#[from] DatabaseError),
    #[error("the profile {profile:?} signs here, and no key is here: -ca and -ca-key name it")]
    NoKey { profile: String },
}

/// An authority or remote server with its signing configuration.
pub(crate) struct Signer {
    pub config: SigningConfig,
    pub issuer: Option<Arc<Issuer>>,
    /// Server that signs for all profiles: `-remote`.
    pub remote: Option<String>,
    /// TLS files for remote servers.
    pub remote_files: RemoteFiles,
    pub database: Option<Arc<dyn Database>>,
}

impl Default for Signer {
    /// Cannot sign.
    fn default() -> Self {
        Self {
            config: SigningConfig::built_in(),
            issuer: None,
            remote: None,
            remote_files: RemoteFiles::default(),
            database: None,
        }
    }
}

/// The configuration of `-config`, or the built-in one.
pub(crate) fn signing_config(flags: &Flags) -> anyhow::Result<SigningConfig> {
    match flags.text(catalog::CONFIG) {
        Some(file) => Ok(SigningConfig::read(&input::read_json(file)?)?),
        None => Ok(SigningConfig::built_in()),
    }
}

impl Signer {
    /// From `-ca`, `-ca-key`, `-config`, `-remote` and its TLS flags. Without `-config` the built-in
    /// profile applies.
    pub fn from_flags(flags: &Flags, database: Option<Arc<dyn Database>>) -> anyhow::Result<Self> {
        let config = signing_config(flags)?;
        let issuer = match (flags.text(catalog::CA), flags.text(catalog::CA_KEY)) {
            (Some(certificate), Some(key)) => Some(Arc::new(input::read_issuer(certificate, key)?)),
            (None, Some(_)) => return Err(Usage::error("-ca-key needs -ca beside it")),
            // `-ca` without a key is for an OCSP responder.
            (_, None) => None,
        };
        let remote_files = RemoteFiles::from_flags(flags);
        let remote = flags.text(catalog::REMOTE).map(str::to_owned);
        if let Some(remote) = &remote {
            // Reports errors now instead of at the first request.
            Remote::new(remote, &remote_files)?;
        }
        Ok(Self { config, issuer, remote, remote_files, database })
    }

    /// Fails with the reason if no profile can be signed.
    pub fn check(&self) -> Result<(), String> {
        let profiles = || self.profiles().filter(|profile| profile.remote.is_none());
        match (&self.remote, &self.issuer) {
            (None, None) if profiles().next().is_some() => {
                Err("signer not initialized (-ca and -ca-key, or -remote)".to_owned())
            }
            _ => Ok(()),
        }
    }

    /// All profiles, the default one first.
    pub fn profiles(&self) -> impl Iterator<Item = &Profile> {
        std::iter::once(&self.config.default).chain(self.config.profiles.values())
    }

    /// The profile `name`. With `-remote` the default one for an unknown name, because the server may
    /// know it.
    pub fn profile(&self, name: &str) -> Result<&Profile, UnknownProfile> {
        match self.config.profile(name) {
            Err(_) if self.remote.is_some() => Ok(&self.config.default),
            found => found,
        }
    }

    /// Issues a certificate and returns its PEM. One that was signed here is in the database by then.
    pub async fn issue(
        &self,
        sign_request: &SignRequest,
        now: OffsetDateTime,
    ) -> Result<String, SignError> {
        let profile = self.profile(&sign_request.profile).map_err(Refusal::from)?;
        if let Some((remote, key)) = self.remote_for(profile)? {
            return Ok(remote.sign(&sign_request.to_json(), key, now).await?);
        }
        let issuer = self.issuer(profile)?;
        let certificate = sign_locally(sign_request, &self.config, issuer, now)?;
        if let Some(database) = &self.database {
            let metadata = sign_request.metadata.clone();
            let record =
                CertificateRecord::issued(&certificate, &sign_request.label, metadata, now);
            database.insert(record).await?;
        }
        Ok(certificate.to_pem())
    }

    /// The result of CFSSL's `info` for a profile.
    pub async fn info(&self, label: &str, profile: &str) -> Result<Info, SignError> {
        let found = self.profile(profile).map_err(Refusal::from)?;
        if let Some((remote, _)) = self.remote_for(found)? {
            return Ok(remote.info(label, profile).await?);
        }
        Ok(Info {
            certificate: self.issuer(found)?.certificate().to_pem().trim_end().to_owned(),
            usages: Some(found.usages.clone()),
            expiry: found.expiry_text.clone(),
        })
    }

    fn issuer(&self, profile: &Profile) -> Result<&Issuer, SignError> {
        let missing = || SignError::NoKey { profile: profile.name.clone() };
        self.issuer.as_deref().ok_or_else(missing)
    }

    /// The remote server for a profile, if any, with the key that authenticates requests to it.
    fn remote_for<'a>(
        &self,
        profile: &'a Profile,
    ) -> Result<Option<(Remote, Option<&'a AuthKey>)>, RemoteError> {
        let own = profile.remote.as_ref();
        let Some(address) = self.remote.as_ref().or(own.map(|remote| &remote.address)) else {
            return Ok(None);
        };
        let key = own.and_then(|remote| remote.key.as_ref()).or(profile.auth_key.as_ref());
        Ok(Some((Remote::new(address, &self.remote_files)?, key)))
    }
}
