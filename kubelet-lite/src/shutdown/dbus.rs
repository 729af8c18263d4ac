//! D-Bus messages, as far as four calls with string arguments and one signal need them. A library
//! would bring dozens of crates, or libdbus. Little-endian only. Pure.

use std::io;

/// Order, type, flags, version, length of the body, serial, length of the fields.
const FIXED_BYTES: usize = 16;
const MAX_MESSAGE_BYTES: usize = 1 << 20;

const CALL: u8 = 1;
pub const RETURN: u8 = 2;
pub const ERROR: u8 = 3;
pub const SIGNAL: u8 = 4;

const PATH: u8 = 1;
const INTERFACE: u8 = 2;
const MEMBER: u8 = 3;
const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;

#[derive(Debug, Default)]
pub struct Message {
    pub kind: u8,
    pub member: String,
    /// Empty for a broadcast.
    pub destination: String,
    pub body: Vec<u8>,
}

/// A call of `interface.Member` on the object that has the service's name as its path.
pub fn call(serial: u32, service: &str, method: &str, arguments: &[&str]) -> Vec<u8> {
    let (interface, member) = method.rsplit_once('.').unwrap_or_default();
    let path = format!("/{}", service.replace('.', "/"));
    let (mut fields, mut body) = (Vec::new(), Vec::new());
    for (code, kind, value) in [
        (PATH, b'o', path.as_str()),
        (INTERFACE, b's', interface),
        (MEMBER, b's', member),
        (DESTINATION, b's', service),
    ] {
        fields.extend([code, 1, kind, 0]);
        put_string(&mut fields, value);
        pad(&mut fields, 8);
    }
    fields.extend([SIGNATURE, 1, b'g', 0, arguments.len() as u8]);
    fields.extend(arguments.iter().map(|_| b's').chain([0]));
    arguments.iter().for_each(|argument| put_string(&mut body, argument));
    let numbers = [body.len() as u32, serial, fields.len() as u32].map(u32::to_le_bytes);
    pad(&mut fields, 8);
    [&[b'l', CALL, 0, 1], numbers.as_flattened(), &fields, &body].concat()
}

fn put_string(bytes: &mut Vec<u8>, text: &str) {
    pad(bytes, 4);
    bytes.extend((text.len() as u32).to_le_bytes());
    bytes.extend(text.bytes().chain([0]));
}

fn pad(bytes: &mut Vec<u8>, alignment: usize) {
    bytes.resize(bytes.len().next_multiple_of(alignment), 0);
}

/// Takes the first message off the buffer, if it is complete.
pub fn take(buffer: &mut Vec<u8>) -> io::Result<Option<Message>> {
    let (Some(body), Some(fields)) = (number(buffer, 4), number(buffer, 12)) else {
        return Ok(None);
    };
    let invalid = || io::Error::other("a D-Bus message cannot be read");
    if buffer[0] != b'l' || body.max(fields) > MAX_MESSAGE_BYTES {
        return Err(invalid());
    }
    let start = FIXED_BYTES + fields.next_multiple_of(8);
    let Some(content) = buffer.get(start..start + body) else { return Ok(None) };
    let header = header(&buffer[FIXED_BYTES..][..fields]).ok_or_else(invalid)?;
    let message = Message { kind: buffer[1], body: content.to_vec(), ..header };
    buffer.drain(..start + body);
    Ok(Some(message))
}

fn header(mut fields: &[u8]) -> Option<Message> {
    let mut message = Message::default();
    while let [code, 1, kind, 0, value @ ..] = fields {
        let length = match kind {
            b'u' => 4,
            b'g' => usize::from(*value.first()?) + 2,
            b's' | b'o' => string(value)?.len() + 5,
            _ => return None,
        };
        match *code {
            MEMBER => message.member = string(value)?.to_owned(),
            DESTINATION => message.destination = string(value)?.to_owned(),
            _ => {}
        }
        fields = fields.get((4 + length).next_multiple_of(8)..).unwrap_or_default();
    }
    fields.is_empty().then_some(message)
}

pub fn string(bytes: &[u8]) -> Option<&str> {
    std::str::from_utf8(bytes.get(4..)?.get(..number(bytes, 0)?)?).ok()
}

fn number(bytes: &[u8], offset: usize) -> Option<usize> {
    u32::from_le_bytes(*bytes.get(offset..)?.first_chunk()?).try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_taken_when_it_is_complete() {
        let mut whole = call(1, "a.b", "a.b.Do", &["x", "yz"]);
        for length in 0..whole.len() {
            assert!(matches!(take(&mut whole[..length].to_vec()), Ok(None)));
        }
        let message = take(&mut whole).expect("valid").expect("complete");
        assert_eq!((&*message.member, &*message.destination), ("Do", "a.b"));
        assert_eq!(message.body, b"\x01\0\0\0x\0\0\0\x02\0\0\0yz\0");
        assert!(whole.is_empty() && take(&mut vec![b'l'; 16]).is_err());
    }
}
