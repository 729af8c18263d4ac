//! The server's side of gRPC over HTTP/2, for a service with one small unary method.
//!
//! Many device plug-ins send the socket's path as `:authority`, for which hyper resets the stream.
//! With one method, request headers need not be read at all, and so there is no HPACK decoder here.

use std::io;

use bytes::{Bytes, BytesMut};
use percent_encoding::{AsciiSet, CONTROLS, percent_encode};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::UnixStream;

use crate::runtime::grpc::Code;

const PREFACE: &[u8; 24] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// The protocol's default for a frame, and here the limit of a request too.
const MAX_BYTES: usize = 16 << 10;
/// Compression flag and length before a message.
const PREFIX: usize = 5;
/// The longest header value whose length takes one byte.
const MAX_VALUE_BYTES: usize = 126;
/// The setting MAX_CONCURRENT_STREAMS = 1.
const ONE_STREAM: [u8; 6] = [0, 3, 0, 0, 0, 1];

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const SETTINGS: u8 = 4;
const PING: u8 = 6;

const ACK: u8 = 1;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;

/// Answers each request with an empty message or the handler's error, until the connection ends.
pub async fn serve(
    mut socket: UnixStream,
    handle: impl Fn(Bytes) -> Result<(), String>,
) -> io::Result<()> {
    socket.write_all(&frame(SETTINGS, 0, 0, &ONE_STREAM)).await?;
    let (mut preface, mut request) = ([0; PREFACE.len()], BytesMut::new());
    socket.read_exact(&mut preface).await?;
    loop {
        let (head, flags, stream) =
            (socket.read_u32().await?, socket.read_u8().await?, socket.read_u32().await?);
        let (length, kind) = ((head >> 8) as usize, head as u8);
        if preface != *PREFACE || request.len() + length > MAX_BYTES {
            return Err(io::ErrorKind::InvalidData.into());
        }
        let mut payload = vec![0; length];
        socket.read_exact(&mut payload).await?;
        let answer = match (kind, flags) {
            (SETTINGS, 0) => frame(SETTINGS, ACK, 0, &[]),
            (PING, 0) => frame(PING, ACK, 0, &payload),
            (DATA, _) => {
                request.extend(payload);
                let Some(&[flag, length @ ..]) = request.first_chunk::<PREFIX>() else { continue };
                if flag != 0 {
                    return Err(io::Error::other("compressed messages are not supported"));
                }
                if request.len() - PREFIX < u32::from_be_bytes(length) as usize {
                    continue;
                }
                response(stream, handle(request.split().freeze().slice(PREFIX..)))
            }
            _ => continue,
        };
        socket.write_all(&answer).await?;
    }
}

fn response(stream: u32, result: Result<(), String>) -> Vec<u8> {
    const ESCAPED: &AsciiSet = &CONTROLS.add(b'%');
    let head = [header(":status", "200"), header("content-type", "application/grpc")].concat();
    let last = |headers: &[u8]| frame(HEADERS, END_HEADERS | END_STREAM, stream, headers);
    let Err(error) = result else {
        let body = frame(DATA, 0, stream, &[0; PREFIX]);
        return [
            frame(HEADERS, END_HEADERS, stream, &head),
            body,
            last(&header("grpc-status", "0")),
        ]
        .concat();
    };
    let (code, text) = (Code::InvalidArgument as u8, percent_encode(error.as_bytes(), ESCAPED));
    last(
        &[
            head,
            header("grpc-status", &code.to_string()),
            header("grpc-message", &text.to_string()),
        ]
        .concat(),
    )
}

/// A literal field; a long value is cut.
fn header(name: &str, value: &str) -> Vec<u8> {
    let value = &value.as_bytes()[..value.len().min(MAX_VALUE_BYTES)];
    [&[0, name.len() as u8], name.as_bytes(), &[value.len() as u8], value].concat()
}

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}
