//! The keys, certificates and kubeconfigs of a test cluster. Nothing is synced: nothing is kept.

use std::net::{IpAddr, Ipv4Addr};
use std::path::{Path, PathBuf};

use anyhow::Context;
use base::file::{PRIVATE, Survives};
use certs::cluster::{AuthorityKind, ClusterAuthority, Settings};
use certs::x509::{KeyAlgorithm, PrivateKey};
use certs::{ClientAuth, Leaf, LiveServer, TokenKeys, Usage};

use crate::state::Keys;

const SERVER_NAMES: [&str; 3] = ["localhost", "kubernetes.default", "kubernetes.default.svc"];

pub struct Credentials {
    pub keys: Keys,
    directory: PathBuf,
    authority: ClusterAuthority,
}

impl Credentials {
    /// Writes `ca.crt` and `ca.key` into `directory`, with new keys unless there are saved ones.
    pub fn create(directory: &Path, saved: Option<Keys>) -> anyhow::Result<Self> {
        let keys = saved.map_or_else(generate, Ok)?;
        write(&directory.join("ca.crt"), &keys.authority_certificate)?;
        write(&directory.join("ca.key"), &keys.authority_key)?;
        let authority =
            ClusterAuthority::read(directory, AuthorityKind::Kubernetes, &Settings::default())?;
        let authority = authority.context("the CA has no certificate")?;
        Ok(Self { keys, directory: directory.to_owned(), authority })
    }

    pub fn token_keys(&self) -> anyhow::Result<TokenKeys> {
        Ok(TokenKeys::new(&PrivateKey::from_pem(&self.keys.token_key)?, &[])?)
    }

    pub fn server(&self) -> anyhow::Result<LiveServer> {
        let pair = self
            .authority
            .issue(&server("kube-apiserver", SERVER_NAMES.map(String::from).into()))?;
        let clients = &self.keys.authority_certificate;
        Ok(certs::server_config(&pair, clients, ClientAuth::Optional, &settings::tls::ALPN)?.into())
    }

    /// Writes `tls.crt` and `tls.key` of a webhook's server.
    pub fn write_server(&self, directory: &Path, names: Vec<String>) -> anyhow::Result<()> {
        let pair = self.authority.issue(&server("webhook", names))?;
        std::fs::create_dir_all(directory)?;
        write(&directory.join("tls.crt"), &pair.certificate)?;
        write(&directory.join("tls.key"), &pair.key)
    }

    /// Writes `NAME.kubeconfig` with a client certificate, which an advance of the clock does not expire.
    pub fn kubeconfig(
        &self,
        name: &str,
        server: &str,
        (user, groups): (&str, &[&str]),
    ) -> anyhow::Result<PathBuf> {
        let pair = self.authority.issue_client(user, groups)?;
        let text =
            certs::kubeconfig("coracle-test", server, &self.keys.authority_certificate, &pair);
        let path = self.directory.join(format!("{name}.kubeconfig"));
        write(&path, &text).map(|()| path)
    }
}

fn server(name: &str, dns_names: Vec<String>) -> Leaf {
    let ip_addresses = vec![IpAddr::V4(Ipv4Addr::LOCALHOST)];
    Leaf {
        common_name: name.to_owned(),
        organization: None,
        usage: Usage::Server,
        dns_names,
        ip_addresses,
    }
}

fn generate() -> anyhow::Result<Keys> {
    let authority = certs::Authority::generate("kubernetes")?;
    Ok(Keys {
        authority_certificate: authority.pair().certificate.clone(),
        authority_key: authority.pair().key.clone(),
        token_key: PrivateKey::generate(KeyAlgorithm::default())?.to_pem()?,
    })
}

fn write(path: &Path, text: &str) -> anyhow::Result<()> {
    base::file::replace(path, text.as_bytes(), PRIVATE, Survives::ProcessCrash)
        .with_context(|| format!("cannot write {}", path.display()))
}
