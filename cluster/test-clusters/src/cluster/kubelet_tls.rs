//! The TLS between a test cluster's API server and its hollow nodes.

use std::net::Ipv4Addr;

use certs::{Authority, ClientAuth, Leaf, LiveClient, LiveServer, Usage};

/// Both ends of the API server's calls to kubelets. Their authority is thrown away, so nobody else gets in.
pub struct KubeletTls {
    pub server: LiveServer,
    pub client: LiveClient,
}

impl KubeletTls {
    pub fn generate() -> anyhow::Result<Self> {
        let authority = Authority::generate("kubelets")?;
        let pair = authority.issue(&Leaf {
            usage: Usage::Both,
            ip_addresses: vec![Ipv4Addr::LOCALHOST.into()],
            ..Leaf::client("kube-apiserver-kubelet-client", Some("system:masters"))
        })?;
        let pem = authority.certificate_pem();
        let server = certs::server_config(&pair, pem, ClientAuth::Required, &settings::tls::ALPN)?;
        Ok(Self { server: server.into(), client: certs::client_config(pem, Some(&pair))?.into() })
    }
}
