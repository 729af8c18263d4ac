//! The header of the PROXY protocol: it is read to its end and no further, no part of it counts as a header, and its
//! client is read back from a line that names it.

use std::net::SocketAddr;

use super::server::at_once;
use crate::proxy_protocol::read;

pub const FINDINGS: &[&[u8]] = &[];

const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";

pub fn run(input: &[u8]) -> Option<()> {
    let (client, length) = parse(input)?;
    let expected = match input.strip_prefix(SIGNATURE) {
        Some(rest) => SIGNATURE.len() + 4 + usize::from(u16::from_be_bytes([rest[2], rest[3]])),
        None => input.iter().position(|byte| *byte == b'\n').expect("a line") + 1,
    };
    assert_eq!(length, expected);
    assert_eq!(parse(&input[..length - 1]), None);

    let family = if client.is_ipv4() { "TCP4" } else { "TCP6" };
    let line = format!("PROXY {family} {0} {0} {1} 80\r\n", client.ip(), client.port());
    assert_eq!(parse(line.as_bytes()), Some((client, line.len())));
    Some(())
}

/// The client, and the number of bytes that were read.
fn parse(input: &[u8]) -> Option<(SocketAddr, usize)> {
    let mut rest = input;
    let client = at_once(read(&mut rest)).ok()?;
    Some((client, input.len() - rest.len()))
}

pub fn examples() -> Vec<Vec<u8>> {
    let headers = [
        b"PROXY TCP4 192.0.2.7 192.0.2.1 5 80\r\n".to_vec(),
        b"PROXY TCP6 ::ffff:192.0.2.7 2001:db8::1 5 80\r\n".to_vec(),
        b"PROXY UNKNOWN\r\n".to_vec(),
        [SIGNATURE, &[0x21, 0x11, 0, 16, 192, 0, 2, 7, 192, 0, 2, 1, 1, 0, 0, 80, 4, 0, 1, 0]]
            .concat(),
        [SIGNATURE, &[0x21, 0x21, 0, 36], &[1; 36]].concat(),
        [SIGNATURE, &[0x20, 0, 0, 0]].concat(),
    ];
    headers.iter().map(|header| [&header[..], b"GET / HTTP/1.1\r\n"].concat()).collect()
}
