//! The life of a WebSocket after its handshake.

use std::io::Result;
use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;

use super::frame::{self, FromClient, Opcode};

/// Status of a close frame after an orderly end.
const NORMAL: [u8; 2] = 1000_u16.to_be_bytes();

/// Time for the close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Unanswered pings that are kept; a client that sends more waits.
const PINGS: usize = 4;

/// Sends the messages until they end, the client leaves, or `ended`.
pub async fn run(
    socket: impl AsyncRead + AsyncWrite,
    opcode: Opcode,
    messages: impl Stream<Item = Bytes>,
    ended: impl Future<Output = ()>,
) {
    let (mut reader, writer) = tokio::io::split(socket);
    let mut writer = Writer { socket: writer, is_amid_frame: false };
    let (pings, mut pinged) = mpsc::channel(PINGS);
    let receiving = async {
        while let Ok(FromClient::Ping(payload)) = frame::next(&mut reader).await {
            if pings.send(payload).await.is_err() {
                return;
            }
        }
    };
    let mut messages = pin!(messages);
    let sending = async {
        loop {
            let sent = tokio::select! {
                Some(payload) = pinged.recv() => writer.send(Opcode::Pong, &payload).await,
                message = messages.next() => match message {
                    Some(message) => writer.send(opcode, &message).await,
                    None => return,
                },
            };
            if let Err(error) = sent {
                return tracing::debug!(%error, "a WebSocket broke");
            }
        }
    };
    tokio::select! {
        () = sending => {}
        () = receiving => {}
        () = ended => {}
    }
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, writer.close()).await;
}

struct Writer<S> {
    socket: S,
    /// True if a frame was interrupted, after which none can follow.
    is_amid_frame: bool,
}

impl<S: AsyncWrite + Unpin> Writer<S> {
    async fn send(&mut self, opcode: Opcode, payload: &[u8]) -> Result<()> {
        self.is_amid_frame = true;
        self.socket.write_all(&frame::head(opcode, payload.len())).await?;
        self.socket.write_all(payload).await?;
        self.socket.flush().await?;
        self.is_amid_frame = false;
        Ok(())
    }

    async fn close(&mut self) -> Result<()> {
        if !self.is_amid_frame {
            self.send(Opcode::Close, &NORMAL).await?;
        }
        self.socket.shutdown().await
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use tokio::io::AsyncReadExt;

    use super::*;

    async fn all(mut socket: impl AsyncRead + Unpin) -> Vec<u8> {
        let mut bytes = Vec::new();
        socket.read_to_end(&mut bytes).await.unwrap();
        bytes
    }

    #[tokio::test]
    async fn messages_are_frames_and_the_end_is_orderly() {
        let (server, client) = tokio::io::duplex(64);
        let messages = stream::iter([Bytes::from_static(b"one"), Bytes::new()]);
        let serving = run(server, Opcode::Text, messages, std::future::pending());
        let (received, ()) = tokio::join!(all(client), serving);
        assert_eq!(received, b"\x81\x03one\x81\x00\x88\x02\x03\xe8");
    }

    #[tokio::test]
    async fn pings_are_answered_and_a_close_ends_it() {
        let (server, mut client) = tokio::io::duplex(64);
        let serving = run(server, Opcode::Text, stream::pending(), std::future::pending());
        let asking = async {
            client.write_all(b"\x89\x81\0\0\0\0p").await.unwrap();
            let mut pong = [0; 3];
            client.read_exact(&mut pong).await.unwrap();
            client.write_all(b"\x88\x80\0\0\0\0").await.unwrap();
            (pong, all(client).await)
        };
        let ((), (pong, rest)) = tokio::join!(serving, asking);
        assert_eq!((&pong, rest.as_slice()), (b"\x8a\x01p", &b"\x88\x02\x03\xe8"[..]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_left() {
        let (server, _client) = tokio::io::duplex(8);
        let messages = stream::iter([Bytes::from_static(&[b'x'; 1000])]);
        run(server, Opcode::Text, messages, tokio::time::sleep(Duration::from_secs(9))).await;
    }
}
