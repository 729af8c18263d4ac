//! The secure port: `/healthz`, `/livez` and `/readyz`. A replica that waits for the Lease is healthy;
//! one that fails exits.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use anyhow::Context;
use axum::Router;
use axum::routing::get;
use certs::{Authority, ClientAuth, Leaf, LiveServer, PairFiles, Protocol, ServerFiles};
use http_server::Limits;
use tokio::net::TcpListener;

use crate::up::Group;

const ALPN: [&str; 2] = ["h2", "http/1.1"];

/// Probes are few; the connections to the API must not run out of file descriptors.
const LIMITS: Limits = Limits { connections: 256, ..Limits::DEFAULT };

#[derive(Debug, clap::Args)]
pub struct Health {
    /// Address of the health checks
    #[arg(long, value_name = "IP", default_value = "0.0.0.0")]
    bind_address: IpAddr,
    /// Their port, 0 for none [default: 10257 for the controller manager, 10259 for the scheduler]
    #[arg(long, value_name = "P")]
    secure_port: Option<u16>,
    /// Certificate of that port [default: one made at the start, in memory]
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    tls_cert_file: Option<PathBuf>,
    /// Key of that certificate
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    tls_private_key_file: Option<PathBuf>,
}

impl Health {
    pub async fn serve(self, default_port: u16, group: &Group) -> anyhow::Result<()> {
        let address = SocketAddr::new(self.bind_address, self.secure_port.unwrap_or(default_port));
        if address.port() == 0 {
            return Ok(());
        }
        let tls = self.tls().context("cannot use --tls-cert-file and --tls-private-key-file")?;
        let listener = TcpListener::bind(address).await.with_context(|| {
            format!("cannot listen on {address}; choose with --bind-address and --secure-port")
        })?;
        let router: Router = ["/healthz", "/livez", "/readyz"]
            .into_iter()
            .fold(Router::new(), |router, path| router.route(path, get("ok")));
        group.spawn(http_server::serve(
            listener,
            tls,
            LIMITS,
            move |_| router.clone(),
            group.token(),
        ));
        Ok(())
    }

    fn tls(self) -> Result<LiveServer, certs::Error> {
        if let Some((certificate, key)) = self.tls_cert_file.zip(self.tls_private_key_file) {
            let files = ServerFiles::open(
                "health checks",
                PairFiles { certificate, key },
                None,
                Protocol::default(),
                &ALPN,
            )?;
            return Ok(LiveServer::new(files, None));
        }
        let authority = Authority::generate("localhost-ca")?;
        let pair = authority.issue(&Leaf {
            usage: certs::Usage::Server,
            dns_names: vec!["localhost".to_owned()],
            ip_addresses: vec![Ipv4Addr::LOCALHOST.into()],
            ..Leaf::client("localhost", None)
        })?;
        Ok(certs::server_config(&pair, authority.certificate_pem(), ClientAuth::Optional, &ALPN)?
            .into())
    }
}
