//! Frames of HTTP/2, and the comparison of hyper's view of them with and without a filter.

use super::reads::Reads;
use super::server::{Filter, Request, filtered, serve, unfiltered};

pub const DATA: u8 = 0;
pub const HEADERS: u8 = 1;
pub const CONTINUATION: u8 = 9;
pub const END_STREAM: u8 = 0x01;
pub const END_HEADERS: u8 = 0x04;
pub const PRIORITY: u8 = 0x20;
/// The preface, and empty settings.
pub const START: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";

#[derive(Debug, PartialEq)]
pub struct Frame<'a> {
    pub kind: u8,
    pub flags: u8,
    pub stream: u32,
    /// The part that has arrived.
    pub payload: &'a [u8],
    pub is_complete: bool,
}

/// The frames whose headers have arrived.
pub fn frames(mut bytes: &[u8]) -> Vec<Frame<'_>> {
    let mut frames = Vec::new();
    while let Some((&[high, middle, low, kind, flags, stream @ ..], rest)) =
        bytes.split_first_chunk::<9>()
    {
        let length = u32::from_be_bytes([0, high, middle, low]) as usize;
        let (payload, rest) = rest.split_at(length.min(rest.len()));
        let stream = u32::from_be_bytes(stream);
        frames.push(Frame { kind, flags, stream, payload, is_complete: payload.len() == length });
        bytes = rest;
    }
    frames
}

pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = u32::try_from(payload.len()).expect("a short payload").to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// A header in HPACK: its representation with the name, and a value of less than 127 bytes.
pub fn literal(name: &[u8], value: &str) -> Vec<u8> {
    [name, &[u8::try_from(value.len()).expect("a short value")], value.as_bytes()].concat()
}

/// Checks that a filter changes only the payloads of HEADERS, and only of requests that hyper refuses without it.
/// `is_repaired` recognizes those. Returns all requests that pass with the filter.
pub fn compare(
    reads: Reads,
    sent: &[u8],
    filter: Filter,
    is_repaired: fn(&Request) -> bool,
) -> Vec<Request> {
    let stream = [START, sent].concat();
    let pieces = reads.cut(&stream);
    let changed = filtered(&pieces, filter);
    let changed = changed.strip_prefix(START).expect("the preface stays");
    assert_eq!(without_headers(changed), without_headers(sent));

    let with = serve(&pieces, filter);
    let without = serve(&pieces, unfiltered);
    // A violation of the protocol on a stream ends the connection only if hyper has accepted that stream.
    if !with.is_closed && !without.is_closed {
        let mut expected = without.requests.iter().peekable();
        for request in &with.requests {
            let is_same = expected.next_if_eq(&request).is_some();
            assert!(
                is_same || is_repaired(request),
                "{request:?} is not in {:?}",
                without.requests
            );
        }
        assert_eq!(expected.next(), None, "it is not in {:?}", with.requests);
    } else if !without.is_closed {
        // Frame by frame, so that a request reaches its handler before the violation ends the connection.
        let mut single = vec![START];
        let mut rest = sent;
        for length in frames(sent).iter().map(|frame| 9 + frame.payload.len()) {
            single.extend(rest.split_off(..length));
        }
        let slowly = serve(&single, filter);
        let is_excused = !slowly.is_closed || slowly.requests.iter().any(is_repaired);
        assert!(
            is_excused || serve(&single, unfiltered).is_closed,
            "the filter ends the connection"
        );
    }
    with.requests
}

fn without_headers(bytes: &[u8]) -> Vec<Frame<'_>> {
    let mut frames = frames(bytes);
    for frame in frames.iter_mut().filter(|frame| frame.kind == HEADERS) {
        frame.payload = &[];
    }
    frames
}
