//! The cluster's authority for `localhost` and the names below it.
//!
//! Its certificate has name constraints, so whoever reads its key cannot pass for another site to those who trust it.
//! It signs during the handshake, for the very name that the client asks for: a route may take any host, and clients
//! refuse the wildcard `*.localhost`.

use std::collections::HashMap;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use base::task::BoxFuture;
use certs::x509::{Certificate, Extension, encode_pem};
use certs::{Authority, Leaf, Pair, Usage};
use client::Cache;
use client::cache::Config as Selectors;
use client::light::Secret;
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DistinguishedName, DnType,
    ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, KeyPair, KeyUsagePurpose, NameConstraints,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::secrets::{self, CHAIN, KEY, NAMESPACE, TLS_TYPE};
use crate::edge::keys::{self, Key};

/// The name of the authority's Secret in kube-system.
pub const SECRET: &str = "coracle-local-authority";
const DOMAIN: &str = "localhost";
const NAME_CONSTRAINTS: &str = "2.5.29.30";
const DAY: Duration = Duration::from_secs(24 * 3600);
const LIFETIME_DAYS: u32 = 3650;
/// Clients choose the names. A certificate that was dropped is signed again, at about the cost of a handshake.
const MAX_KEPT_CERTIFICATES: usize = 256;
const RETRY_PAUSE: Duration = Duration::from_secs(5);

pub(crate) fn is_local(host: &str) -> bool {
    host.rsplit('.').next() == Some(DOMAIN)
}

pub(crate) struct LocalAuthority {
    authority: Authority,
    signed: Mutex<HashMap<String, (Key, SystemTime)>>,
}

impl fmt::Debug for LocalAuthority {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("LocalAuthority")
    }
}

impl LocalAuthority {
    /// The certificate for a `localhost` name, and `None` for any other.
    pub fn certificate(&self, host: &str) -> Option<Key> {
        if !is_local(host) {
            return None;
        }
        let mut signed = self.signed.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((key, time)) = signed.get(host)
            && time.elapsed().is_ok_and(|age| age < DAY)
        {
            return Some(key.clone());
        }
        let leaf = Leaf {
            usage: Usage::Server,
            dns_names: vec![host.to_owned()],
            ..Leaf::client(DOMAIN, None)
        };
        let pair = self.authority.issue(&leaf);
        let pair = pair.inspect_err(|error| tracing::debug!(%error, host, "cannot sign")).ok()?;
        let key = keys::parse(pair.certificate.as_bytes(), pair.key.as_bytes()).ok()?;
        if signed.len() >= MAX_KEPT_CERTIFICATES {
            signed.clear();
        }
        signed.insert(host.to_owned(), (key.clone(), SystemTime::now()));
        Some(key)
    }
}

/// Keeps the authority, with what it has signed, for as long as its Secret stays the same.
#[derive(Default)]
pub(crate) struct Loader {
    secret: Option<Arc<Secret>>,
    authority: Option<Arc<LocalAuthority>>,
}

impl Loader {
    pub fn load(&mut self, all: &Cache<Secret>) -> Option<Arc<LocalAuthority>> {
        let secret = all.find(NAMESPACE, SECRET);
        if secret != self.secret {
            self.authority = secret.as_deref().and_then(parse).map(Arc::new);
            self.secret = secret;
        }
        self.authority.clone()
    }
}

fn parse(secret: &Secret) -> Option<LocalAuthority> {
    let pair = Pair {
        certificate: secrets::text(secret, CHAIN).to_owned(),
        key: secrets::text(secret, KEY).to_owned(),
    };
    let authority = Authority::from_pair(pair).inspect_err(|error| {
        tracing::warn!(%error, "Secret {NAMESPACE}/{SECRET} is unusable; delete it to get a new authority");
    });
    Some(LocalAuthority { authority: authority.ok()?, signed: Mutex::default() })
}

/// The Secret of a new authority.
pub(crate) fn generate() -> Result<Secret, rcgen::Error> {
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    // Trust stores tell the authorities of several clusters apart by their names.
    let name = format!("Coracle localhost {:08x}", rand::random::<u32>());
    params.distinguished_name.push(DnType::CommonName, name);
    let now = SystemTime::now();
    params.not_before = (now - DAY).into();
    params.not_after = (now + DAY * LIFETIME_DAYS).into();
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    params.name_constraints = Some(NameConstraints {
        permitted_subtrees: vec![GeneralSubtree::DnsName(DOMAIN.to_owned())],
        // A form of names that no subtree mentions would be free.
        excluded_subtrees: vec![
            GeneralSubtree::IpAddress(CidrSubnet::V4([0; 4], [0; 4])),
            GeneralSubtree::IpAddress(CidrSubnet::V6([0; 16], [0; 16])),
        ],
    });
    let key = KeyPair::generate()?;
    let certificate = params.self_signed(&key)?;
    let mut secret = secrets::named(SECRET.to_owned());
    secrets::set_text(&mut secret, CHAIN, &encode_pem("CERTIFICATE", certificate.der()));
    secrets::set_text(&mut secret, KEY, &encode_pem("PRIVATE KEY", &key.serialize_der()));
    Ok(secret)
}

/// True if the authority has the name constraints that a new one would get.
pub fn is_limited(authority: &Certificate) -> bool {
    fn constraints(certificate: &Certificate) -> Option<&Extension> {
        certificate.extensions().iter().find(|it| it.identifier.to_string() == NAME_CONSTRAINTS)
    }
    let model =
        generate().ok().and_then(|it| Certificate::from_pem(secrets::text(&it, CHAIN)).ok());
    model.is_some_and(|model| constraints(&model) == constraints(authority))
}

/// Creates the authority whenever the cluster has none, until `stop`. Among several servers the first one wins.
pub fn keep_authority(client: kube::Client, stop: CancellationToken) -> BoxFuture<'static, ()> {
    Box::pin(async move {
        let wake = Arc::<Notify>::default();
        let fields = format!("metadata.namespace={NAMESPACE},metadata.name={SECRET}");
        let found =
            crate::objects::watch::<Secret>(&client, Selectors::fields(&fields), &wake, &stop);
        let keeping = async {
            found.synced().await;
            loop {
                if found.is_empty() {
                    create(&client).await;
                    tokio::time::sleep(RETRY_PAUSE).await;
                } else {
                    wake.notified().await;
                }
            }
        };
        stop.run_until_cancelled(keeping).await;
    })
}

async fn create(client: &kube::Client) {
    let cause = match generate() {
        Err(error) => error.to_string(),
        Ok(secret) => match secrets::write(client, &secret, TLS_TYPE).await {
            Ok(_) => return,
            Err(kube::Error::Api(status)) if status.code == 409 => return,
            Err(error) => client::readable(&error),
        },
    };
    tracing::warn!(cause, "cannot create the authority for localhost names");
}

#[cfg(test)]
mod tests {
    use rustls::client::WebPkiServerVerifier;
    use rustls::client::danger::ServerCertVerifier;
    use rustls::crypto::aws_lc_rs::default_provider;
    use rustls::pki_types::{ServerName, UnixTime};

    use super::*;

    fn is_accepted(local: &LocalAuthority, key: &Key, host: &str) -> bool {
        let authority = certs::x509::Certificate::from_pem(local.authority.certificate_pem());
        let mut roots = rustls::RootCertStore::empty();
        roots.add(authority.unwrap().der().into()).unwrap();
        let verifier =
            WebPkiServerVerifier::builder_with_provider(roots.into(), default_provider().into());
        let name = ServerName::try_from(host).unwrap();
        verifier
            .build()
            .unwrap()
            .verify_server_cert(&key.cert[0], &[], &name, &[], UnixTime::now())
            .is_ok()
    }

    #[test]
    fn even_the_holder_of_the_key_vouches_only_for_localhost_names() {
        let local = parse(&generate().unwrap()).unwrap();
        for host in ["localhost", "a.localhost", "a.b.localhost"] {
            assert!(is_accepted(&local, &local.certificate(host).unwrap(), host), "{host}");
        }
        for host in
            ["shop.example", "notlocalhost", "localhost.example", "192.0.2.1", "2001:db8::1"]
        {
            assert!(local.certificate(host).is_none(), "{host}");
            let mut leaf = Leaf { usage: Usage::Server, ..Leaf::client(DOMAIN, None) };
            match host.parse() {
                Ok(address) => leaf.ip_addresses.push(address),
                Err(_) => leaf.dns_names.push(host.to_owned()),
            }
            let pair = local.authority.issue(&leaf).unwrap();
            let key = keys::parse(pair.certificate.as_bytes(), pair.key.as_bytes()).unwrap();
            assert!(!is_accepted(&local, &key, host), "{host}");
        }
    }

    #[test]
    fn an_authority_without_constraints_is_told_from_ours() {
        let judge = |pem: &str| is_limited(&Certificate::from_pem(pem).unwrap());
        assert!(judge(secrets::text(&generate().unwrap(), CHAIN)));
        assert!(!judge(Authority::generate("other").unwrap().certificate_pem()));
    }
}
