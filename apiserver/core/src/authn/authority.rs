//! A file of authorities that sign client certificates.

use std::path::Path;
use std::sync::Arc;

use apiserver_external::config_file::FileError;
use apiserver_external::config_file::followed::Followed;
use certs::cluster::Bundle;
use certs::rotation::REVOCATION_LISTS;
use certs::x509::Certificate;
use certs::{Authorities, RevocationFile};
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::danger::ClientCertVerifier;

use super::revocations::RevocationLists;

pub struct AuthorityFile {
    trusted: Box<dyn Fn() -> Arc<Trusted> + Send + Sync>,
    /// The lists beside the file, where `coracle certs` writes them.
    revoked: Option<RevocationLists>,
}

struct Trusted {
    pem: String,
    verifier: Arc<dyn ClientCertVerifier>,
}

fn trusted(certificates: Vec<&Certificate>) -> Result<Trusted, String> {
    let pem: String = certificates.iter().map(|certificate| certificate.to_pem()).collect();
    let roots = certs::roots(&pem).map_err(|error| error.to_string())?;
    let verifier = certs::chain_verifier(roots).map_err(|_| "it has no certificate in PEM")?;
    Ok(Trusted { pem, verifier })
}

fn all(pem: &str) -> Result<Trusted, String> {
    trusted(Certificate::all_from_pem(pem).map_err(|error| error.to_string())?.iter().collect())
}

impl AuthorityFile {
    pub fn open(authorities: &Authorities) -> Result<Self, FileError> {
        let open = |path: &Path, parse| {
            let lists = RevocationFile::of_cluster(path.with_file_name(REVOCATION_LISTS));
            let revoked = Some(RevocationLists::new(lists));
            Followed::open(path, parse).map(|file: Followed<Trusted>| Self {
                trusted: Box::new(move || file.current()),
                revoked,
            })
        };
        match authorities {
            Authorities::Signers(path) => open(path, |pem| {
                trusted(Bundle::parse(pem).map_err(|error| error.to_string())?.signers())
            }),
            Authorities::All(path) => open(path, all),
        }
    }

    /// Authorities that never change.
    pub fn of_pem(pem: &str) -> Result<Self, String> {
        let trusted = Arc::new(all(pem)?);
        Ok(Self { trusted: Box::new(move || trusted.clone()), revoked: None })
    }

    /// The certificates alone, even if the file has a key too.
    pub fn pem(&self) -> String {
        (self.trusted)().pem.clone()
    }

    /// False for a revoked certificate.
    pub(crate) fn has_signed(&self, chain: &[CertificateDer<'_>]) -> bool {
        chain.split_first().is_some_and(|(leaf, rest)| {
            (self.trusted)().verifier.verify_client_cert(leaf, rest, UnixTime::now()).is_ok()
                && !self.is_revoked(chain)
        })
    }

    fn is_revoked(&self, chain: &[CertificateDer<'_>]) -> bool {
        match self.revoked.as_ref().map(|lists| lists.name_any_of(chain)) {
            None => false,
            Some(Ok(is_revoked)) => is_revoked,
            Some(Err(error)) => {
                tracing::error!("a client certificate is refused: {}", base::error::chain(&error));
                true
            }
        }
    }
}
