//! The life of a WebSocket after its handshake.

use std::pin::pin;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use websocket_server::{Kind, Socket};

/// Time for the close frame.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Time for the client to read the last messages. Closing a socket with an unread ping would discard them.
const LINGER: Duration = Duration::from_secs(60);
/// Largest message of a client. It is read and dropped.
const MAX_MESSAGE_BYTES: usize = 1 << 20;

/// Sends the messages until they end, the client leaves, or `ended`.
pub async fn run(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    kind: Kind,
    messages: impl Stream<Item = Bytes>,
    ended: impl Future<Output = ()>,
) {
    let (socket, mut messages) = (Socket::new(stream, MAX_MESSAGE_BYTES).await, pin!(messages));
    let sending = async {
        while let Some(message) = messages.next().await {
            if let Err(error) = socket.send(kind, message).await {
                return tracing::debug!(%error, "a WebSocket broke");
            }
        }
        if socket.close().await.is_ok() {
            tokio::time::sleep(LINGER).await;
        }
    };
    tokio::select! {
        () = sending => {}
        () = async { while let Ok(Some(_)) = socket.receive().await {} } => {}
        () = ended => {}
    }
    let _ = tokio::time::timeout(CLOSE_TIMEOUT, socket.close()).await;
}

#[cfg(test)]
mod tests {
    use futures::stream;
    use tokio::io::AsyncReadExt;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn messages_are_frames_and_the_end_is_orderly() {
        let ((server, mut client), mut received) = (tokio::io::duplex(64), Vec::new());
        let messages = stream::iter([Bytes::from_static(b"one"), Bytes::new()]);
        run(server, Kind::Text, messages, std::future::pending()).await;
        client.read_to_end(&mut received).await.unwrap();
        assert_eq!(received, b"\x81\x03one\x81\x00\x88\x02\x03\xe8");
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_does_not_read_is_left() {
        let (server, _client) = tokio::io::duplex(8);
        let messages = stream::iter([Bytes::from_static(&[b'x'; 1000])]);
        run(server, Kind::Text, messages, tokio::time::sleep(Duration::from_secs(9))).await;
    }
}
