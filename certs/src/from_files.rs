//! TLS configurations built from files and rebuilt when these change: the next handshake uses new
//! certificates, keys, authorities and revocation lists without a restart.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rustls::{ClientConfig, ServerConfig};

use crate::chain::Roots;
use crate::clients::{Allowed, ClientVerifier};
use crate::cluster::Bundle;
use crate::error::Error;
use crate::files::Pair;
use crate::live::RevocationFile;
use crate::protocol::Protocol;
use crate::tls::{self, ClientAuth, chain, key, roots};
use crate::watched::Watched;

const NO_CERTIFICATE: &str = "it has no BEGIN CERTIFICATE";

/// Paths of a certificate and its private key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PairFiles {
    pub certificate: PathBuf,
    pub key: PathBuf,
}

/// Trusted certificates within a file of authorities.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Authorities {
    /// All of them.
    All(PathBuf),
    /// Those that issued no other certificate in the file: an intermediate, but not its root.
    Signers(PathBuf),
}

impl Default for Authorities {
    fn default() -> Self {
        Self::All(PathBuf::new())
    }
}

impl Authorities {
    fn path(&self) -> &Path {
        match self {
            Self::All(path) | Self::Signers(path) => path,
        }
    }

    fn read(&self) -> Result<Roots, Error> {
        match self {
            Self::All(path) => bundle(path),
            Self::Signers(path) => signers(path),
        }
    }
}

/// Client authentication of a listener.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientFiles {
    /// Authorities that sign client certificates.
    pub authorities: Authorities,
    pub revoked: Option<RevocationFile>,
    pub allowed: Allowed,
    pub demand: ClientAuth,
}

/// Server verification of a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Trust {
    /// Against the authorities in a file.
    Authorities(Authorities),
    /// Against the system's authorities.
    System,
    /// Not at all: for self-signed certificates of peers.
    Anyone,
}

/// Server configuration that follows its files.
pub struct ServerFiles(Watched<ServerConfig>);

impl ServerFiles {
    /// Without `clients` no client certificate is requested. `purpose` names the listener in logs.
    pub fn open(
        purpose: &'static str,
        pair: PairFiles,
        clients: Option<ClientFiles>,
        protocol: Protocol,
        alpn: &[&str],
    ) -> Result<Arc<Self>, Error> {
        let mut paths = vec![pair.certificate.clone(), pair.key.clone()];
        if let Some(clients) = &clients {
            paths.push(clients.authorities.path().to_owned());
            paths.extend(clients.revoked.iter().map(|file| file.path().to_owned()));
        }
        let alpn: Vec<Vec<u8>> = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
        let build = move || {
            let mut config = server(&pair, clients.as_ref(), &protocol)?;
            config.alpn_protocols.clone_from(&alpn);
            Ok(Arc::new(config))
        };
        Ok(Arc::new(Self(Watched::new(purpose, paths, build)?)))
    }

    /// The configuration for the next handshake.
    pub fn current(&self) -> Arc<ServerConfig> {
        self.0.current()
    }

    #[cfg(test)]
    pub(crate) fn at(&self, now: std::time::Instant) -> Arc<ServerConfig> {
        self.0.at(now)
    }
}

/// Client configuration that follows its files.
pub struct ClientConfigFiles(Watched<ClientConfig>);

impl ClientConfigFiles {
    /// Presents `pair` to servers that request a certificate.
    pub fn open(
        purpose: &'static str,
        pair: Option<PairFiles>,
        trust: Trust,
        protocol: Protocol,
    ) -> Result<Arc<Self>, Error> {
        let mut paths = Vec::new();
        if let Some(pair) = &pair {
            paths.extend([pair.certificate.clone(), pair.key.clone()]);
        }
        if let Trust::Authorities(authorities) = &trust {
            paths.push(authorities.path().to_owned());
        }
        let build = move || Ok(Arc::new(client(pair.as_ref(), &trust, &protocol)?));
        Ok(Arc::new(Self(Watched::new(purpose, paths, build)?)))
    }

    /// The configuration for the next connection.
    pub fn current(&self) -> Arc<ClientConfig> {
        self.0.current()
    }
}

fn server(
    files: &PairFiles,
    clients: Option<&ClientFiles>,
    protocol: &Protocol,
) -> Result<ServerConfig, Error> {
    let verifier = clients.map(|clients| {
        let verifier = tls::client_verifier(clients.authorities.read()?, clients.demand, protocol)?;
        let revoked = clients.revoked.as_ref().map(RevocationFile::read).transpose()?;
        let (allowed, revoked) = (clients.allowed.clone(), revoked.unwrap_or_default());
        Ok::<_, Error>(ClientVerifier { allowed, revoked, ..verifier })
    });
    let verifier = verifier.transpose()?;
    tls::server(&read_pair(files)?, verifier, protocol, |error| unusable(files, &error))
}

fn client(
    files: Option<&PairFiles>,
    trust: &Trust,
    protocol: &Protocol,
) -> Result<ClientConfig, Error> {
    let roots = match trust {
        Trust::Authorities(authorities) => Some(authorities.read()?),
        Trust::System => Some(crate::system::authorities()),
        Trust::Anyone => None,
    };
    let Some(files) = files else {
        return tls::client(None, roots, protocol, |_| unreachable!("there is no pair"));
    };
    let pair = read_pair(files)?;
    tls::client(Some(&pair), roots, protocol, |error| unusable(files, &error))
}

/// Turns rustls' error about a pair into one that names the files.
fn unusable(pair: &PairFiles, error: &rustls::Error) -> Error {
    let (certificate, key) = (pair.certificate.clone(), pair.key.clone());
    match error {
        rustls::Error::InconsistentKeys(_) => Error::KeyMismatch { certificate, key },
        other => Error::Unusable { path: certificate, reason: tls::reason(other) },
    }
}

fn read_pair(files: &PairFiles) -> Result<Pair, Error> {
    let pair = Pair {
        certificate: base::textfile::read(&files.certificate)?,
        key: base::textfile::read(&files.key)?,
    };
    if chain(&pair)?.is_empty() {
        return Err(Error::malformed(&files.certificate, "certificate", NO_CERTIFICATE));
    }
    key(&pair).map_err(|error| Error::malformed(&files.key, "private key", error))?;
    warn_of_open_key(&files.key);
    Ok(pair)
}

/// Warns if every user of the machine can read the key.
fn warn_of_open_key(path: &Path) {
    let Ok(metadata) = std::fs::metadata(path) else { return };
    if metadata.permissions().mode() & 0o004 != 0 {
        tracing::warn!(
            "private key {} can be read by every user of this machine: chmod o-r it",
            path.display()
        );
    }
}

/// Reads a bundle of authorities. An empty one is an error.
fn bundle(path: &Path) -> Result<Roots, Error> {
    let store = roots(&base::textfile::read(path)?).map_err(|error| no_authorities(path, error))?;
    if store.is_empty() {
        return Err(no_authorities(path, NO_CERTIFICATE));
    }
    Ok(store)
}

/// Reads the signing authorities of a cluster's bundle.
fn signers(path: &Path) -> Result<Roots, Error> {
    let bundle = Bundle::read(path)?.ok_or_else(|| Error::not_found(path))?;
    let mut store = Roots::default();
    for certificate in bundle.signers() {
        let added = store.add(certificate.der().to_vec().into());
        added.map_err(|error| no_authorities(path, error))?;
    }
    Ok(store)
}

fn no_authorities(path: &Path, reason: impl ToString) -> Error {
    Error::malformed(path, "authority certificates", reason)
}
