//! The authorities that the system trusts.

use std::path::{Path, PathBuf};

use rustls::pki_types::CertificateDer;
use rustls_native_certs::{load_certs_from_paths, load_native_certs};

use crate::chain::Roots;

/// The places of the distributions' bundles, of which the first that exists counts.
pub const BUNDLES: [&str; 5] = [
    "/etc/ssl/certs/ca-certificates.crt",
    "/etc/pki/tls/certs/ca-bundle.crt",
    "/etc/ssl/ca-bundle.pem",
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem",
    "/etc/ssl/cert.pem",
];
pub const DIRECTORIES: [&str; 2] = ["/etc/ssl/certs", "/etc/pki/tls/certs"];

/// Unreadable certificates are skipped, as other TLS clients do.
pub(crate) fn authorities() -> Roots {
    let mut store = Roots::default();
    for certificate in certificates() {
        let _ = store.add_quietly(certificate);
    }
    if store.is_empty() {
        tracing::warn!(
            "the system has no certificate authorities: install ca-certificates or set SSL_CERT_FILE"
        );
    }
    store
}

/// As in Go, `SSL_CERT_FILE` replaces the system's bundle and `SSL_CERT_DIR` its directories. So one of them alone
/// adds a company's authority, and takes none away.
pub fn certificates() -> Vec<CertificateDer<'static>> {
    let (file, listed) = (std::env::var_os("SSL_CERT_FILE"), std::env::var_os("SSL_CERT_DIR"));
    if file.is_none() && listed.is_none() {
        return load_native_certs().certs;
    }
    let bundle = || BUNDLES.map(PathBuf::from).into_iter().find(|path| path.exists());
    let file = file.filter(|file| !file.is_empty()).map(PathBuf::from).or_else(bundle);
    let directories = match listed.filter(|listed| !listed.is_empty()) {
        Some(listed) => std::env::split_paths(&listed).collect(),
        None => DIRECTORIES.map(PathBuf::from).to_vec(),
    };
    let within = |directory: &Path| load_certs_from_paths(None, Some(directory)).certs;
    let mut all = load_certs_from_paths(file.as_deref(), None).certs;
    all.extend(directories.iter().flat_map(|directory| within(directory)));
    all
}
