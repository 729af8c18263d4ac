//! The life of an upgraded connection: its reader, its writer and its service, in one task.

use std::io;
use std::pin::pin;
use std::time::Duration;

use futures::future::BoxFuture;
use http_server::Upgrade;
use tokio::io::{AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader};
use tokio::sync::mpsc;

use super::channel::{CHUNK_BYTES, Channels, Frames, QUEUE};
use super::handshake::Transport;
use super::spdy;
use super::websocket::{self, Planned};
pub(super) use crate::runtime::spdy::{Reader, malformed, read_payload};

/// Time for the client to read the last frames and leave. Closing a socket with unread input would
/// discard output that is still on its way.
const LINGER: Duration = Duration::from_secs(60);

type Writer = Box<dyn AsyncWrite + Send + Unpin>;

pub struct Service {
    /// Its channels over WebSocket. Over SPDY the client opens them.
    pub planned: Vec<Planned>,
    pub serve: Box<dyn FnOnce(Channels) -> BoxFuture<'static, ()> + Send>,
}

/// Runs until the service has ended, the client has left, or the listener ends the connection.
pub async fn run(mut upgrade: Upgrade, transport: Transport, service: Service) {
    let Ok(socket) = upgrade.stream().await else { return };
    let (reader, writer) = tokio::io::split(socket);
    let (reader, writer) = (Box::new(BufReader::new(reader)), Box::new(writer));
    let session = async {
        match transport {
            Transport::Tunnel => tunnel(reader, writer, service).await,
            Transport::Spdy | Transport::WebSocket(_) => {
                direct(reader, writer, transport, service).await
            }
        }
    };
    tokio::select! {
        () = session => {}
        () = upgrade.ended() => {}
    }
}

async fn direct(reader: Reader, writer: Writer, transport: Transport, service: Service) {
    let (frames, queue) = mpsc::channel(QUEUE);
    let (opened, channels) = mpsc::channel(QUEUE);
    let (receiving, last): (BoxFuture<'_, _>, _) = match transport {
        Transport::WebSocket(encoding) => (
            Box::pin(websocket::receive(reader, &frames, opened, encoding, service.planned)),
            websocket::close_frame(),
        ),
        Transport::Spdy | Transport::Tunnel => {
            (Box::pin(spdy::receive(reader, &frames, opened)), Vec::new())
        }
    };
    drive(receiving, (service.serve)(channels), &frames, Box::pin(write(queue, writer, last)))
        .await;
}

/// SPDY whose bytes travel in WebSocket messages.
async fn tunnel(mut reader: Reader, writer: Writer, service: Service) {
    let (frames, queue) = mpsc::channel(QUEUE);
    let (inner_reader, mut inward) = tokio::io::duplex(CHUNK_BYTES);
    let (mut outward, inner_writer) = tokio::io::duplex(2 * CHUNK_BYTES);
    let receiving = async {
        while let Some(message) = websocket::next_message(&mut reader, &frames).await? {
            inward.write_all(&message).await?;
        }
        Ok(())
    };
    let sending = async {
        let mut chunk = vec![0; 2 * CHUNK_BYTES];
        while let Ok(read @ 1..) = outward.read(&mut chunk).await {
            let _ = frames.send(websocket::frame(websocket::BINARY, &[], &chunk[..read])).await;
        }
    };
    let inner = direct(Box::new(inner_reader), Box::new(inner_writer), Transport::Spdy, service);
    let serving = async { tokio::join!(inner, sending).0 };
    let writing = write(queue, writer, websocket::close_frame());
    drive(Box::pin(receiving), Box::pin(serving), &frames, Box::pin(writing)).await;
}

async fn drive(
    mut receiving: BoxFuture<'_, io::Result<()>>,
    serving: BoxFuture<'_, ()>,
    frames: &Frames,
    mut writing: BoxFuture<'_, io::Result<()>>,
) {
    let serving = async {
        serving.await;
        let _ = frames.send(Vec::new()).await;
        std::future::pending::<()>().await;
    };
    let has_client_left = tokio::select! {
        result = &mut receiving => {
            tracing::debug!(?result, "a streaming client has left");
            true
        }
        _ = &mut writing => false,
        () = serving => false,
    };
    let rest = pin!(async {
        match has_client_left {
            true => tokio::join!(writing, frames.send(Vec::new())).0,
            false => receiving.await,
        }
    });
    let _ = tokio::time::timeout(LINGER, rest).await;
}

async fn write(
    mut queue: mpsc::Receiver<Vec<u8>>,
    mut writer: Writer,
    last: Vec<u8>,
) -> io::Result<()> {
    while let Some(frame) = queue.recv().await.filter(|frame| !frame.is_empty()) {
        writer.write_all(&frame).await?;
        if queue.is_empty() {
            writer.flush().await?;
        }
    }
    writer.write_all(&last).await?;
    writer.shutdown().await
}
