//! Messages on an upgraded connection.

use std::future::poll_fn;
use std::io;
use std::pin::Pin;
use std::sync::{Mutex, MutexGuard, PoisonError};

use bytes::Bytes;
use futures::{SinkExt, StreamExt};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::protocol::frame::Frame;
use tokio_tungstenite::tungstenite::protocol::frame::coding::{CloseCode, Data, OpCode};
use tokio_tungstenite::tungstenite::protocol::{CloseFrame, Role, WebSocketConfig};
use tokio_tungstenite::tungstenite::{Error, Message};

/// Two records of TLS.
const READ_BUFFER_BYTES: usize = 32 << 10;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    Text,
    Binary,
}

trait Transport: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Transport for T {}

/// One future may receive while another sends, if both are in the same task: they share a waker.
pub struct Socket(Mutex<WebSocketStream<Box<dyn Transport>>>);

impl Socket {
    /// A longer message from the client is an error.
    pub async fn new(
        stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        max_message_bytes: usize,
    ) -> Self {
        let config = WebSocketConfig::default()
            .read_buffer_size(READ_BUFFER_BYTES)
            .max_frame_size(Some(max_message_bytes))
            .max_message_size(Some(max_message_bytes));
        let stream: Box<dyn Transport> = Box::new(stream);
        Self(WebSocketStream::from_raw_socket(stream, Role::Server, Some(config)).await.into())
    }

    /// The next message, or `None` if the client closes the connection. Answers pings.
    pub async fn receive(&self) -> io::Result<Option<Bytes>> {
        loop {
            match poll_fn(|cx| self.lock().poll_next_unpin(cx)).await.transpose().map_err(to_io)? {
                None | Some(Message::Close(_)) => return Ok(None),
                // A client that does not read its pongs waits, or they would pile up here.
                Some(Message::Ping(_)) => self.flush().await?,
                Some(Message::Pong(_)) => {}
                Some(message) => return Ok(Some(message.into_data())),
            }
        }
    }

    pub async fn send(&self, kind: Kind, payload: Bytes) -> io::Result<()> {
        let data = if kind == Kind::Text { Data::Text } else { Data::Binary };
        self.write(Message::Frame(Frame::message(payload, OpCode::Data(data), true))).await
    }

    /// Sends a close frame, or the answer to the client's, and ends this direction of the connection.
    pub async fn close(&self) -> io::Result<()> {
        let normal = CloseFrame { code: CloseCode::Normal, reason: Default::default() };
        if self.write(Message::Close(Some(normal))).await.is_err() {
            self.flush().await?; // The client has closed first, and the answer is queued.
        }
        poll_fn(|cx| Pin::new(self.lock().get_mut()).poll_shutdown(cx)).await
    }

    async fn write(&self, message: Message) -> io::Result<()> {
        poll_fn(|cx| self.lock().poll_ready_unpin(cx)).await.map_err(to_io)?;
        self.lock().start_send_unpin(message).map_err(to_io)?;
        self.flush().await
    }

    async fn flush(&self) -> io::Result<()> {
        poll_fn(|cx| self.lock().poll_flush_unpin(cx)).await.map_err(to_io)
    }

    fn lock(&self) -> MutexGuard<'_, WebSocketStream<Box<dyn Transport>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn to_io(error: Error) -> io::Error {
    match error {
        Error::Io(error) => error,
        error => io::Error::new(io::ErrorKind::InvalidData, error),
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;
    use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};

    use super::*;

    const CLOSE: &[u8] = b"\x88\x02\x03\xe8";

    /// A socket to which the client has sent these bytes.
    async fn after(sent: &[u8]) -> (Socket, DuplexStream) {
        let (server, mut client) = tokio::io::duplex(64);
        client.write_all(sent).await.unwrap();
        (Socket::new(server, 8).await, client)
    }

    async fn close(socket: &Socket, mut client: DuplexStream) -> Vec<u8> {
        socket.close().await.unwrap();
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        received
    }

    #[tokio::test]
    async fn fragments_are_joined_around_a_ping_and_a_close_is_answered() {
        let sent = b"\x02\x81\0\0\0\0a\x89\x81\0\0\0\0?\x80\x81\0\0\0\0b\x88\x82\0\0\0\0\x03\xe8";
        let (socket, client) = after(sent).await;
        assert_eq!(socket.receive().await.unwrap().unwrap(), "ab");
        socket.send(Kind::Text, "one".into()).await.unwrap();
        assert_eq!(socket.receive().await.unwrap(), None);
        assert_eq!(close(&socket, client).await, [b"\x8a\x01?\x81\x03one", CLOSE].concat());
    }

    #[tokio::test]
    async fn unmasked_and_long_frames_are_refused() {
        for sent in [&b"\x82\x01a"[..], b"\x82\x89\0\0\0\0", b"\x82\xff\xff\0\0\0\0\0\0\0\0\0\0\0"]
        {
            let (socket, client) = after(sent).await;
            assert_eq!(socket.receive().await.unwrap_err().kind(), io::ErrorKind::InvalidData);
            assert_eq!(close(&socket, client).await, CLOSE);
        }
    }

    #[tokio::test]
    async fn a_client_that_reads_no_pongs_is_not_read_either() {
        let (socket, mut client) = after(b"").await;
        let pings = b"\x89\x81\0\0\0\0?".repeat(10_000);
        let mut both = Box::pin(tokio::task::unconstrained(async {
            tokio::select! {
                _ = socket.receive() => {}
                _ = client.write_all(&pings) => {}
            }
        }));
        assert!((0..pings.len()).all(|_| both.as_mut().now_or_never().is_none()));
    }
}
