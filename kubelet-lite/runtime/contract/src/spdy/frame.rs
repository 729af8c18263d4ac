//! Frames of SPDY/3.1.

use std::io;

use tokio::io::{AsyncRead, AsyncReadExt};

/// Size of one read from a process or a socket: the capacity of a pipe.
pub const CHUNK_BYTES: usize = 64 * 1024;

pub type Reader = Box<dyn AsyncRead + Send + Unpin>;

pub const FIN: u8 = 1;
pub const STREAM_MASK: u32 = 0x7fff_ffff;

// The first word of control frames: a flag, the version, the type.
pub const SYN_STREAM: u32 = 0x8003_0001;
pub const SYN_REPLY: u32 = 0x8003_0002;
pub const RST_STREAM: u32 = 0x8003_0003;
pub const PING: u32 = 0x8003_0006;
pub const HEADERS: u32 = 0x8003_0008;

pub fn data(stream: u32, flags: u8, payload: &[u8]) -> Vec<u8> {
    let length = u32::from(flags) << 24 | payload.len() as u32;
    [&stream.to_be_bytes()[..], &length.to_be_bytes(), payload].concat()
}

/// Appends `length` bytes. Memory is taken as they arrive, not as the client announces them.
pub async fn read_payload(reader: &mut Reader, length: u64, to: &mut Vec<u8>) -> io::Result<()> {
    to.reserve(length.min(CHUNK_BYTES as u64) as usize);
    match reader.take(length).read_to_end(to).await? as u64 == length {
        true => Ok(()),
        false => Err(io::ErrorKind::UnexpectedEof.into()),
    }
}

pub fn malformed(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("malformed {what}"))
}
