//! HTTP/2 through the proxy's escaping of request targets: hyper reads the same requests and bodies with and without
//! it, for any split into reads, apart from those that it refuses without.
//!
//! Each input is also tried as a path in HPACK's Huffman code, which the escaping has to decode as hyper does.

use super::http2::{
    CONTINUATION, DATA, END_HEADERS, END_STREAM, HEADERS, PRIORITY, START, compare, frame, literal,
};
use super::reads;
use super::server::{Request, serve};
use crate::escaping;

pub const FINDINGS: &[&[u8]] = &[];

const ESCAPES: [(&str, &str); 4] = [("\"", "%22"), ("<", "%3C"), (">", "%3E"), ("`", "%60")];
/// `:method: POST`, `:scheme: http` and `:authority: h`.
const POST: &[u8] = b"\x83\x86\x01\x01h";
/// The representations of `:path` and `age` that do not enter the dynamic table.
const PATH: &[u8] = b"\x04";
const AGE: &[u8] = b"\x0f\x06";

pub fn run(input: &[u8]) -> Option<()> {
    let (reads, sent) = reads::split(input)?;
    let is_escaped = |request: &Request| unescaped(&request.target) != request.target;
    let requests = compare(reads, sent, escaping, is_escaped);
    check_coded_path(sent).or((!requests.is_empty()).then_some(()))
}

/// Sends the same bytes as the path and as an ordinary header, which only hyper decodes.
fn check_coded_path(coded: &[u8]) -> Option<()> {
    let length = u8::try_from(coded.len()).ok().filter(|length| *length < 0x7f)?;
    let string = [&[0x80 | length], coded].concat();
    let block = [POST, PATH, &string, AGE, &string].concat();
    let stream = [START, &frame(HEADERS, END_HEADERS | END_STREAM, 1, &block)].concat();
    let request = serve(&[&stream], escaping).requests.pop()?;
    let path = str::from_utf8(&request.fields[0].1).ok().filter(|path| path.starts_with('/'))?;
    let path = path.split('#').next()?;
    assert_eq!(unescaped(&request.target), format!("http://h{}", unescaped(path)));
    Some(())
}

fn unescaped(target: &str) -> String {
    ESCAPES.iter().fold(target.to_owned(), |text, (plain, escape)| text.replace(escape, plain))
}

pub fn examples() -> Vec<Vec<u8>> {
    let quoted = [POST, &literal(PATH, "/<?a=\"b\""), &literal(b"\x40\x01x", "\"")].concat();
    // The last byte refers to the header that `quoted` has added to the dynamic table.
    let plain = [POST, &literal(PATH, "/"), b"\xbe"].concat();
    let (start, rest) = quoted.split_at(quoted.len() - 2);
    let whole = END_HEADERS | END_STREAM;
    let streams = [
        [frame(HEADERS, END_HEADERS, 1, &quoted), frame(DATA, END_STREAM, 1, &quoted)].concat(),
        [frame(HEADERS, whole, 1, &quoted), frame(HEADERS, whole, 3, &plain)].concat(),
        [frame(HEADERS, END_STREAM, 1, start), frame(CONTINUATION, END_HEADERS, 1, rest)].concat(),
        frame(HEADERS, whole | PRIORITY, 1, &[&[0, 0, 0, 0, 9], &quoted[..]].concat()),
        frame(HEADERS, whole, 1, &[b"\x82\x86\x01\x01h\x04\x9f", CURL_PATH].concat()),
        CURL_PATH.to_vec(),
    ];
    streams.iter().map(|stream| [&[0], &stream[..]].concat()).collect()
}

/// `/api/v1/query?query=up{job="node"}>0`, as curl 7.88 sends it.
const CURL_PATH: &[u8] = b"\x60\x75\x99\x8e\xe1\x63\xb5\xa5\xb3\xd7\xf9\xda\xd2\xd9\xea\x0b\
    \x6b\xff\xfd\xd0\xf1\xc1\xfc\xd4\x79\x0b\xfc\xff\xfb\xff\x60";
