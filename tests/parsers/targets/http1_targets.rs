//! HTTP/1 through the proxy's escaping of request targets: hyper reads the same requests and bodies with and without
//! it, for any split into reads.
//!
//! Without the escaping, hyper stops at the first target that needs it. So the rest is compared with a copy of the
//! stream in which characters that hyper accepts stand in for the four that it refuses.

use super::reads::{self, Reads};
use super::server::{Request, filtered, serve, unfiltered};
use crate::escaping;

pub const FINDINGS: &[&[u8]] =
    &[b"\x01A-METHOD-THAT-IS-LONGER-THAN-THE-KEPT-START-OF-A-LINE /< HTTP/1.1\r\n\r\n"];

/// Each character, its escape and its stand-in. Only the last row has characters that a header's name may have.
const STAND_INS: [(u8, &str, u8); 4] =
    [(b'"', "%22", b'('), (b'<', "%3C", b'('), (b'>', "%3E", b'('), (b'`', "%60", b'!')];

pub fn run(input: &[u8]) -> Option<()> {
    let (reads, stream) =
        reads::split(input).filter(|(_, stream)| !stream.starts_with(b"PRI *"))?;
    let pieces = reads.cut(stream);
    let with = serve(&pieces, escaping).requests;
    let without = serve(&pieces, unfiltered).requests;
    assert!(with.starts_with(&without), "{with:?} against {without:?}");

    let copy = with_stand_ins(stream);
    let expected = serve(&reads.cut(&copy), unfiltered).requests;
    let expected: Vec<Request> = expected.into_iter().map(comparable).collect();
    let found: Vec<Request> = with.into_iter().map(comparable).collect();
    assert!(expected.starts_with(&found), "{found:?} against {expected:?}");

    if !stream.windows(b"PRI *".len()).any(|part| part == b"PRI *") {
        assert_eq!(filtered(&pieces, escaping), filtered(&Reads::ONE.cut(stream), escaping));
    }
    (!found.is_empty() && found.len() == expected.len()).then_some(())
}

fn with_stand_ins(bytes: &[u8]) -> Vec<u8> {
    let row_of = |byte: u8| STAND_INS.into_iter().find(|(refused, ..)| *refused == byte);
    bytes.iter().map(|&byte| row_of(byte).map_or(byte, |(.., stand_in)| stand_in)).collect()
}

/// Only the target loses its escapes, so that one in any other place is a difference.
fn comparable(request: Request) -> Request {
    let text = |text: &str| String::from_utf8(with_stand_ins(text.as_bytes())).expect("UTF-8");
    let mut target = text(&request.target);
    for (_, escape, stand_in) in STAND_INS {
        target = target.replace(escape, &char::from(stand_in).to_string());
    }
    let fields = request.fields.iter().map(|(name, value)| (text(name), with_stand_ins(value)));
    let mut fields: Vec<_> = fields.collect();
    // Headers are grouped by name, and a stand-in can make two names equal.
    fields.sort();
    let method = text(request.method.as_str()).parse().expect("a method");
    Request { method, target, fields, content: with_stand_ins(&request.content), ..request }
}

/// Bodies and tunnels look like requests, so that any disagreement about the framing changes them.
pub fn examples() -> Vec<Vec<u8>> {
    let inner = "GET /<?\" HTTP/1.1||";
    let streams = [
        "GET /a`b?query=up{job=\"a\"}>0 HTTP/1.1|host: h|etag: \"<\"|||GET /< HTTP/1.0\n\n"
            .to_owned(),
        format!("PUT /?\" HTTP/1.1|Content-Length: 21|expect: 100-continue||{inner}{inner}"),
        format!("PUT http://h/> HTTP/1.1|transfer-encoding: chunked||15|{inner}|1|<|0||{inner}"),
        format!("PUT / HTTP/1.1|transfer-encoding: gzip, chunked||15; a=\"|{inner}|0|a: <||"),
        format!("PUT / HTTP/1.1|content-length: 1|transfer-encoding: chunked||15|{inner}|0||"),
        format!("GET /?\" HTTP/1.1|connection: upgrade|upgrade: websocket||{inner}"),
        format!("CONNECT h:1 HTTP/1.1||HEAD /< HTTP/1.0|connection: keep-alive||{inner}"),
    ];
    let streams = streams.map(|stream| stream.replace('|', "\r\n"));
    let with_seeds = |stream: &String| [0, 9].map(|seed| [&[seed], stream.as_bytes()].concat());
    streams.iter().flat_map(with_seeds).collect()
}
