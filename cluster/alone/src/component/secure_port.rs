//! The secure port: `/healthz`, `/livez`, `/readyz`, `/metrics` and `/metrics/slis`. A replica that waits for
//! the Lease is healthy; one that fails exits.

use std::net::{IpAddr, Ipv4Addr, SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Context;
use apiserver::access::Authentication;
use axum::Router;
use axum::extract::Request;
use axum::response::Response;
use certs::{Authority, ClientAuth, Leaf, LiveServer};
use client::Cache;
use client::light::ConfigMap;
use http_server::Limits;
use prometheus_client::registry::Registry;
use run::api::component_pages::ComponentPages;
use run::api::delegation::{Delegation, Guard};
use run_process::supervisor::Stage;
use settings::tls::{self, ALPN};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::authorities::Authorities;

/// Probes are few; the connections to the API must not run out of file descriptors.
const LIMITS: Limits = Limits { connections: 256, ..Limits::DEFAULT };

#[derive(Debug, clap::Args)]
pub struct SecurePort {
    /// Address of health checks and metrics
    #[arg(long, value_name = "IP", default_value = "0.0.0.0")]
    bind_address: IpAddr,
    /// Port of health checks and metrics, 0 for none [default: 10257 for the controller manager, 10259 for the scheduler]
    #[arg(long, value_name = "P")]
    secure_port: Option<u16>,
    /// Serving certificate of --secure-port [default: one generated at startup, in memory]
    #[arg(long, value_name = "FILE", requires = "tls_private_key_file")]
    tls_cert_file: Option<PathBuf>,
    /// Key of that certificate
    #[arg(long, value_name = "FILE", requires = "tls_cert_file")]
    tls_private_key_file: Option<PathBuf>,
    #[command(flatten)]
    delegation: Delegation,
    #[command(flatten)]
    authorities: Authorities,
}

impl SecurePort {
    pub fn serve(
        self,
        program: &'static str,
        default_port: u16,
        metrics: Registry,
        stage: &Stage,
    ) -> anyhow::Result<()> {
        let address = SocketAddr::new(self.bind_address, self.secure_port.unwrap_or(default_port));
        if address.port() == 0 {
            return Ok(());
        }
        let tls = self.tls().context("cannot use --tls-cert-file and --tls-private-key-file")?;
        let listener = TcpListener::bind(address).with_context(|| {
            format!("cannot listen on {address}; choose with --bind-address and --secure-port")
        })?;
        listener.set_nonblocking(true)?;
        let (guard, settings) = (self.delegation.guard(program)?, self.authorities.settings(None)?);
        let published = self.authorities.published(guard.authenticator.clone(), stage.token());
        let shared = Arc::new((guard, ComponentPages::new(metrics)));
        let router =
            Router::new().fallback(move |request: Request| answer(shared.clone(), request));
        let server = Server { listener, tls, router, authorities: self.authorities, published };
        stage.vital("secure-port", |stop| server.run(settings.into(), stop));
        Ok(())
    }

    fn tls(&self) -> Result<LiveServer, certs::Error> {
        if let Some(pair) = tls::pair(&self.tls_cert_file, &self.tls_private_key_file) {
            return tls::server("the secure port", pair, None, certs::Protocol::default());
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

struct Server {
    listener: TcpListener,
    tls: LiveServer,
    router: Router,
    authorities: Authorities,
    published: Cache<ConfigMap>,
}

impl Server {
    /// Starts anew on the same socket when the published authorities change, which also ends the
    /// connections that the former ones let in.
    async fn run(
        self,
        mut settings: Arc<Authentication>,
        cancel: CancellationToken,
    ) -> std::io::Result<()> {
        let changed = Arc::new(Notify::new());
        let notify = changed.clone();
        self.published.on_change(move |_| notify.notify_one());
        while !cancel.is_cancelled() {
            let listener = tokio::net::TcpListener::from_std(self.listener.try_clone()?)?;
            let (stop, tls, router) = (cancel.child_token(), self.tls.clone(), self.router.clone());
            let serving = apiserver::serve_within(
                LIMITS,
                listener,
                tls,
                router,
                settings.clone(),
                stop.clone(),
            );
            tokio::join!(serving, async {
                stop.run_until_cancelled(changed.notified()).await;
                stop.cancel();
            });
            match self.authorities.settings(self.published.list().pop().as_deref()) {
                Ok(new) => settings = new.into(),
                Err(error) => tracing::warn!("the former CAs stay in use: {error:#}"),
            }
        }
        Ok(())
    }
}

async fn answer(shared: Arc<(Guard, ComponentPages)>, request: Request) -> Response {
    let ((guard, pages), (request, _)) = (&*shared, request.into_parts());
    let verdict = guard.check(&request).await;
    pages.answer(request.uri.path(), verdict)
}
