//! HTTPS client of the API with one connection and one request at a time, as many clients behave.

use std::sync::Arc;

use anyhow::{Context, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::Request;
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::client::conn::http1::SendRequest;
use hyper_util::rt::TokioIo;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;

use crate::cluster::Cluster;

pub const JSON: &str = "application/json";

/// The administrator's TLS configuration, from the kubeconfig.
pub fn tls(cluster: &Cluster) -> anyhow::Result<Arc<ClientConfig>> {
    let text = std::fs::read_to_string(cluster.kubeconfig())?;
    let field = |name: &str| -> anyhow::Result<String> {
        let line = text.lines().find_map(|line| line.trim().strip_prefix(name));
        let value = line.with_context(|| format!("no {name} in the kubeconfig"))?;
        Ok(String::from_utf8(STANDARD.decode(value.trim())?)?)
    };
    let pair = certs::Pair {
        certificate: field("client-certificate-data:")?,
        key: field("client-key-data:")?,
    };
    Ok(certs::client_config(&field("certificate-authority-data:")?, Some(&pair))?)
}

pub struct Client {
    sender: SendRequest<Full<Bytes>>,
    host: String,
}

impl Client {
    pub async fn connect(host: &str, tls: Arc<ClientConfig>) -> anyhow::Result<Self> {
        let stream = TcpStream::connect(host).await?;
        stream.set_nodelay(true)?;
        let name = ServerName::try_from("localhost")?;
        let stream = TlsConnector::from(tls).connect(name, stream).await?;
        let (sender, connection) =
            hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(async move {
            // The next request reports the end of the connection.
            let _ = connection.await;
        });
        Ok(Self { sender, host: host.to_owned() })
    }

    /// Sends one request and reads the whole response; returns the size of the body in bytes.
    pub async fn request(
        &mut self,
        method: &str,
        path: &str,
        body: Bytes,
    ) -> anyhow::Result<usize> {
        let mut body = self.send(method, path, JSON, body).await?;
        let mut size = 0;
        while let Some(frame) = body.frame().await {
            size += frame?.data_ref().map_or(0, Bytes::len);
        }
        Ok(size)
    }

    /// Sends one request and returns the body of a successful response. A PATCH is a server-side apply.
    pub async fn send(
        &mut self,
        method: &str,
        path: &str,
        accept: &str,
        body: Bytes,
    ) -> anyhow::Result<Incoming> {
        self.sender.ready().await?;
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header("host", &self.host)
            .header(
                "content-type",
                if method == "PATCH" { "application/apply-patch+yaml" } else { JSON },
            )
            .header("accept", accept)
            .body(Full::new(body))?;
        let response = self.sender.send_request(request).await?;
        let status = response.status();
        ensure!(status.is_success(), "{method} {path}: {status}");
        Ok(response.into_body())
    }
}
