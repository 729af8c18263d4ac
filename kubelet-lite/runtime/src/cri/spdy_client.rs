//! The client's side of SPDY/3.1, towards the streaming server of a CRI runtime.
//!
//! Their WebSocket protocol cannot end standard input, which `kubectl cp` depends on.

use std::io;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::TcpStream;
use tokio::net::tcp::OwnedWriteHalf;
use tokio::sync::Mutex;

use runtime_contract::spdy::headers::{ZLIB_HEADER, encode};
use runtime_contract::spdy::{
    CHUNK_BYTES, FIN, RST_STREAM, Reader, STREAM_MASK, SYN_REPLY, SYN_STREAM, data, malformed,
    read_payload,
};

const OPEN_TIMEOUT: Duration = Duration::from_secs(30);
const MAX_HEAD_BYTES: usize = 16 * 1024;

/// Id and headers of a stream to open. Ids are odd, and rise.
pub type Opening<'a> = (u32, Vec<(&'a str, &'a str)>);

pub struct Sender(Mutex<OwnedWriteHalf>);
pub struct Receiver(Reader);

pub struct Chunk {
    pub stream: u32,
    pub bytes: Vec<u8>,
    pub is_last: bool,
}

/// Errors leave the URL out: its path is a credential.
pub async fn open(
    url: &str,
    protocol: &str,
    streams: &[Opening<'_>],
) -> io::Result<(Sender, Receiver)> {
    let opening = async {
        let (mut writer, mut receiver) = upgrade(url, protocol).await?;
        let mut start = &ZLIB_HEADER[..];
        for (id, headers) in streams {
            // No associated stream, priority or slot.
            let parts =
                [&id.to_be_bytes()[..], &[0; 6], std::mem::take(&mut start), &encode(headers)]
                    .concat();
            writer.write_all(&data(SYN_STREAM, 0, &parts)).await?;
            // The server drops data that comes before its reply.
            while receiver.frame().await?.stream != SYN_REPLY {}
        }
        Ok((Sender(Mutex::new(writer)), receiver))
    };
    tokio::time::timeout(OPEN_TIMEOUT, opening).await?
}

async fn upgrade(url: &str, protocol: &str) -> io::Result<(OwnedWriteHalf, Receiver)> {
    let plain = url.strip_prefix("http:").unwrap_or(url).strip_prefix("//");
    let Some((host, path)) = plain.and_then(|rest| rest.split_once('/')) else {
        return Err(io::Error::other("the runtime's streaming server must serve plain HTTP"));
    };
    let socket = TcpStream::connect(host).await?;
    socket.set_nodelay(true)?;
    let (reader, mut writer) = socket.into_split();
    let request = format!(
        "POST /{path} HTTP/1.1\r\nHost: {host}\r\nConnection: Upgrade\r\nUpgrade: SPDY/3.1\r\n\
         X-Stream-Protocol-Version: {protocol}\r\nContent-Length: 0\r\n\r\n"
    );
    writer.write_all(request.as_bytes()).await?;
    let (mut reader, mut head) = (BufReader::new(reader), String::new());
    while !head.ends_with("\r\n\r\n") {
        head.push(reader.read_u8().await?.into());
        if head.len() > MAX_HEAD_BYTES {
            return Err(malformed("HTTP response"));
        }
    }
    match head.lines().next().unwrap_or_default() {
        line if line.starts_with("HTTP/1.1 101") => Ok((writer, Receiver(Box::new(reader)))),
        line => Err(io::Error::other(format!("the runtime's streaming server returned {line}"))),
    }
}

impl Sender {
    /// No bytes end the stream.
    pub async fn send(&self, stream: u32, bytes: &[u8]) -> io::Result<()> {
        let flags = if bytes.is_empty() { FIN } else { 0 };
        self.0.lock().await.write_all(&data(stream, flags, bytes)).await
    }

    /// Sends all input and its end. The receiver reports a lost connection.
    pub async fn copy(&self, stream: u32, input: &mut (dyn AsyncRead + Send + Unpin)) {
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let read = input.read(&mut chunk).await.unwrap_or(0);
            if self.send(stream, &chunk[..read]).await.is_err() || read == 0 {
                return;
            }
        }
    }
}

impl Receiver {
    pub async fn chunk(&mut self) -> io::Result<Chunk> {
        loop {
            let frame = self.frame().await?;
            match (frame.stream, frame.bytes.first_chunk()) {
                (0..=STREAM_MASK, _) => return Ok(frame),
                (RST_STREAM, Some(id)) => {
                    return Ok(Chunk {
                        stream: u32::from_be_bytes(*id),
                        bytes: vec![],
                        is_last: true,
                    });
                }
                _ => {}
            }
        }
    }

    /// A control frame has its type in place of a stream.
    async fn frame(&mut self) -> io::Result<Chunk> {
        let (stream, second) = (self.0.read_u32().await?, self.0.read_u32().await?);
        let mut bytes = Vec::new();
        read_payload(&mut self.0, u64::from(second & 0x00ff_ffff), &mut bytes).await?;
        Ok(Chunk { stream, bytes, is_last: (second >> 24) as u8 & FIN != 0 })
    }
}
