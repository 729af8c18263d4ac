//! Frames of RFC 6455: writing the server's, reading the client's.

use std::io::{Error, ErrorKind, Result};

use tokio::io::{AsyncRead, AsyncReadExt};

/// Maximum payload of a control frame, by the RFC.
const MAX_CONTROL: u64 = 125;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Opcode {
    Text = 1,
    Binary = 2,
    Close = 8,
    Ping = 9,
    Pong = 10,
}

/// Head of an unfragmented frame of the server, which is not masked.
pub fn head(opcode: Opcode, length: usize) -> Vec<u8> {
    let mut head = vec![0x80 | opcode as u8];
    match length {
        0..=125 => head.push(length as u8),
        126..=0xffff => {
            head.push(126);
            head.extend_from_slice(&(length as u16).to_be_bytes());
        }
        _ => {
            head.push(127);
            head.extend_from_slice(&(length as u64).to_be_bytes());
        }
    }
    head
}

/// The client's frames that matter to a server which only sends.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum FromClient {
    Ping(Vec<u8>),
    Close,
}

/// Reads up to the next frame that matters. Messages are read and dropped. An error means that the
/// client has left or does not speak the protocol.
pub async fn next(socket: &mut (impl AsyncRead + Unpin)) -> Result<FromClient> {
    loop {
        let [first, second] = read(socket).await?;
        let length = match second & 0x7f {
            126 => u64::from(u16::from_be_bytes(read(socket).await?)),
            127 => u64::from_be_bytes(read(socket).await?),
            short => u64::from(short),
        };
        if second & 0x80 == 0 {
            return Err(Error::new(ErrorKind::InvalidData, "a client's frame is not masked"));
        }
        let mask: [u8; 4] = read(socket).await?;
        let is_control = first & 0x08 != 0;
        if !is_control {
            tokio::io::copy(&mut socket.take(length), &mut tokio::io::sink()).await?;
            continue;
        }
        if length > MAX_CONTROL {
            return Err(Error::new(ErrorKind::InvalidData, "a control frame is too long"));
        }
        let mut payload = vec![0; length as usize];
        socket.read_exact(&mut payload).await?;
        payload.iter_mut().zip(mask.iter().cycle()).for_each(|(byte, mask)| *byte ^= mask);
        match first & 0x0f {
            opcode if opcode == Opcode::Close as u8 => return Ok(FromClient::Close),
            opcode if opcode == Opcode::Ping as u8 => return Ok(FromClient::Ping(payload)),
            _ => {}
        }
    }
}

async fn read<const N: usize>(socket: &mut (impl AsyncRead + Unpin)) -> Result<[u8; N]> {
    let mut bytes = [0; N];
    socket.read_exact(&mut bytes).await?;
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn client_frame(opcode: u8, payload: &[u8]) -> Vec<u8> {
        let mask = [1, 2, 3, 4];
        let mut frame = vec![0x80 | opcode];
        match u8::try_from(payload.len()) {
            Ok(short @ 0..=125) => frame.push(0x80 | short),
            _ => {
                frame.push(0x80 | 126);
                frame.extend_from_slice(&(payload.len() as u16).to_be_bytes());
            }
        }
        frame.extend_from_slice(&mask);
        frame.extend(payload.iter().zip(mask.iter().cycle()).map(|(byte, mask)| byte ^ mask));
        frame
    }

    #[test]
    fn heads_have_the_shortest_length() {
        for (length, expected) in [
            (0, &[0x81, 0][..]),
            (125, &[0x81, 125]),
            (126, &[0x81, 126, 0, 126]),
            (0x1_0000, &[0x81, 127, 0, 0, 0, 0, 0, 1, 0, 0]),
        ] {
            assert_eq!(head(Opcode::Text, length), expected);
        }
    }

    #[tokio::test]
    async fn only_pings_and_the_end_matter() {
        let sent = [
            client_frame(1, &[b'x'; 300]),
            client_frame(10, b"pong"),
            client_frame(9, b"are you there"),
            client_frame(8, &[3, 232]),
        ]
        .concat();
        let mut socket = sent.as_slice();
        assert_eq!(next(&mut socket).await.unwrap(), FromClient::Ping(b"are you there".to_vec()));
        assert_eq!(next(&mut socket).await.unwrap(), FromClient::Close);
        assert_eq!(next(&mut socket).await.unwrap_err().kind(), ErrorKind::UnexpectedEof);
    }

    #[tokio::test]
    async fn malformed_frames_are_errors() {
        let long = client_frame(9, &[0; 126]);
        for sent in [&[0x81, 1, b'x'][..], &long] {
            let error = next(&mut &*sent).await.unwrap_err();
            assert_eq!(error.kind(), ErrorKind::InvalidData);
        }
    }
}
