//! Blocking calls of the API whose bodies stream, and the kubelet's routes for volumes behind its proxy.

use std::convert::Infallible;
use std::io::{self, BufWriter, Read, Write};
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, bail};
use bytes::Bytes;
use client::https::{Credentials, Kubeconfig};
use http::header::{AUTHORIZATION, HOST};
use http::{Request, Response, StatusCode, Uri};
use http_body_util::{BodyExt, Empty, Limited, StreamBody};
use http_client::{Connector, Proxy, Versions};
use hyper::body::{Body, Frame, Incoming};
use kubelet_lite::volume::transfer::{Content, Measurement};
use local::data_dir;
use local::kubernetes::text;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::Provisioned;

/// Longer than the API server tries to reach a node.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);
/// A node that saves a volume sends a sign of life except during its pause, which lasts up to 30 s.
const SILENCE_TIMEOUT: Duration = Duration::from_secs(90);
/// The time for which a node may take nothing of a volume that it restores.
const STALL_TIMEOUT: Duration = Duration::from_secs(300);
/// A node writes each file of a volume to its disk before it answers.
const SYNC_TIMEOUT: Duration = Duration::from_secs(3600);
const MAX_ANSWER_BYTES: usize = 64 << 10;
const PIECE_BYTES: usize = 256 << 10;

/// Each call has a connection of its own.
pub struct Streams {
    /// Has a thread, which moves the bytes while the caller reads or writes files.
    pub(super) runtime: Runtime,
    connector: Connector,
    server: Uri,
    token: Option<String>,
}

impl Streams {
    pub fn of_server(path: &Path) -> anyhow::Result<Self> {
        let kubeconfig = Kubeconfig::read(&path.join(data_dir::KUBECONFIG))?;
        let mut runtime = tokio::runtime::Builder::new_multi_thread();
        let runtime = runtime.worker_threads(1).enable_all().build()?;
        let tls = base::task::block_on(&runtime, async { kubeconfig.tls() })?.current();
        Ok(Self {
            runtime,
            connector: Connector::new(Proxy::Never).tls(&tls, Versions::Http1),
            server: kubeconfig.server.parse()?,
            token: match kubeconfig.credentials {
                Credentials::Token(token) => Some(token),
                Credentials::Nobody | Credentials::Files(_) | Credentials::Inline(_) => None,
            },
        })
    }

    /// Fails unless the answer is a success or an upgrade.
    pub(super) fn send<B>(
        &self,
        request: http::request::Builder,
        body: B,
    ) -> impl Future<Output = anyhow::Result<Response<Incoming>>> + use<B>
    where
        B: Body<Data = Bytes, Error = Infallible> + Send + 'static,
    {
        let (connector, server) = (self.connector.clone(), self.server.clone());
        let mut request = request.header(HOST, server.authority().map_or("", |it| it.as_str()));
        if let Some(token) = &self.token {
            request = request.header(AUTHORIZATION, format!("Bearer {token}"));
        }
        async move {
            let response = connector.send_once(&server, request.body(body)?).await?;
            let code = response.status();
            if code.is_success() || code == StatusCode::SWITCHING_PROTOCOLS {
                return Ok(response);
            }
            let answer = read_answer(response).await?;
            match serde_json::from_slice(&answer) {
                Ok(status) => bail!("{}", text(&status, "/message")),
                Err(_) if code == StatusCode::NOT_FOUND => {
                    bail!("its kubelet does not serve volumes; upgrade that node")
                }
                Err(_) => bail!("{}", String::from_utf8_lossy(&answer).trim()),
            }
        }
    }

    pub(super) fn wait<T>(&self, limit: Duration, work: impl Future<Output = T>) -> io::Result<T> {
        let late = |_| io::Error::other(format!("no answer in {}", base::duration::format(limit)));
        base::task::block_on(&self.runtime, async { timeout(limit, work).await }).map_err(late)
    }

    pub fn check(&self, volume: &Provisioned) -> anyhow::Result<Content> {
        Ok(serde_json::from_slice(&self.ask(volume, "check")?)?)
    }

    /// Fails if the node could not save the volume.
    pub fn measure(&self, volume: &Provisioned) -> anyhow::Result<Measurement> {
        Ok(serde_json::from_slice(&self.ask(volume, "measure")?)?)
    }

    fn ask(&self, volume: &Provisioned, verb: &str) -> anyhow::Result<Bytes> {
        let answer = self.send(route(&[volume], verb), Empty::new());
        self.wait(ANSWER_TIMEOUT, async { read_answer(answer.await?).await })?
    }

    /// The stream of some volumes of one node. The request is sent at the first read.
    pub(super) fn download(&self, volumes: &[&Provisioned], verb: &str) -> impl Read + use<'_> {
        Download {
            streams: self,
            request: Some(route(volumes, verb)),
            body: None,
            piece: Bytes::new(),
        }
    }

    /// Has the node make the volume from the stream that `fill` writes.
    pub fn upload(
        &self,
        volume: &Provisioned,
        fill: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> anyhow::Result<()> {
        let (sender, mut pieces) = mpsc::channel(1);
        let frames = futures::stream::poll_fn(move |context| {
            pieces.poll_recv(context).map(|piece| piece.map(|piece| Ok(Frame::data(piece))))
        });
        let is_second_set = volume.saved_as.as_ref().is_some_and(|it| *it != volume.directory);
        let verb = if is_second_set { "restore?reserve=true" } else { "restore" };
        let call = self.runtime.spawn(self.send(route(&[volume], verb), StreamBody::new(frames)));
        let mut output = BufWriter::with_capacity(PIECE_BYTES, Upload { streams: self, sender });
        let written = fill(&mut output).and_then(|()| output.flush());
        drop(output.into_parts());
        match written {
            // The node has refused, or has all that it needs.
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => self.wait(SYNC_TIMEOUT, call)??.map(drop),
        }
    }
}

fn route(volumes: &[&Provisioned], verb: &str) -> http::request::Builder {
    let node = volumes.first().map(|volume| history::encode(&volume.node)).unwrap_or_default();
    let names: Vec<String> =
        volumes.iter().map(|volume| history::encode(&volume.directory)).collect();
    Request::post(format!("/api/v1/nodes/{node}/proxy/localVolumes/{}/{verb}", names.join(",")))
}

async fn read_answer(response: Response<Incoming>) -> anyhow::Result<Bytes> {
    let body = Limited::new(response.into_body(), MAX_ANSWER_BYTES).collect().await;
    Ok(body.map_err(anyhow::Error::from_boxed).context("cannot read the answer")?.to_bytes())
}

struct Download<'a> {
    streams: &'a Streams,
    request: Option<http::request::Builder>,
    body: Option<Incoming>,
    piece: Bytes,
}

impl Read for Download<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if let Some(request) = self.request.take() {
            let response =
                self.streams.wait(ANSWER_TIMEOUT, self.streams.send(request, Empty::new()))?;
            self.body = Some(response.map_err(io::Error::other)?.into_body());
        }
        let Some(body) = &mut self.body else { return Ok(0) };
        while self.piece.is_empty() {
            let Some(frame) = self.streams.wait(SILENCE_TIMEOUT, body.frame())? else {
                return Ok(0);
            };
            self.piece = frame.map_err(io::Error::other)?.into_data().unwrap_or_default();
        }
        self.piece.split_to(buffer.len().min(self.piece.len())).as_ref().read(buffer)
    }
}

struct Upload<'a> {
    streams: &'a Streams,
    sender: mpsc::Sender<Bytes>,
}

impl Write for Upload<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let sent =
            self.streams.wait(STALL_TIMEOUT, self.sender.send(Bytes::copy_from_slice(bytes)));
        sent?.map(|()| bytes.len()).map_err(|_| io::ErrorKind::BrokenPipe.into())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
