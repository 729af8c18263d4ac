//! Certificates from TLS Secrets, chosen by the name that the client asks for.

use std::collections::HashMap;
use std::sync::Arc;

use client::light::Secret;
use rustls::ServerConfig;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use tokio::sync::watch;

use super::routes::for_host;

/// By host, which is empty for the certificate of all other hosts.
pub type Certificates = HashMap<String, Arc<CertifiedKey>>;

#[derive(Debug)]
struct ByName(watch::Receiver<Certificates>);

impl ResolvesServerCert for ByName {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        for_host(&self.0.borrow(), hello.server_name().unwrap_or_default()).next().cloned()
    }
}

pub fn server(certificates: watch::Receiver<Certificates>) -> certs::LiveServer {
    let mut config = ServerConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions()
        .expect("the default provider has the default versions")
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(ByName(certificates)));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    Arc::new(config).into()
}

/// The error quotes nothing of the Secret.
pub fn read(secret: &Secret) -> Result<Arc<CertifiedKey>, &'static str> {
    let [chain, key] =
        ["tls.crt", "tls.key"].map(|name| secret.data.get(name).map_or(&[][..], |bytes| &bytes.0));
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
    let chain =
        chain.ok().filter(|all| !all.is_empty()).ok_or("has no PEM certificate in tls.crt")?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "has no PEM key in tls.key")?;
    let pair = CertifiedKey::from_der(chain, key, &default_provider());
    pair.map(Arc::new).map_err(|_| "has a key that is not supported or not the certificate's")
}
