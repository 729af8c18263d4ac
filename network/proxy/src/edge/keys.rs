//! Certificates from Secrets, and the configurations of TLS that are made of them.

use std::sync::Arc;

use certs::{AlternativeNames, Authority, Leaf, Pair, ServerTrust, Usage};
use client::light::Secret;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use proxy_http::BackendTls;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::danger::ClientCertVerifier;
use rustls::server::{NoServerSessionStorage, ResolvesServerCert, WebPkiClientVerifier};
use rustls::sign::CertifiedKey;
use rustls::{ClientConfig, ServerConfig};
use sha2::{Digest, Sha256};

use super::memo::Memo;

/// The name in the certificate for hosts without one.
const DEFAULT_NAME: &str = "ingress.coracle.invalid";

pub type Key = Arc<CertifiedKey>;
pub type Checksum = [u8; 32];

/// Errors quote nothing of a Secret, and continue a sentence about it.
pub struct Keys {
    pub default: Option<Key>,
    /// Its clones share the sessions, which so outlast a pass.
    server: ServerConfig,
    parsed: Memo<Checksum, Result<Key, &'static str>>,
    clients: Memo<Checksum, Result<BackendTls, String>>,
    /// By the UID and the version of their object.
    authorities: Memo<[Option<String>; 2], Option<Authorities>>,
    verifiers: Memo<Checksum, Option<Arc<dyn ClientCertVerifier>>>,
}

/// Texts of PEM, each of which has a certificate.
#[derive(Clone)]
pub struct Authorities {
    texts: Vec<Arc<str>>,
    pub checksum: Checksum,
}

impl Authorities {
    pub fn join(all: &[Self]) -> Self {
        let texts = all.iter().flat_map(|it| it.texts.clone()).collect();
        Self { texts, checksum: checksum(all.iter().map(|it| &it.checksum[..])) }
    }

    fn pem(&self) -> String {
        self.texts.join("\n")
    }
}

/// The demands on a backend's certificate.
pub struct Trust {
    /// `None` for those of the system.
    pub authorities: Option<Authorities>,
    /// Sent in the handshake. The certificate needs it unless there are `names`.
    pub host: Arc<str>,
    pub names: AlternativeNames,
}

impl Default for Keys {
    fn default() -> Self {
        let default = default_certificate()
            .inspect_err(|error| tracing::error!(%error, "cannot create the default certificate"));
        let server = server(WebPkiClientVerifier::no_client_auth());
        Self {
            default: default.ok(),
            server,
            parsed: Memo::default(),
            clients: Memo::default(),
            authorities: Memo::default(),
            verifiers: Memo::default(),
        }
    }
}

impl Keys {
    pub fn end_pass(&mut self) {
        self.parsed.end_pass();
        self.clients.end_pass();
        self.authorities.end_pass();
        self.verifiers.end_pass();
    }

    pub fn read(&mut self, secret: Option<&Secret>) -> Result<Key, &'static str> {
        let secret = secret.ok_or("is missing, or not of the type kubernetes.io/tls")?;
        self.parsed.get(checksum(halves(secret)), || of_secret(secret))
    }

    /// `pem` is a value of the `object`.
    pub fn authorities(&mut self, object: &ObjectMeta, pem: &[u8]) -> Option<Authorities> {
        self.authorities.get([object.uid.clone(), object.resource_version.clone()], || {
            let text = str::from_utf8(pem).ok()?;
            certs::roots(text).ok().filter(|roots| !roots.is_empty())?;
            Some(Authorities { texts: vec![text.into()], checksum: checksum([pem]) })
        })
    }

    pub fn verifier(&mut self, authorities: &Authorities) -> Option<Arc<dyn ClientCertVerifier>> {
        let new = || certs::chain_verifier(certs::roots(&authorities.pem()).ok()?).ok();
        self.verifiers.get(authorities.checksum, new)
    }

    /// Offers HTTP/2 and HTTP/1.1. With a `verifier`, clients need a certificate.
    pub fn server(
        &self,
        certificates: Arc<dyn ResolvesServerCert>,
        verifier: Option<Arc<dyn ClientCertVerifier>>,
    ) -> ServerConfig {
        let mut config = verifier.map_or_else(|| self.server.clone(), server);
        config.cert_resolver = certificates;
        config
    }

    /// Without `trust` any certificate is accepted. `identity` must have been [`read`](Self::read).
    pub fn client(
        &mut self,
        trust: Option<&Trust>,
        identity: Option<&Secret>,
    ) -> Result<BackendTls, String> {
        let [chain, key] = identity.map(halves).unwrap_or_default();
        let demands = format!(
            "{:?}",
            trust.map(|it| (it.authorities.as_ref().map(|all| all.checksum), &it.names))
        );
        let checksum = checksum([demands.as_bytes(), chain, key]);
        self.clients.get(checksum, || {
            let [certificate, key] = [chain, key].map(|pem| String::from_utf8_lossy(pem).into());
            let pair = identity.map(|_| Pair { certificate, key });
            let config = client(trust, pair.as_ref()).map_err(|error| error.to_string())?;
            Ok(BackendTls { config: Arc::new(config), checksum })
        })
    }
}

fn client(trust: Option<&Trust>, pair: Option<&Pair>) -> Result<ClientConfig, certs::Error> {
    let Some(Trust { authorities, names, .. }) = trust else {
        return certs::client_config_trusting(ServerTrust::Anyone, pair);
    };
    let pem = authorities.as_ref().map(Authorities::pem);
    let trust = pem.as_deref().map_or(ServerTrust::System, ServerTrust::Pem);
    match *names == AlternativeNames::default() {
        true => certs::client_config_trusting(trust, pair),
        false => certs::client_config_naming(trust, pair, names.clone()),
    }
}

/// The caller has to give it certificates.
pub fn server(verifier: Arc<dyn ClientCertVerifier>) -> ServerConfig {
    let verifies = verifier.offer_client_auth();
    let mut config = ServerConfig::builder_with_provider(default_provider().into())
        .with_safe_default_protocol_versions()
        .expect("the default provider has the default versions")
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(Arc::new(rustls::server::ResolvesServerCertUsingSni::new()));
    config.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
    if verifies {
        // A resumed session is not verified again.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    config
}

fn checksum<'a>(parts: impl IntoIterator<Item = &'a [u8]>) -> Checksum {
    let add =
        |sum: Sha256, part: &[u8]| sum.chain_update(part.len().to_be_bytes()).chain_update(part);
    parts.into_iter().fold(Sha256::new(), add).finalize().into()
}

/// The hosts and wildcards for which a certificate was issued.
pub fn names(key: &Key) -> Vec<String> {
    let Some(leaf) = key.cert.first() else { return Vec::new() };
    let mut names = AlternativeNames::of(leaf).hosts;
    if names.is_empty() {
        names.extend(certs::common_name(leaf));
    }
    names.iter().map(|name| name.to_ascii_lowercase()).collect()
}

pub fn of_secret(secret: &Secret) -> Result<Key, &'static str> {
    let [chain, key] = halves(secret);
    parse(chain, key)
}

fn halves(secret: &Secret) -> [&[u8]; 2] {
    ["tls.crt", "tls.key"].map(|name| secret.data.get(name).map_or(&[][..], |bytes| &bytes.0))
}

/// Signed by an authority that is then forgotten: the cluster's own must not vouch for any host.
fn default_certificate() -> Result<Key, String> {
    let leaf = Leaf {
        usage: Usage::Server,
        dns_names: vec![DEFAULT_NAME.to_owned()],
        ..Leaf::client("Coracle Ingress Default Certificate", None)
    };
    let pair = Authority::generate("Coracle Ingress").and_then(|authority| authority.issue(&leaf));
    let pair = pair.map_err(|error| error.to_string())?;
    Ok(parse(pair.certificate.as_bytes(), pair.key.as_bytes())?)
}

pub fn parse(chain: &[u8], key: &[u8]) -> Result<Key, &'static str> {
    let chain: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(chain).collect();
    let chain =
        chain.ok().filter(|all| !all.is_empty()).ok_or("has no PEM certificate in tls.crt")?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "has no PEM key in tls.key")?;
    match certs::handshake::certified_key(chain, key, &default_provider()) {
        Ok(pair) => Ok(Arc::new(pair)),
        Err(rustls::Error::Other(_)) => Err(
            "has a key that is not supported: RSA needs 2048 to 8192 bits, and ECDSA a NIST curve",
        ),
        Err(_) => Err("has a key that is not supported or not the certificate's"),
    }
}
