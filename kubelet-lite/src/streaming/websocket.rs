//! WebSocket messages (RFC 6455), and Kubernetes' channels in them: the first byte is the number.

use std::io;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use tokio::io::AsyncReadExt;
use tokio::sync::mpsc;

use super::channel::{Channel, Frames, Framing};
use super::session::{Reader, malformed, read_payload};
use crate::runtime::spdy::headers::Headers;

/// Largest message, as upstream.
const MAX_MESSAGE_BYTES: usize = 32 << 20;
const MAX_CONTROL_BYTES: usize = 125;

const TEXT: u8 = 1;
pub const BINARY: u8 = 2;
const CLOSE: u8 = 8;
const PING: u8 = 9;
const NORMAL_CLOSURE: u16 = 1000;

/// Channel of version 5 whose messages name a channel that the client ends.
const HALF_CLOSE: u8 = 255;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Encoding {
    Binary,
    Base64,
}

impl Encoding {
    pub fn encode(self, channel: u8, bytes: &[u8]) -> Vec<u8> {
        match self {
            Self::Binary => frame(BINARY, &[channel], bytes),
            Self::Base64 => frame(TEXT, &[b'0' + channel], STANDARD.encode(bytes).as_bytes()),
        }
    }

    fn decode(self, message: Vec<u8>) -> Option<(u8, Bytes)> {
        let first = *message.first()?;
        match self {
            Self::Binary => Some((first, Bytes::from(message).slice(1..))),
            Self::Base64 => {
                Some((first.checked_sub(b'0')?, STANDARD.decode(&message[1..]).ok()?.into()))
            }
        }
    }
}

/// A channel that exists from the start of a connection.
pub struct Planned {
    pub number: u8,
    pub headers: Headers,
    /// The server's first message on it.
    pub greeting: Option<Vec<u8>>,
}

pub fn frame(opcode: u8, prefix: &[u8], payload: &[u8]) -> Vec<u8> {
    let length = prefix.len() + payload.len();
    let wide = (length as u64).to_be_bytes();
    let (short, extended) = match length {
        0..=125 => (length as u8, &wide[8..]),
        126..=0xffff => (126, &wide[6..]),
        _ => (127, &wide[..]),
    };
    [&[0x80 | opcode, short][..], extended, prefix, payload].concat()
}

pub fn close_frame() -> Vec<u8> {
    frame(CLOSE, &[], &NORMAL_CLOSURE.to_be_bytes())
}

/// Opens the channels, then hands them their messages until the client leaves.
pub async fn receive(
    mut reader: Reader,
    frames: &Frames,
    opened: mpsc::Sender<Channel>,
    encoding: Encoding,
    planned: Vec<Planned>,
) -> io::Result<()> {
    let mut inputs = Vec::new();
    for Planned { number, headers, greeting } in planned {
        let (channel, input) =
            Channel::new(headers, frames, Framing::WebSocket { channel: number, encoding });
        if let Some(greeting) = greeting {
            channel.outgoing.send(&greeting).await;
        }
        inputs.push((number, input));
        let _ = opened.send(channel).await;
    }
    drop(opened);
    while let Some(message) = next_message(&mut reader, frames).await? {
        let Some((channel, bytes)) = encoding.decode(message) else { continue };
        if channel == HALF_CLOSE {
            inputs.retain(|(number, _)| Some(number) != bytes.first());
        } else if let Some((_, input)) = inputs.iter().find(|(number, _)| *number == channel) {
            let _ = input.send(bytes).await; // Dropped if nobody reads it any more.
        }
    }
    Ok(())
}

/// The next message, or `None` if the client closes the connection. Answers pings.
pub async fn next_message(reader: &mut Reader, frames: &Frames) -> io::Result<Option<Vec<u8>>> {
    const PONG: u8 = 10;
    let mut message = Vec::new();
    loop {
        let first = reader.read_u8().await?;
        let (is_final, opcode) = (first & 0x80 != 0, first & 0x0f);
        if opcode < CLOSE {
            read_masked(reader, MAX_MESSAGE_BYTES, &mut message).await?;
            if is_final {
                return Ok(Some(message));
            }
            continue;
        }
        let mut payload = Vec::new();
        read_masked(reader, MAX_CONTROL_BYTES, &mut payload).await?;
        match opcode {
            CLOSE => return Ok(None),
            PING => _ = frames.send(frame(PONG, &[], &payload)).await,
            _ => {}
        }
    }
}

/// Appends a frame's payload to `message`, which may grow to `limit`.
async fn read_masked(reader: &mut Reader, limit: usize, message: &mut Vec<u8>) -> io::Result<()> {
    let length = match reader.read_u8().await?.checked_sub(0x80) {
        None => return Err(malformed("WebSocket frame: not masked")),
        Some(126) => u64::from(reader.read_u16().await?),
        Some(127) => reader.read_u64().await?,
        Some(short) => u64::from(short),
    };
    let start = message.len();
    if length > (limit - start) as u64 {
        return Err(malformed("WebSocket message: too long"));
    }
    let mask = reader.read_u32().await?.to_be_bytes();
    read_payload(reader, length, message).await?;
    unmask(&mut message[start..], mask);
    Ok(())
}

/// Sixteen bytes at a time: every byte that `kubectl cp` uploads passes here.
fn unmask(bytes: &mut [u8], mask: [u8; 4]) {
    let wide: [u8; 16] = std::array::from_fn(|at| mask[at % 4]);
    let word = u128::from_ne_bytes(wide);
    let (chunks, rest) = bytes.as_chunks_mut();
    for chunk in chunks {
        *chunk = (u128::from_ne_bytes(*chunk) ^ word).to_ne_bytes();
    }
    rest.iter_mut().zip(wide).for_each(|(byte, mask)| *byte ^= mask);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn masked(first: u8, payload: &[u8]) -> Vec<u8> {
        let mask = [1, 2, 3, 4];
        let bytes = payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask);
        [first, 0x80 | payload.len() as u8].into_iter().chain(mask).chain(bytes).collect()
    }

    #[tokio::test]
    async fn fragments_are_joined_around_a_ping() {
        let sent = [
            masked(2, b"one, "),
            masked(0x89, b"?"),
            masked(0x80, b"and more than sixteen"),
            masked(0x88, b""),
        ];
        let mut reader: Reader = Box::new(io::Cursor::new(sent.concat()));
        let (frames, mut written) = mpsc::channel(1);
        let message = next_message(&mut reader, &frames).await.unwrap();
        assert_eq!(message.unwrap(), b"one, and more than sixteen");
        assert_eq!(written.try_recv().unwrap(), [0x8a, 1, b'?']);
        assert_eq!(next_message(&mut reader, &frames).await.unwrap(), None);
    }

    #[tokio::test]
    async fn unmasked_and_long_frames_are_refused() {
        let rows: [&'static [u8]; 3] =
            [&[0x82, 1, 0], &[0x89, 0xfe, 0, 126], &[0x82, 0xff, 0xff, 0, 0, 0, 0, 0, 0, 0]];
        for sent in rows {
            let mut reader: Reader = Box::new(sent);
            let error = next_message(&mut reader, &mpsc::channel(1).0).await.unwrap_err();
            assert_eq!(error.kind(), io::ErrorKind::InvalidData, "{sent:?}");
        }
    }

    #[test]
    fn base64_channels_are_digits() {
        assert_eq!(Encoding::Base64.encode(1, b"hi"), b"\x81\x051aGk=");
        assert_eq!(Encoding::Base64.decode(b"0aGk=".to_vec()), Some((0, "hi".into())));
        assert_eq!(Encoding::Binary.decode(Vec::new()), None);
    }
}
