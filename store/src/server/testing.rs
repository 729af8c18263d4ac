//! A served store on loopback, for tests.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;
use tonic::Request;

use super::Security;
use crate::remote::{Options, Remote, Tls};
use crate::{Config, Embedded};

/// One certificate authority for all tests of the process: generating keys is slow.
struct Pki {
    authority: String,
    server: certs::Pair,
    client: certs::Pair,
}

fn pki() -> &'static Pki {
    static PKI: OnceLock<Pki> = OnceLock::new();
    PKI.get_or_init(|| {
        let authority = certs::Authority::generate("test").expect("an authority is made");
        let server = certs::Leaf {
            common_name: "server".into(),
            organization: None,
            usage: certs::Usage::Both,
            dns_names: vec!["localhost".into()],
            ip_addresses: vec!["127.0.0.1".parse().expect("an address")],
        };
        Pki {
            authority: authority.certificate_pem().to_owned(),
            server: authority.issue(&server).expect("a certificate is issued"),
            client: authority
                .issue(&certs::Leaf::client("client", None))
                .expect("a certificate is issued"),
        }
    })
}

/// A running server with its store.
pub(crate) struct Served {
    pub store: Arc<Embedded>,
    pub address: SocketAddr,
    stop: CancellationToken,
    server: JoinHandle<()>,
}

impl Served {
    pub async fn start() -> Self {
        Self::with(Config::default()).await
    }

    pub async fn with(config: Config) -> Self {
        Self::at(config, SocketAddr::from(([127, 0, 0, 1], 0))).await
    }

    /// Stops the member in order, and starts it again from its files at the same address.
    pub async fn restart(self) -> Self {
        let (config, address) = (self.store.config.clone(), self.address);
        self.stop().await;
        Self::at(config, address).await
    }

    async fn at(mut config: Config, address: SocketAddr) -> Self {
        let listener = TcpListener::bind(address).await.expect("the port is free");
        let address = listener.local_addr().expect("a bound listener has an address");
        config.client_urls = vec![format!("https://{address}")];
        config.peer_urls = vec!["https://127.0.0.1:2380".into()];
        let store = Embedded::open(config).await.expect("a store opens");
        let pki = pki();
        let required = certs::ClientAuth::Required;
        let alpn = &["h2", "http/1.1"];
        let tls = certs::server_config(&pki.server, &pki.authority, required, alpn)
            .expect("the certificates are usable");
        Self::serve(store, listener, tls.into())
    }

    /// A store served without TLS, for [`ask`] and [`HttpStream`].
    pub async fn plain() -> Self {
        let store = Embedded::open(Config::default()).await.expect("a store opens");
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        Self::serve(store, listener, Security::Plain)
    }

    fn serve(store: Arc<Embedded>, listener: TcpListener, security: Security) -> Self {
        let address = listener.local_addr().expect("a bound listener has an address");
        let stop = CancellationToken::new();
        let serving = super::serve_clients(store.clone(), listener, security, stop.clone());
        Self { store, address, stop, server: tokio::spawn(serving) }
    }

    pub fn options(&self) -> Options {
        let pki = pki();
        Options {
            endpoints: vec![format!("https://{}", self.address)],
            tls: Some(Tls {
                authorities: pki.authority.clone(),
                identity: Some((pki.client.certificate.clone(), pki.client.key.clone())),
            }),
            connect_timeout: Duration::from_secs(10),
        }
    }

    pub async fn connect(&self) -> Arc<Remote> {
        Remote::connect(&self.options()).await.expect("the server answers")
    }

    /// Status and body of a GET request over HTTP/1.1.
    pub async fn get(&self, path: &str) -> (u16, String) {
        let pki = pki();
        let tls = certs::client_config(&pki.authority, Some(&pki.client))
            .expect("the certificates are usable");
        let socket = TcpStream::connect(self.address).await.expect("the server listens");
        let name = rustls::pki_types::ServerName::try_from("localhost").expect("a name");
        let connecting = tokio_rustls::TlsConnector::from(tls).connect(name, socket);
        let mut stream = connecting.await.expect("the handshake succeeds");
        let request =
            format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("the request is sent");
        let mut answer = Vec::new();
        // The server may close without a TLS `close_notify` after a whole response.
        let _ = stream.read_to_end(&mut answer).await;
        let answer = String::from_utf8(answer).expect("the answer is text");
        let answer = HttpAnswer::of(&answer).expect("the answer has a head");
        (answer.status, answer.body)
    }

    /// Stops the server, then the store.
    pub async fn stop(self) {
        self.stop.cancel();
        self.server.await.expect("the server ends in order");
        self.store.shutdown().await;
    }
}

/// The request with a user's token, if there is one.
pub(crate) fn with_token<T>(token: Option<&str>, mut request: Request<T>) -> Request<T> {
    if let Some(token) = token {
        request.metadata_mut().insert("token", token.parse().expect("a token is text"));
    }
    request
}

/// A response over plain HTTP/1.1.
#[derive(Debug)]
pub(crate) struct HttpAnswer {
    pub status: u16,
    pub head: String,
    pub body: String,
}

/// An open streaming response.
pub(crate) struct HttpStream {
    socket: TcpStream,
    received: Vec<u8>,
}

/// Decodes chunked transfer encoding, as far as it has arrived.
fn unchunked(mut body: &str) -> String {
    let mut whole = String::new();
    while let Some((length, rest)) = body.split_once("\r\n") {
        let length = usize::from_str_radix(length, 16).expect("a chunk has a length");
        let Some(chunk) = rest.get(..length) else { break };
        whole.push_str(chunk);
        body = rest.get(length + 2..).unwrap_or_default();
    }
    whole
}

impl HttpAnswer {
    fn of(text: &str) -> Option<Self> {
        let (head, body) = text.split_once("\r\n\r\n")?;
        let status = head.split(' ').nth(1).expect("the head has a status");
        let chunked = head.to_ascii_lowercase().contains("transfer-encoding: chunked");
        let body = if chunked { unchunked(body) } else { body.to_owned() };
        let status = status.parse().expect("a status is a number");
        Some(Self { status, head: head.to_owned(), body })
    }
}

/// Sends a request over plain HTTP/1.1 and waits for the whole response.
pub(crate) async fn ask(address: SocketAddr, method: &str, path: &str, body: &str) -> HttpAnswer {
    HttpStream::send(address, method, path, body).await.whole().await
}

impl HttpStream {
    pub async fn open(address: SocketAddr, path: &str, body: &str) -> Self {
        Self::send(address, "POST", path, body).await
    }

    async fn send(address: SocketAddr, method: &str, path: &str, body: &str) -> Self {
        let mut socket = TcpStream::connect(address).await.expect("the server listens");
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\
             Content-Length: {}\r\n\r\n{body}",
            body.len()
        );
        socket.write_all(request.as_bytes()).await.expect("the request is sent");
        Self { socket, received: Vec::new() }
    }

    /// Waits for the whole response.
    pub async fn whole(mut self) -> HttpAnswer {
        self.socket.read_to_end(&mut self.received).await.expect("the answer comes");
        HttpAnswer::of(&String::from_utf8_lossy(&self.received)).expect("the answer has a head")
    }

    /// Waits for the first `count` lines of the response.
    pub async fn lines(&mut self, count: usize) -> Vec<String> {
        loop {
            let text = String::from_utf8_lossy(&self.received).into_owned();
            if let Some(answer) = HttpAnswer::of(&text) {
                let lines: Vec<String> = answer.body.lines().map(str::to_owned).collect();
                if lines.len() >= count {
                    return lines;
                }
            }
            let read = self.socket.read_buf(&mut self.received).await.expect("the answer goes on");
            assert!(read > 0, "the answer ended early: {text}");
        }
    }
}
