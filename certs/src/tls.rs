//! rustls configurations from PEM pairs: every one of a server or client is made here. aws-lc-rs.

use std::sync::Arc;

use rustls::server::NoServerSessionStorage;
use rustls::server::danger::ClientCertVerifier;
use rustls::sign::SingleCertAndKey;
use rustls::{ClientConfig, ServerConfig};
use rustls_pki_types::pem::{self, PemObject};
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

use crate::chain::Roots;
use crate::clients::{Allowed, ClientVerifier};
use crate::error::Error;
use crate::files::Pair;
use crate::handshake::certified_key;
use crate::live::Revoked;
use crate::protocol::Protocol;
use crate::server_verifier::ServerVerifier;
use crate::x509::{AlternativeNames, normalized_pem};

/// Client certificate policy of a listener.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum ClientAuth {
    /// Connections without a certificate are refused.
    #[default]
    Required,
    /// A certificate is verified if presented; other clients are anonymous.
    Optional,
}

/// Server configuration that presents `pair` and verifies clients against `client_ca`.
///
/// `alpn` is offered in this order, e.g. `h2` before `http/1.1`.
pub fn server_config(
    pair: &Pair,
    client_ca: &str,
    client_auth: ClientAuth,
    alpn: &[&str],
) -> Result<Arc<ServerConfig>, Error> {
    let protocol = Protocol::default();
    let verifier = client_verifier(roots(client_ca)?, client_auth, &protocol)?;
    let mut config = server(pair, Some(verifier), &protocol, refused_server)?;
    config.alpn_protocols = alpn.iter().map(|name| name.as_bytes().to_vec()).collect();
    Ok(Arc::new(config))
}

/// Client configuration that trusts `ca` and presents `pair`, if any.
pub fn client_config(ca: &str, pair: Option<&Pair>) -> Result<Arc<ClientConfig>, Error> {
    client_config_trusting(ServerTrust::Pem(ca), pair).map(Arc::new)
}

/// The servers that a client accepts.
#[derive(Clone, Copy, Debug)]
pub enum ServerTrust<'a> {
    /// Those signed by one of these certificates.
    Pem(&'a str),
    /// Those signed by the system's authorities.
    System,
    Anyone,
}

/// Client configuration that presents `pair`, if any.
pub fn client_config_trusting(
    trust: ServerTrust<'_>,
    pair: Option<&Pair>,
) -> Result<ClientConfig, Error> {
    client(pair, trust.roots()?, &Protocol::default(), refused_client)
}

/// As [`client_config_trusting`], but a server needs one of these hosts or URIs, whatever the client asks for.
pub fn client_config_naming(
    trust: ServerTrust<'_>,
    pair: Option<&Pair>,
    names: AlternativeNames,
) -> Result<ClientConfig, Error> {
    let mut config = client_config_trusting(ServerTrust::Anyone, pair)?;
    let mut verifier = ServerVerifier::new(trust.roots()?, config.crypto_provider());
    verifier.names = Some(names);
    config.dangerous().set_certificate_verifier(Arc::new(verifier));
    Ok(config)
}

impl ServerTrust<'_> {
    fn roots(self) -> Result<Option<Roots>, Error> {
        match self {
            Self::Pem(pem) => roots(pem).map(Some),
            Self::System => Ok(Some(crate::system::authorities())),
            Self::Anyone => Ok(None),
        }
    }
}

fn refused_server(error: rustls::Error) -> Error {
    Error::tls("a listener", reason(&error))
}

fn refused_client(error: rustls::Error) -> Error {
    Error::tls("a client", reason(&error))
}

/// Without rustls's preamble, if the reason is ours.
pub(crate) fn reason(error: &rustls::Error) -> String {
    match error {
        rustls::Error::Other(refusal) => refusal.to_string(),
        other => other.to_string(),
    }
}

/// Verifies the chain of a client certificate.
pub(crate) fn client_verifier(
    roots: Roots,
    client_auth: ClientAuth,
    protocol: &Protocol,
) -> Result<ClientVerifier, Error> {
    if roots.is_empty() {
        return Err(Error::tls("a listener", "there is no CA for its clients"));
    }
    Ok(ClientVerifier {
        hints: roots.subjects(),
        roots,
        demand: client_auth,
        algorithms: protocol.provider().signature_verification_algorithms,
        allowed: Allowed::Anyone,
        revoked: Revoked::default(),
    })
}

/// The check of clients' chains that a listener with these authorities makes.
pub fn chain_verifier(roots: Roots) -> Result<Arc<dyn ClientCertVerifier>, Error> {
    Ok(Arc::new(client_verifier(roots, ClientAuth::Required, &Protocol::default())?))
}

/// Without `clients` no client certificate is requested. `unusable` describes what is wrong with the
/// pair.
pub(crate) fn server(
    pair: &Pair,
    clients: Option<ClientVerifier>,
    protocol: &Protocol,
    unusable: impl FnOnce(rustls::Error) -> Error,
) -> Result<ServerConfig, Error> {
    let builder = ServerConfig::builder_with_provider(protocol.provider())
        .with_protocol_versions(protocol.versions())
        .map_err(refused_server)?;
    let verifies = clients.is_some();
    let builder = match clients {
        None => builder.with_no_client_auth(),
        Some(clients) => builder.with_client_cert_verifier(Arc::new(clients)),
    };
    let mut config = builder.with_cert_resolver(presented(pair, protocol, unusable)?);
    if verifies {
        // A resumed session is not verified again: revoked and expired clients would be accepted.
        config.session_storage = Arc::new(NoServerSessionStorage {});
        config.send_tls13_tickets = 0;
    }
    Ok(config)
}

/// Without `roots` any server is accepted. `unusable` describes what is wrong with the pair.
pub(crate) fn client(
    pair: Option<&Pair>,
    roots: Option<Roots>,
    protocol: &Protocol,
    unusable: impl FnOnce(rustls::Error) -> Error,
) -> Result<ClientConfig, Error> {
    let builder = ClientConfig::builder_with_provider(protocol.provider())
        .with_protocol_versions(protocol.versions())
        .map_err(refused_client)?;
    let verifier = Arc::new(ServerVerifier::new(roots, &protocol.provider()));
    let builder = builder.dangerous().with_custom_certificate_verifier(verifier);
    match pair {
        None => Ok(builder.with_no_client_auth()),
        Some(pair) => Ok(builder.with_client_cert_resolver(presented(pair, protocol, unusable)?)),
    }
}

fn presented(
    pair: &Pair,
    protocol: &Protocol,
    unusable: impl FnOnce(rustls::Error) -> Error,
) -> Result<Arc<SingleCertAndKey>, Error> {
    let pair = certified_key(chain(pair)?, key(pair)?, &protocol.provider()).map_err(unusable)?;
    Ok(Arc::new(pair.into()))
}

/// The authorities in a text, which may be none.
pub fn roots(pem: &str) -> Result<Roots, Error> {
    let refuse = |reason: String| Error::Tls { purpose: "trusted CAs", reason };
    let mut store = Roots::default();
    for certificate in CertificateDer::pem_slice_iter(normalized_pem(pem).as_bytes()) {
        let certificate = certificate.map_err(|error| refuse(pem_fault(&error).to_owned()))?;
        store.add(certificate).map_err(|error| refuse(error.to_string()))?;
    }
    Ok(store)
}

pub(crate) fn chain(pair: &Pair) -> Result<Vec<CertificateDer<'static>>, Error> {
    CertificateDer::pem_slice_iter(normalized_pem(&pair.certificate).as_bytes())
        .collect::<Result<_, _>>()
        .map_err(|error| Error::tls("a certificate chain", pem_fault(&error)))
}

pub(crate) fn key(pair: &Pair) -> Result<PrivateKeyDer<'static>, Error> {
    PrivateKeyDer::from_pem_slice(normalized_pem(&pair.key).as_bytes())
        .map_err(|error| Error::tls("a private key", pem_fault(&error)))
}

/// The library's own message quotes a line, which is all of a key that has lost its line breaks.
pub(crate) fn pem_fault(error: &pem::Error) -> &'static str {
    match error {
        pem::Error::NoItemsFound => "no items found",
        _ => "a PEM block is damaged; its BEGIN and END each need a line of their own",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_without_line_breaks_is_not_quoted() {
        let mut pair = crate::Authority::generate("ca").expect("an authority").pair().clone();
        pair.key = pair.key.replace('\n', " ") + "\n";
        let error = key(&pair).expect_err("refused").to_string();
        assert!(error.ends_with("need a line of their own"), "{error}");
    }
}
