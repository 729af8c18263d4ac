//! One upstream server: exchanges, idle connections and health.

use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustls::ClientConfig;
use tokio::net::{TcpStream, UdpSocket};
use tokio_rustls::TlsConnector;

use super::options::Options;
use crate::metrics::{Metric, Registry, SECONDS, Scope};
use crate::plugin::Transport;
use crate::plugin::query::MAX_UDP_SIZE;
use crate::sync::lock;
use crate::wire::stream::{self, Stream};
use crate::wire::{Class, Message, Name, Question, Size, Type, decode, encode, flag};

/// Timeout of one exchange, as CoreDNS's.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Idle connections that are kept.
const MAX_IDLE: usize = 16;

static DURATION: Metric =
    Metric::histogram("proxy_request_duration_seconds", "Time that an upstream took.", SECONDS);
static FAILED_PROBES: Metric =
    Metric::counter("proxy_healthcheck_failures_total", "Probes that an upstream failed.");

pub struct Upstream {
    pub address: SocketAddr,
    tls: Option<Arc<ClientConfig>>,
    options: Arc<Options>,
    idle: Mutex<Vec<(Instant, Box<dyn Stream>)>>,
    fails: AtomicU32,
    probed: Mutex<Instant>,
    metrics: Arc<Scope>,
}

impl Upstream {
    pub fn new(
        address: SocketAddr,
        tls: Option<Arc<ClientConfig>>,
        options: &Arc<Options>,
        metrics: &Registry,
    ) -> Arc<Self> {
        Arc::new(Self {
            address,
            tls,
            options: options.clone(),
            idle: Mutex::default(),
            fails: AtomicU32::new(0),
            probed: Mutex::new(Instant::now()),
            metrics: metrics.scope(&[("proxy_name", "forward"), ("to", &address.to_string())]),
        })
    }

    pub fn is_down(&self) -> bool {
        self.options.max_fails != 0 && self.fails.load(Ordering::Relaxed) > self.options.max_fails
    }

    /// Asks in the background whether the server is back, if it is time to.
    pub fn probe(self: &Arc<Self>, now: Instant) {
        let mut probed = lock(&self.probed);
        if now < *probed + self.options.health_check {
            return;
        }
        // No other probe begins while this one runs.
        *probed = now + TIMEOUT;
        let upstream = self.clone();
        base::task::spawn(async move {
            let question = Question { name: Name::root(), kind: Type::NS, class: Class::IN };
            let request = Message::new(question, flag::RECURSION_DESIRED);
            if upstream.ask(request, Transport::Udp).await.is_err() {
                upstream.metrics.count(&FAILED_PROBES, &[]);
            }
            *lock(&upstream.probed) = Instant::now();
        });
    }

    pub async fn ask(&self, mut request: Message, client: Transport) -> io::Result<Message> {
        request.id = rand::random();
        let started = Instant::now();
        let result = tokio::time::timeout(TIMEOUT, self.exchange(&request, client)).await;
        let result = result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
        if let Ok(response) = &result {
            self.fails.store(0, Ordering::Relaxed);
            let rcode = ("rcode", response.rcode.mnemonic().unwrap_or("other"));
            self.metrics.record(&DURATION, &[rcode], started.elapsed().as_secs_f64());
        } else {
            self.fails.fetch_add(1, Ordering::Relaxed);
        }
        result
    }

    async fn exchange(&self, request: &Message, client: Transport) -> io::Result<Message> {
        let chosen = self.options.transport;
        if self.tls.is_none() && chosen.unwrap_or(client) == Transport::Udp {
            let response = self.over_udp(request).await?;
            // Without `prefer_udp` it is the client that tries again over TCP.
            if chosen.is_none() || !response.has(flag::TRUNCATED) {
                return Ok(response);
            }
        }
        // The server may have closed an idle connection.
        if let Some(stream) = self.take_idle()
            && let Ok(response) = self.over_stream(stream, request).await
        {
            return Ok(response);
        }
        self.over_stream(Box::pin(self.connect()).await?, request).await
    }

    /// A socket for each query: a forged response has to guess the port as well as the id.
    async fn over_udp(&self, request: &Message) -> io::Result<Message> {
        let any: IpAddr = if self.address.is_ipv4() {
            Ipv4Addr::UNSPECIFIED.into()
        } else {
            Ipv6Addr::UNSPECIFIED.into()
        };
        let socket = UdpSocket::bind(SocketAddr::new(any, 0)).await?;
        socket.connect(self.address).await?;
        socket.send(&encode(request, Size::STREAM)).await?;
        let mut buffer = vec![0; MAX_UDP_SIZE.into()];
        loop {
            let length = socket.recv(&mut buffer).await?;
            if let Some(response) = response_to(request, &buffer[..length]) {
                return Ok(response);
            }
        }
    }

    async fn over_stream(
        &self,
        mut stream: Box<dyn Stream>,
        request: &Message,
    ) -> io::Result<Message> {
        stream::write(&mut *stream, &encode(request, Size::STREAM)).await?;
        let bytes = stream::read(&mut *stream).await?;
        let response = response_to(request, &bytes).ok_or(io::ErrorKind::InvalidData)?;
        let mut idle = lock(&self.idle);
        if idle.len() < MAX_IDLE {
            idle.push((Instant::now(), stream));
        }
        Ok(response)
    }

    fn take_idle(&self) -> Option<Box<dyn Stream>> {
        let mut idle = lock(&self.idle);
        idle.retain(|(since, _)| since.elapsed() < self.options.expire);
        idle.pop().map(|(_, stream)| stream)
    }

    async fn connect(&self) -> io::Result<Box<dyn Stream>> {
        let stream = TcpStream::connect(self.address).await?;
        stream.set_nodelay(true)?;
        let Some(tls) = self.tls.clone() else { return Ok(Box::new(stream)) };
        let name = self.options.server_name.clone().unwrap_or_else(|| self.address.ip().into());
        Ok(Box::new(TlsConnector::from(tls).connect(name, stream).await?))
    }
}

fn response_to(request: &Message, bytes: &[u8]) -> Option<Message> {
    decode(bytes).filter(|response| {
        let (asked, answered) = (&request.question, &response.question);
        response.has(flag::RESPONSE)
            && (response.id, answered.kind, answered.class) == (request.id, asked.kind, asked.class)
            && answered.name.as_str().eq_ignore_ascii_case(asked.name.as_str())
    })
}
