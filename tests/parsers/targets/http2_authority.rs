//! HTTP/2 through the repair of old etcdctl's `:authority`: hyper reads the same requests and bodies with and without
//! it, for any split into reads, apart from those that it refuses without.

use std::sync::LazyLock;
use std::time::Duration;

use tokio::runtime::{Builder, Runtime};

use super::http2::{DATA, END_HEADERS, END_STREAM, HEADERS, compare, frame, literal};
use super::reads;
use super::server::Request;
use crate::Socket;

#[path = "../../../lib/http/server/src/connection/preface.rs"]
mod preface;

pub const FINDINGS: &[&[u8]] =
    &[b"\0\0\0\x17\x01\x05\0\0\0\x01\x82\x86\x01\x01h\x04\x10/?DATA=http://ab"];

/// The stream has a timer, which never runs here.
static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Builder::new_current_thread().enable_time().build().expect("a runtime"));

pub fn run(input: &[u8]) -> Option<()> {
    let (reads, sent) = reads::split(input)?;
    let _context = RUNTIME.enter();
    let is_repaired = |request: &Request| {
        let authority = request.target.split_once("://").map_or(&*request.target, |(_, rest)| rest);
        authority.starts_with("httpB--")
    };
    (!compare(reads, sent, repairing, is_repaired).is_empty()).then_some(())
}

fn repairing(socket: Box<dyn Socket>) -> Box<dyn Socket> {
    Box::new(relay::Buffered::new(preface::PrefaceStream::new(socket, Duration::MAX, true)))
}

pub fn examples() -> Vec<Vec<u8>> {
    let plain = literal(b"\x41", "http://127.0.0.1:2379");
    let coded = b"\x41\x8c\x9d\x29\xae\xe3\x0c\x04\x4e\xae\x05\xc0\xb8\x7f".to_vec();
    let connection = |authority: Vec<u8>| {
        let path = literal(b"\x04", "/?url=http://a");
        let first = frame(HEADERS, END_HEADERS, 1, &[b"\x83\x86", &authority[..], &path].concat());
        // The last byte refers to the authority in the dynamic table.
        let second = frame(HEADERS, END_HEADERS | END_STREAM, 3, b"\x82\x86\x84\xbe");
        [vec![0], first, frame(DATA, END_STREAM, 1, &authority), second].concat()
    };
    [plain, coded, literal(b"\x41", "h")].map(connection).into()
}
