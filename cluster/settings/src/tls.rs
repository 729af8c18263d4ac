//! TLS of listeners and clients whose files flags name.

use std::path::PathBuf;

use certs::rotation::REVOCATION_LISTS;
use certs::{
    Authorities, ClientAuth, ClientFiles, LiveServer, PairFiles, Protocol, RevocationFile,
    ServerFiles, TlsVersion,
};

use crate::declaration::Declared;

/// Protocols of gRPC and HTTP, in that order.
pub const ALPN: [&str; 2] = ["h2", "http/1.1"];

pub fn pair(certificate: &Option<PathBuf>, key: &Option<PathBuf>) -> Option<PairFiles> {
    Some(PairFiles { certificate: certificate.clone()?, key: key.clone()? })
}

/// With `client_ca`, a client may show a certificate, and need not. The revocation lists beside that file apply.
pub fn server(
    purpose: &'static str,
    pair: PairFiles,
    client_ca: Option<PathBuf>,
    protocol: Protocol,
) -> Result<LiveServer, certs::Error> {
    let clients = client_ca.map(|path| {
        let lists = RevocationFile::of_cluster(path.with_file_name(REVOCATION_LISTS));
        optional_clients(path, lists)
    });
    let files = ServerFiles::open(purpose, pair, clients, protocol, &ALPN)?;
    Ok(LiveServer::new(files, None))
}

/// Clients may show a certificate, which must be from `client_ca` and not in `revoked`.
pub fn optional_clients(client_ca: PathBuf, revoked: RevocationFile) -> ClientFiles {
    ClientFiles {
        authorities: Authorities::All(client_ca),
        revoked: Some(revoked),
        demand: ClientAuth::Optional,
        ..ClientFiles::default()
    }
}

#[derive(Clone, Debug, Declared)]
#[setting(scope = EachNode, topic = Certificates)]
pub struct TlsSettings {
    /// Cipher suites of TLS 1.2 that the API and the kubelet of this process accept [default: all safe ones]
    #[arg(long, value_name = "NAMES", value_delimiter = ',', value_parser = cipher_suite)]
    #[setting(ignored_in_tests)]
    #[setting(protects)]
    tls_cipher_suites: Vec<String>,
    /// Minimum TLS version of the API and the kubelet: VersionTLS12 or VersionTLS13 [default: VersionTLS12]
    #[arg(long, value_name = "VERSION", value_parser = tls_version)]
    #[setting(ignored_in_tests)]
    #[setting(protects)]
    tls_min_version: Option<TlsVersion>,
}

impl TlsSettings {
    pub fn protocol(&self) -> Protocol {
        let (oldest, suites) = (self.tls_min_version, &self.tls_cipher_suites);
        // No suite of TLS 1.2 is left then: a listener for front proxies takes over the suites, not the versions.
        let of_tls13 = ["TLS_AES_128_GCM_SHA256".to_owned()];
        let suites = if oldest == Some(TlsVersion::Tls13) { &of_tls13[..] } else { suites };
        let protocol = Protocol::new(oldest.unwrap_or(TlsVersion::Tls12), None, suites)
            .expect("the flag's parser knows each suite, and TLS 1.3 is always offered");
        for suite in protocol.left_out() {
            tracing::warn!("--tls-cipher-suites: {suite} is weak and is not offered");
        }
        protocol
    }
}

fn cipher_suite(text: &str) -> Result<String, String> {
    let known = Protocol::new(TlsVersion::Tls12, None, &[text.to_owned()]);
    known.map(|_| text.to_owned()).map_err(|error| error.to_string())
}

fn tls_version(text: &str) -> Result<TlsVersion, &'static str> {
    match text {
        "VersionTLS12" => Ok(TlsVersion::Tls12),
        "VersionTLS13" => Ok(TlsVersion::Tls13),
        _ => Err("VersionTLS12 or VersionTLS13 is expected"),
    }
}
