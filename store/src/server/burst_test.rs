//! Tests of bursts on one connection. The frames are written by hand and all at once, so the server reads
//! them before it runs any request, as it does after a stall.

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

use super::testing::Served;

const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const PING: u8 = 6;
const GOAWAY: u8 = 7;
const END_HEADERS: u8 = 4;
const CANCEL: [u8; 4] = [0, 0, 0, 8];

fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

fn call(stream: u32, path: &str) -> Vec<u8> {
    // HPACK: POST and http from the static table, then literals with its names :path and content-type.
    let head = [0x83, 0x86, 0x04, path.len() as u8];
    let block = [&head, path.as_bytes(), &[0x0f, 0x10, 16], b"application/grpc"].concat();
    frame(HEADERS, END_HEADERS, stream, &block)
}

/// Sends `frames` and a ping. Returns the reason if the server closes the connection instead of replying.
async fn refusal_of(frames: Vec<u8>) -> Option<String> {
    let served = Served::plain().await;
    let mut socket = TcpStream::connect(served.address).await.expect("the server listens");
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let all = [preface, frame(SETTINGS, 0, 0, &[]), frames, frame(PING, 0, 0, &[0; 8])];
    socket.write_all(&all.concat()).await.expect("the frames are sent");
    let refusal = loop {
        let mut head = [0; 9];
        socket.read_exact(&mut head).await.expect("a frame comes");
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        socket.read_exact(&mut payload).await.expect("the frame is whole");
        match head[3] {
            PING => break None,
            GOAWAY => break Some(String::from_utf8_lossy(&payload[8..]).into_owned()),
            _ => {}
        }
    };
    drop(socket);
    served.stop().await;
    refusal
}

#[tokio::test]
async fn thousands_of_keepalives_may_come_at_once() {
    // A gRPC message of two bytes: the lease with the id 1.
    let keepalives = frame(DATA, 0, 1, &[0, 0, 0, 0, 2, 8, 1]).repeat(8000);
    let frames = [call(1, "/etcdserverpb.Lease/LeaseKeepAlive"), keepalives].concat();
    assert_eq!(refusal_of(frames).await, None);
}

#[tokio::test]
async fn hundreds_of_calls_may_be_cancelled_at_once() {
    let cancelled = (1..1000).step_by(2).flat_map(|stream| {
        [call(stream, "/etcdserverpb.KV/Range"), frame(RST_STREAM, 0, stream, &CANCEL)].concat()
    });
    assert_eq!(refusal_of(cancelled.collect()).await, None);
}
