//! D-Bus messages, as far as our few calls and one signal need them. Little-endian only. Pure.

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
const ERROR_NAME: u8 = 4;
const DESTINATION: u8 = 6;
const SIGNATURE: u8 = 8;

#[derive(Debug, Default)]
pub struct Message {
    pub kind: u8,
    /// Name of the method, signal or error.
    pub member: String,
    /// Empty for a broadcast.
    pub destination: String,
    pub body: Vec<u8>,
}

pub enum Argument<'a> {
    Text(&'a str),
    Flag(bool),
    /// Properties of a systemd unit.
    Properties(&'a [(&'a str, Variant<'a>)]),
    /// An empty list of further units with their properties.
    NoUnits,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Variant<'a> {
    Number(u64),
    Flag(bool),
    Text(&'a str),
    Texts(&'a [&'a str]),
    Ids(&'a [u32]),
}

impl Variant<'_> {
    fn put(self, bytes: &mut Vec<u8>) {
        match self {
            Self::Number(number) => {
                bytes.extend(b"\x01t\0");
                pad(bytes, 8);
                bytes.extend(number.to_le_bytes());
            }
            Self::Flag(flag) => {
                bytes.extend(b"\x01b\0");
                put_number(bytes, flag.into());
            }
            Self::Text(text) => {
                bytes.extend(b"\x01s\0");
                put_string(bytes, text);
            }
            Self::Texts(texts) => {
                let mut items = Vec::new();
                texts.iter().for_each(|text| put_string(&mut items, text));
                bytes.extend(b"\x02as\0");
                put_number(bytes, items.len() as u32);
                bytes.extend(items);
            }
            Self::Ids(ids) => {
                bytes.extend(b"\x02au\0");
                put_number(bytes, size_of_val(ids) as u32);
                ids.iter().for_each(|id| put_number(bytes, *id));
            }
        }
    }
}

impl Argument<'_> {
    fn signature(&self) -> &'static str {
        match self {
            Self::Text(_) => "s",
            Self::Flag(_) => "b",
            Self::Properties(_) => "a(sv)",
            Self::NoUnits => "a(sa(sv))",
        }
    }

    fn put(&self, body: &mut Vec<u8>) {
        match *self {
            Self::Text(text) => put_string(body, text),
            Self::Flag(flag) => put_number(body, flag.into()),
            Self::Properties(properties) => put_properties(body, properties),
            Self::NoUnits => put_properties(body, &[]),
        }
    }
}

/// A call of `interface.Member` on the object that has the service's name as its path, or on one below, as in
/// `a.b/c`.
pub fn call(serial: u32, service: &str, method: &str, arguments: &[Argument<'_>]) -> Vec<u8> {
    let (interface, member) = method.rsplit_once('.').unwrap_or_default();
    let path = format!("/{}", service.replace('.', "/"));
    let (mut fields, mut body) = (Vec::new(), Vec::new());
    for (code, kind, value) in [
        (PATH, b'o', path.as_str()),
        (INTERFACE, b's', interface),
        (MEMBER, b's', member),
        (DESTINATION, b's', service.split_once('/').map_or(service, |(name, _)| name)),
    ] {
        fields.extend([code, 1, kind, 0]);
        put_string(&mut fields, value);
        pad(&mut fields, 8);
    }
    let signature: String = arguments.iter().map(Argument::signature).collect();
    fields.extend([SIGNATURE, 1, b'g', 0, signature.len() as u8]);
    fields.extend(signature.bytes().chain([0]));
    arguments.iter().for_each(|argument| argument.put(&mut body));
    let numbers = [body.len() as u32, serial, fields.len() as u32].map(u32::to_le_bytes);
    pad(&mut fields, 8);
    [&[b'l', CALL, 0, 1], numbers.as_flattened(), &fields, &body].concat()
}

fn put_number(bytes: &mut Vec<u8>, number: u32) {
    pad(bytes, 4);
    bytes.extend(number.to_le_bytes());
}

fn put_string(bytes: &mut Vec<u8>, text: &str) {
    put_number(bytes, text.len() as u32);
    bytes.extend(text.bytes().chain([0]));
}

fn put_properties(bytes: &mut Vec<u8>, properties: &[(&str, Variant<'_>)]) {
    let mut items = Vec::new();
    for (name, value) in properties {
        pad(&mut items, 8);
        put_string(&mut items, name);
        value.put(&mut items);
    }
    put_number(bytes, items.len() as u32);
    pad(bytes, 8);
    bytes.extend(items);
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
            MEMBER | ERROR_NAME => message.member = string(value)?.to_owned(),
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
        let mut whole = call(1, "a.b", "a.b.Do", &[Argument::Text("x"), Argument::Text("yz")]);
        for length in 0..whole.len() {
            assert!(matches!(take(&mut whole[..length].to_vec()), Ok(None)));
        }
        let message = take(&mut whole).expect("valid").expect("complete");
        assert_eq!((&*message.member, &*message.destination), ("Do", "a.b"));
        assert_eq!(message.body, b"\x01\0\0\0x\0\0\0\x02\0\0\0yz\0");
        assert!(whole.is_empty() && take(&mut vec![b'l'; 16]).is_err());
    }

    #[test]
    fn each_property_begins_at_eight_bytes() {
        let mut body = Vec::new();
        put_properties(&mut body, &[("A", Variant::Ids(&[9])), ("B", Variant::Flag(true))]);
        let expected: [&[u8]; 3] = [
            b"\x28\0\0\0\0\0\0\0",
            b"\x01\0\0\0A\0\x02au\0\0\0\x04\0\0\0\x09\0\0\0\0\0\0\0",
            b"\x01\0\0\0B\0\x01b\0\0\0\0\x01\0\0\0",
        ];
        assert_eq!(body, expected.concat());
    }

    #[test]
    fn texts_are_padded_between_each_other_only() {
        let mut bytes = Vec::new();
        Variant::Texts(&["a", "bc"]).put(&mut bytes);
        assert_eq!(bytes, b"\x02as\0\x0f\0\0\0\x01\0\0\0a\0\0\0\x02\0\0\0bc\0");
    }

    #[test]
    fn arrays_of_structures_begin_at_eight_bytes_even_if_empty() {
        let arguments = [
            Argument::Properties(&[("A", Variant::Number(7))]),
            Argument::NoUnits,
            Argument::Flag(true),
        ];
        let message = take(&mut call(1, "a.b", "a.b.Do", &arguments)).unwrap().unwrap();
        let expected: [&[u8]; 5] = [
            b"\x18\0\0\0\0\0\0\0",
            b"\x01\0\0\0A\0\x01t\0\0\0\0\0\0\0\0",
            b"\x07\0\0\0\0\0\0\0",
            b"\0\0\0\0\0\0\0\0",
            b"\x01\0\0\0",
        ];
        assert_eq!(message.body, expected.concat());
    }
}
