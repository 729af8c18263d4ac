//! Limits of listeners and their connections, tried with requests that are written by hand.

use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

use tests::{Process, Up, coracle, eventually, free_port, request};

const TIMEOUT: Duration = Duration::from_secs(60);

const HEADERS: u8 = 1;
const RST_STREAM: u8 = 3;
const SETTINGS: u8 = 4;
const WINDOW_UPDATE: u8 = 8;
const END_STREAM: u8 = 1;
const END_HEADERS: u8 = 4;
const REFUSED_STREAM: [u8; 4] = [0, 0, 0, 7];

#[test]
fn the_api_bounds_heads_and_concurrent_requests() {
    let port = free_port();
    let _cluster = Up::bare().arg(format!("--insecure-port={port}")).start();
    let address = format!("127.0.0.1:{port}");
    let start = format!("GET /version HTTP/1.1\r\nHost: {address}\r\n");
    let with_headers = |count: usize| format!("{start}{}\r\n", "A: b\r\n".repeat(count - 1));
    // It ends at the limit: bytes that the server leaves unread would reset the connection.
    let unfinished = format!("{start}A: {}", "b".repeat((1028 << 10) - start.len() - 3));
    for (head, code) in [
        (with_headers(1000), "200"),
        (format!("{start}A: {}\r\n\r\n", "b".repeat(1 << 20)), "200"),
        (with_headers(1001), "431"),
        (unfinished, "431"),
        (format!("GET /{} HTTP/1.1\r\n\r\n", "x".repeat(65_534)), "414"),
    ] {
        let (mut stream, mut line) = (connect(&address), [0; 12]);
        stream.write_all(head.as_bytes()).expect("sent");
        stream.read_exact(&mut line).expect("an answer");
        assert_eq!(String::from_utf8_lossy(&line[9..]), code, "a head of {} bytes", head.len());
    }

    let watch = [(":method", "GET"), (":path", "/api/v1/pods?watch=true")];
    assert_eq!(accepted_requests(&address, &watch, END_STREAM, 251), 250);
}

#[test]
fn the_store_bounds_nesting_calls_and_unread_requests() {
    let directory = tempfile::tempdir().expect("a directory");
    let address = format!("127.0.0.1:{}", free_port());
    let mut store = coracle();
    store.args(["store", "--log-level=error", "--max-concurrent-streams=3"]);
    store.arg("--data-dir").arg(directory.path().join("store"));
    store.arg(format!("--listen-client-urls=http://{address}"));
    store.arg(format!("--advertise-client-urls=http://{address}"));
    store.arg("--listen-peer-urls=http://127.0.0.1:0");
    let _store = Process::start(store);

    let nested = |levels: usize| {
        let open = r#"{"success":[{"request_txn":"#.repeat(levels);
        let body = format!("{open}{{}}{}", "}]}".repeat(levels));
        request(&address, "POST", "/v3/kv/txn", &[], body.as_bytes())
    };
    eventually("16 levels", || nested(16).is_ok_and(|answer| answer.code == 200));
    for (levels, words) in [(17, "too many operations"), (100, "exceeded max recursion depth")] {
        let refusal = nested(levels).expect("an answer").body;
        assert!(refusal.contains(words), "{levels}: {refusal}");
    }

    let watch = [
        (":method", "POST"),
        (":path", "/etcdserverpb.Watch/Watch"),
        ("content-type", "application/grpc"),
    ];
    assert_eq!(accepted_requests(&address, &watch, 0, 4), 3);

    // HTTP/2 makes the client wait at these windows: setting 4 for a call, and the connection's.
    let mut stream = connect_http2(&address);
    let (_, settings) = next_frame(&mut stream, SETTINGS);
    let window = [&[0, 4][..], &(1_u32 << 20).to_be_bytes()].concat();
    assert!(settings.chunks(6).any(|setting| setting == window), "{settings:?}");
    let increment = (64_u32 << 20) - 65_535;
    assert_eq!(next_frame(&mut stream, WINDOW_UPDATE), (0, increment.to_be_bytes().to_vec()));
}

#[test]
fn a_further_client_of_a_witness_waits_until_another_has_left() {
    let directory = tempfile::tempdir().expect("a directory");
    let mut witness = coracle();
    witness.args(["witness", "--listen=127.0.0.1:0", "--token=0123456789abcdef"]);
    witness.arg("--data-dir").arg(directory.path().join("witness"));
    let witness = Process::start(witness);
    let line = witness.next_line().expect("it says where it listens");
    let address = line.rsplit(' ').next().expect("split gives one part at least");
    let greeted = |_| {
        let mut stream = connect(address);
        stream.read_exact(&mut [0]).expect("a greeting");
        stream
    };
    // The last one is greeted only when the witness has given up on a silent one.
    let mut clients: Vec<TcpStream> = (0..257).map(greeted).collect();
    let has_ended = |stream: &mut TcpStream| {
        stream.set_nonblocking(true).expect("an open socket");
        stream.read_to_end(&mut Vec::new()).is_ok()
    };
    assert!(clients.iter_mut().any(has_ended), "all are served at once");
}

fn connect(address: &str) -> TcpStream {
    let stream = TcpStream::connect(address).expect("it listens");
    stream.set_read_timeout(Some(TIMEOUT)).expect("an open socket");
    stream
}

fn connect_http2(address: &str) -> TcpStream {
    let mut stream = connect(address);
    let preface = [b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec(), frame(SETTINGS, 0, 0, &[])];
    stream.write_all(&preface.concat()).expect("sent");
    stream
}

/// Begins `count` requests that never end on one connection. Returns the number of those before the
/// first that is refused.
fn accepted_requests(address: &str, headers: &[(&str, &str)], flags: u8, count: u32) -> u32 {
    let mut block = Vec::new();
    for (name, value) in [(":scheme", "http"), (":authority", address)].iter().chain(headers) {
        // HPACK: a literal name and value, each shorter than 127 bytes.
        block.push(0);
        for text in [name, value] {
            block.push(text.len() as u8);
            block.extend_from_slice(text.as_bytes());
        }
    }
    let begin = |at: u32| frame(HEADERS, flags | END_HEADERS, 2 * at + 1, &block);
    let mut stream = connect_http2(address);
    stream.write_all(&(0..count).flat_map(begin).collect::<Vec<u8>>()).expect("sent");
    let (id, reason) = next_frame(&mut stream, RST_STREAM);
    assert_eq!(reason, REFUSED_STREAM);
    id / 2
}

fn frame(kind: u8, flags: u8, id: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &id.to_be_bytes(), payload].concat()
}

/// Stream and payload of the next frame of this kind.
fn next_frame(stream: &mut TcpStream, kind: u8) -> (u32, Vec<u8>) {
    loop {
        let mut head = [0; 9];
        stream.read_exact(&mut head).expect("a frame");
        let mut payload = vec![0; u32::from_be_bytes([0, head[0], head[1], head[2]]) as usize];
        stream.read_exact(&mut payload).expect("a whole frame");
        if head[3] == kind {
            return (u32::from_be_bytes([head[5], head[6], head[7], head[8]]), payload);
        }
    }
}
