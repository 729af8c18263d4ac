//! Signing authority for CertificateSigningRequests, read from the cluster's PKI.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use certs::x509::{AlternativeNames, Certificate, Issuer, PrivateKey};

/// Reads `ca.crt` and `ca.key` for each signature, because a rollover replaces them at run time.
pub struct FilesAuthority {
    pub certificates: PathBuf,
    pub key: PathBuf,
}

impl FilesAuthority {
    pub fn new(pki: &Path) -> Self {
        Self { certificates: pki.join("ca.crt"), key: pki.join("ca.key") }
    }
}

impl controller_manager::Authority for FilesAuthority {
    /// During a rollover `ca.crt` holds two certificates; the one that matches the key signs.
    fn current(&self) -> Result<Arc<Issuer>, String> {
        let unreadable = |path: &Path, error| format!("{} is {error}", path.display());
        let bundle = Certificate::all_from_pem(&read(&self.certificates)?)
            .map_err(|error| unreadable(&self.certificates, error))?;
        let key = PrivateKey::from_pem(&read(&self.key)?)
            .map_err(|error| unreadable(&self.key, error))?;
        let own = bundle.into_iter().find(|certificate| key.fits(certificate));
        let own = own.ok_or_else(|| {
            let (key, certificates) = (self.key.display(), self.certificates.display());
            format!("the key in {key} belongs to no certificate in {certificates}")
        })?;
        Issuer::new(own, key).map(Arc::new).map_err(|error| error.to_string())
    }

    /// kubeadm's layout has the API's certificate beside the authority's.
    fn api_names(&self) -> Result<AlternativeNames, String> {
        let path = self.certificates.with_file_name("apiserver.crt");
        if path.try_exists().is_ok_and(|exists| !exists) {
            return Ok(AlternativeNames::default());
        }
        let certificate = Certificate::from_pem(&read(&path)?)
            .map_err(|error| format!("{} is {error}", path.display()))?;
        Ok(certificate.alternative_names().clone())
    }
}

fn read(path: &Path) -> Result<String, String> {
    base::textfile::read(path).map_err(|error| format!("{:#}", anyhow::Error::from(error)))
}

#[cfg(test)]
mod tests {
    use controller_manager::Authority;

    use super::*;

    #[test]
    fn a_damaged_certificate_of_the_api_is_not_taken_for_one_without_names() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let authority = FilesAuthority::new(directory.path());
        assert!(authority.api_names().expect("none at hand").hosts.is_empty());
        std::fs::write(directory.path().join("apiserver.crt"), "").expect("written");
        let fault = authority.api_names().err().unwrap_or_default();
        assert!(fault.contains("apiserver.crt"), "{fault}");
    }

    #[test]
    fn the_one_with_the_key_signs() {
        let directory = tempfile::tempdir().expect("temporary directory");
        let authority = FilesAuthority::new(directory.path());
        let missing = authority.current().err().unwrap_or_default();
        assert!(missing.contains("ca.crt"), "{missing}");
        let pki = |name| certs::Authority::generate(name).expect("an authority");
        let (old, new) = (pki("old"), pki("new"));
        let bundle = format!("{}{}", old.certificate_pem(), new.certificate_pem());
        let write = |name: &str, text: &str| {
            std::fs::write(directory.path().join(name), text).expect("written");
        };
        write("ca.crt", &bundle);
        write("ca.key", &new.pair().key);
        let issuer = authority.current().expect("an issuer");
        assert_eq!(issuer.certificate().subject().common_name(), Some("new"));
        write("ca.crt", old.certificate_pem());
        let wrong = authority.current().err().unwrap_or_default();
        assert!(wrong.contains("belongs to no certificate"), "{wrong}");
    }
}
