//! Replaces the `:authority` of HTTP/2 requests before hyper reads them.
//!
//! Many Go clients send the socket's path there, for which hyper resets the stream. The replacement is never
//! longer than the original. So the server's HPACK table keeps all entries that the client's has, at the same
//! indices, and nothing has to be decoded.

use std::io;
use std::ops::Range;

use bytes::Bytes;
use http_server::hpack::{AUTHORITY, literals};
use tokio::io::{AsyncRead, AsyncReadExt};
use tokio::net::unix::OwnedReadHalf;
use tokio_util::io::StreamReader;

const PREFACE_BYTES: usize = 24;
/// Length, type, flags and stream of a frame.
const HEAD_BYTES: usize = 9;
/// The protocol's default, which the server does not raise.
const MAX_PAYLOAD_BYTES: usize = 16 << 10;
const HEADERS: u8 = 1;
/// A string of one letter.
const REPLACEMENT: [u8; 2] = [1, b'a'];

pub(super) fn replacing(socket: OwnedReadHalf) -> impl AsyncRead + Send + Unpin {
    let parts = futures::stream::try_unfold((socket, true), |(mut socket, is_first)| async move {
        let mut part = vec![0; if is_first { PREFACE_BYTES } else { HEAD_BYTES }];
        socket.read_exact(&mut part).await?;
        if !is_first {
            let length = u32::from_be_bytes([0, part[0], part[1], part[2]]) as usize;
            if length > MAX_PAYLOAD_BYTES {
                return Err(io::Error::from(io::ErrorKind::InvalidData));
            }
            part.resize(HEAD_BYTES + length, 0);
            socket.read_exact(&mut part[HEAD_BYTES..]).await?;
            replace(&mut part);
        }
        Ok(Some((Bytes::from(part), (socket, false))))
    });
    StreamReader::new(Box::pin(parts))
}

fn replace(frame: &mut Vec<u8>) {
    if frame[3] == HEADERS
        && let Some(value) = find(frame).filter(|value| value.len() >= REPLACEMENT.len())
    {
        frame.splice(value, REPLACEMENT);
        let length = (frame.len() - HEAD_BYTES) as u32;
        frame[..3].copy_from_slice(&length.to_be_bytes()[1..]);
    }
}

/// The place of a literal authority in a frame of headers, with its length.
fn find(frame: &[u8]) -> Option<Range<usize>> {
    let found =
        literals(frame[4], &frame[HEAD_BYTES..]).find(|literal| literal.name == AUTHORITY)?;
    Some(HEAD_BYTES + found.string.start..HEAD_BYTES + found.string.end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_literal_authority_is_replaced() {
        let long = [&b"\x41\x7f\x03"[..], &[b'/'; 130]].concat();
        let rows: [(u8, &[u8], &[u8]); 6] = [
            (HEADERS, b"\x83\x44\x02/A\x41\x03/k/\x86", b"\x83\x44\x02/A\x41\x01a\x86"),
            (HEADERS, b"\x20\x00\x01n\x01v\x01\x82//", b"\x20\x00\x01n\x01v\x01\x01a"),
            (HEADERS, &long, b"\x41\x01a"),
            (HEADERS, b"\x41\x00", b"\x41\x00"),
            (HEADERS, b"\x41\x09/k", b"\x41\x09/k"),
            (0, b"\x41\x02/k", b"\x41\x02/k"),
        ];
        for (kind, sent, expected) in rows {
            let frame = |block: &[u8]| {
                [&[0, 0, block.len() as u8, kind, 4, 0, 0, 0, 1][..], block].concat()
            };
            let mut replaced = frame(sent);
            replace(&mut replaced);
            assert_eq!(replaced, frame(expected));
        }
    }
}
