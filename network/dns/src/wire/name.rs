//! Domain names.

use std::fmt::{self, Write};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;
use std::sync::Arc;

const MAX_LABEL: usize = 63;
/// Greatest size of a name in a message.
pub(super) const MAX_SIZE: usize = 255;

/// A valid absolute name, as text with a final dot. Dots within a label, and all else that means
/// something in a zone file or a log line, are written `\DDD`: every dot separates labels.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct Name(Arc<str>);

impl Name {
    pub fn root() -> Self {
        Self(".".into())
    }

    /// The name of labels that [`push_label`] has written.
    pub(super) fn of_labels(text: &str) -> Self {
        if text.is_empty() { Self::root() } else { Self(text.into()) }
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    pub fn is_root(&self) -> bool {
        self.0.len() == 1
    }

    pub fn to_lowercase(&self) -> Self {
        match self.0.bytes().any(|byte| byte.is_ascii_uppercase()) {
            true => Self(self.0.to_ascii_lowercase().into()),
            false => self.clone(),
        }
    }

    /// `labels` in front of this name.
    pub fn child(&self, labels: &str) -> Result<Self, String> {
        if self.is_root() { labels.parse() } else { format!("{labels}.{self}").parse() }
    }

    /// This name, its parent, and so on up to the root.
    pub fn ancestors(&self) -> impl Iterator<Item = Self> + use<> {
        std::iter::successors(Some(self.clone()), |name| {
            let (label, parent) = name.0.split_once('.')?;
            (!label.is_empty()).then(|| Self::of_labels(parent))
        })
    }

    /// The labels in front of `zone`, without a final dot; `None` outside of it. Case matters.
    pub fn within(&self, zone: &Self) -> Option<&str> {
        let front = self.0.strip_suffix(zone.as_str())?;
        if front.is_empty() || zone.is_root() { Some(front) } else { front.strip_suffix('.') }
    }

    /// The address that a lower-case name under `in-addr.arpa` or `ip6.arpa` stands for.
    pub fn reverse_address(&self) -> Option<IpAddr> {
        if let Some(octets) = self.0.strip_suffix(".in-addr.arpa.") {
            let reversed: Ipv4Addr = octets.parse().ok()?;
            return Some(Ipv4Addr::from_bits(reversed.to_bits().swap_bytes()).into());
        }
        let nibbles = self.0.strip_suffix(".ip6.arpa.").filter(|nibbles| nibbles.len() == 63)?;
        let bits = nibbles.rsplit('.').try_fold(0, |bits, nibble| {
            let value = u128::from_str_radix(nibble, 16).ok().filter(|_| nibble.len() == 1)?;
            Some(bits << 4 | value)
        })?;
        Some(Ipv6Addr::from_bits(bits).into())
    }
}

impl FromStr for Name {
    type Err = String;

    /// The final dot is optional.
    fn from_str(text: &str) -> Result<Self, String> {
        if text == "." {
            return Ok(Self::root());
        }
        let (mut name, mut bytes, mut size) = (String::new(), Vec::new(), 1);
        for label in text.strip_suffix('.').unwrap_or(text).split('.') {
            bytes.clear();
            unescape(label, &mut bytes);
            size += 1 + bytes.len();
            if bytes.is_empty() || bytes.len() > MAX_LABEL || size > MAX_SIZE {
                return Err(format!(
                    "{text:?} is not a domain name: a label has 1 to 63 characters, a name 253 at most"
                ));
            }
            push_label(&mut name, &bytes);
        }
        Ok(Self::of_labels(&name))
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

pub(super) fn push_label(name: &mut String, label: &[u8]) {
    for &byte in label {
        if byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_' | b'*' | b'/') {
            name.push(char::from(byte));
        } else {
            let _ = write!(name, "\\{byte:03}");
        }
    }
    name.push('.');
}

/// Appends the bytes of text with the escapes `\DDD` and `\X`.
pub(super) fn unescape(mut text: &str, bytes: &mut Vec<u8>) {
    while let Some((plain, rest)) = text.split_once('\\') {
        bytes.extend_from_slice(plain.as_bytes());
        let (byte, length) = match rest.get(..3).and_then(|digits| digits.parse().ok()) {
            Some(byte) => (Some(byte), 3),
            None if rest.starts_with('\\') => (Some(b'\\'), 1),
            None => (None, 0),
        };
        bytes.extend(byte);
        text = &rest[length..];
    }
    bytes.extend_from_slice(text.as_bytes());
}
