//! A connection to a bus, or directly to a service.

use std::io;
use std::os::fd::OwnedFd;
use std::path::Path;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};
use tokio::net::UnixStream;

use super::message::{self, Argument, Message};
use crate::host::kernel;

/// The default of D-Bus clients.
const TIMEOUT: Duration = Duration::from_secs(25);

pub struct Connection {
    stream: UnixStream,
    buffer: Vec<u8>,
    serial: u32,
    /// The last one received.
    descriptor: Option<OwnedFd>,
    /// Name of the signal to keep.
    wanted: Option<&'static str>,
    /// The body of the latest one, until it is returned.
    signal: Option<Vec<u8>>,
}

impl Connection {
    pub async fn open(socket: &Path, signal: Option<&'static str>) -> io::Result<Self> {
        let mut stream = UnixStream::connect(socket).await?;
        tokio::time::timeout(TIMEOUT, authenticate(&mut stream)).await??;
        Ok(Self {
            stream,
            buffer: Vec::new(),
            serial: 0,
            descriptor: None,
            wanted: signal,
            signal: None,
        })
    }

    /// The file descriptor that came with the last answer.
    pub fn take_descriptor(&mut self) -> Option<OwnedFd> {
        self.descriptor.take()
    }

    /// Waits for the signal that the connection was opened for, and returns its body.
    pub async fn signal(&mut self) -> io::Result<Vec<u8>> {
        loop {
            if let Some(body) = self.signal.take() {
                return Ok(body);
            }
            self.receive().await?;
        }
    }

    /// Returns the body of the answer. A unit that systemd does not have is `NotFound`.
    pub async fn call(
        &mut self,
        service: &str,
        method: &str,
        arguments: &[Argument<'_>],
    ) -> io::Result<Vec<u8>> {
        self.serial += 1;
        self.stream.write_all(&message::call(self.serial, service, method, arguments)).await?;
        loop {
            let Message { kind, member, body, .. } =
                tokio::time::timeout(TIMEOUT, self.receive()).await??;
            match kind {
                message::RETURN => return Ok(body),
                message::ERROR => {
                    let kind = match member.ends_with(".NoSuchUnit") {
                        true => io::ErrorKind::NotFound,
                        false => io::ErrorKind::Other,
                    };
                    let text = message::string(&body).unwrap_or_default();
                    return Err(io::Error::new(kind, format!("{method}: {text}")));
                }
                _ => {}
            }
        }
    }

    async fn receive(&mut self) -> io::Result<Message> {
        loop {
            if let Some(message) = message::take(&mut self.buffer)? {
                // The bus checks the sender of broadcasts only; any user can address a signal to us.
                if message.kind == message::SIGNAL
                    && Some(&*message.member) == self.wanted
                    && message.destination.is_empty()
                {
                    self.signal = Some(message.body.clone());
                }
                return Ok(message);
            }
            let read = || read(&self.stream, &mut self.buffer, &mut self.descriptor);
            self.stream.async_io(Interest::READABLE, read).await?;
        }
    }
}

async fn authenticate(stream: &mut UnixStream) -> io::Result<()> {
    let uid = nix::unistd::geteuid().to_string();
    let hex: Vec<_> = uid.bytes().map(|digit| format!("{digit:x}")).collect();
    // All at once, as systemd's own clients: it may overlook a call that it reads together with BEGIN.
    let lines = format!("\0AUTH EXTERNAL {}\r\nNEGOTIATE_UNIX_FD\r\nBEGIN\r\n", hex.concat());
    stream.write_all(lines.as_bytes()).await?;
    for success in ["OK", "AGREE_UNIX_FD"] {
        for expected in success.bytes() {
            if stream.read_u8().await? != expected {
                return Err(io::Error::other("the bus refuses this process"));
            }
        }
        while stream.read_u8().await? != b'\n' {}
    }
    Ok(())
}

fn read(
    stream: &UnixStream,
    buffer: &mut Vec<u8>,
    descriptor: &mut Option<OwnedFd>,
) -> io::Result<()> {
    let mut chunk = [0; 1024];
    let (length, received) = kernel::receive(stream, &mut chunk)?;
    if received.is_some() {
        *descriptor = received;
    }
    buffer.extend(&chunk[..length]);
    if length == 0 { Err(io::ErrorKind::UnexpectedEof.into()) } else { Ok(()) }
}

#[cfg(test)]
mod tests {
    use tokio::net::UnixListener;

    use super::*;

    /// A message of `kind`, made of a call: without a destination if it is a signal.
    fn message(kind: u8, name: &str, text: &str) -> Vec<u8> {
        let service = if kind == message::SIGNAL { "" } else { "a.b" };
        let mut bytes = message::call(1, service, name, &[Argument::Text(text)]);
        bytes[1] = kind;
        bytes
    }

    #[tokio::test]
    async fn a_signal_that_comes_before_an_answer_is_kept() {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("bus");
        let listener = UnixListener::bind(&socket).unwrap();
        let answers = [
            b"OK 0123\r\nAGREE_UNIX_FD\r\n".to_vec(),
            message(message::SIGNAL, "a.Wanted", "kept"),
            message(message::SIGNAL, "a.Other", "dropped"),
            message(message::RETURN, "a.Do", "done"),
            message(message::ERROR, "a.Failed", "no way"),
        ];
        let server = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.write_all(&answers.concat()).await.unwrap();
            stream
        };
        let (_stream, connection) = tokio::join!(server, Connection::open(&socket, Some("Wanted")));
        let mut connection = connection.unwrap();
        let answer = connection.call("a.b", "a.Do", &[]).await.unwrap();
        assert_eq!(message::string(&answer), Some("done"));
        let error = connection.call("a.b", "a.Do", &[]).await.unwrap_err();
        assert_eq!(error.to_string(), "a.Do: no way");
        assert_eq!(message::string(&connection.signal().await.unwrap()), Some("kept"));
    }
}
