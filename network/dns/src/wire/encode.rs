//! Messages to bytes. As in CoreDNS, names are compressed only when a message is too large otherwise.

use std::collections::HashMap;
use std::net::IpAddr;

use super::name::unescape;
use super::{Data, Edns, Message, Name, Record, Type, flag};

/// Greatest offset that a compression pointer can hold.
const MAX_POINTER: usize = 0x3fff;

/// Bounds of an encoded message, in bytes.
#[derive(Clone, Copy, Debug)]
pub struct Size {
    /// Larger messages are compressed.
    pub plain: usize,
    /// Larger ones lose their last records and get the flag TC. At least 512.
    pub most: usize,
}

impl Size {
    pub const STREAM: Self = Self { plain: u16::MAX as usize, most: u16::MAX as usize };
}

pub fn encode(message: &Message, size: Size) -> Vec<u8> {
    let mut writer = Writer { bytes: Vec::with_capacity(512), suffixes: None };
    if !writer.message(message, size.plain.min(size.most)) {
        writer.bytes.clear();
        writer.suffixes = Some(HashMap::new());
        writer.message(message, size.most);
    }
    writer.bytes
}

struct Writer<'a> {
    bytes: Vec<u8>,
    /// Offsets of the names written so far, when compressing.
    suffixes: Option<HashMap<&'a str, u16>>,
}

impl<'a> Writer<'a> {
    /// True if all records fit.
    fn message(&mut self, message: &'a Message, most: usize) -> bool {
        self.words(&[message.id, 0, 1, 0, 0, 0]);
        self.name(&message.question.name);
        self.words(&[message.question.kind.0, message.question.class.0]);
        let room = most - message.edns.as_ref().map_or(0, |edns| 11 + options_size(edns));
        let (mut counts, mut fits) = ([0; 3], true);
        let sections = [&message.answers, &message.authorities, &message.additionals];
        for (section, count) in sections.into_iter().zip(&mut counts) {
            if fits {
                *count = section.iter().take_while(|record| self.record(record, room)).count();
                fits = *count == section.len();
            }
        }
        if let Some(edns) = &message.edns {
            self.edns(edns, message.rcode.0);
            counts[2] += 1;
        }
        let truncated = if fits { 0 } else { flag::TRUNCATED };
        self.patch(2, message.flags | truncated | (message.rcode.0 & 0xf));
        for (at, count) in [6, 8, 10].into_iter().zip(counts) {
            self.patch(at, count as u16);
        }
        fits
    }

    /// Writes nothing and returns false if the message would exceed `room`.
    fn record(&mut self, record: &'a Record, room: usize) -> bool {
        let before = self.bytes.len();
        self.name(&record.name);
        self.words(&[record.kind.0, record.class.0]);
        self.bytes.extend(record.ttl.to_be_bytes());
        self.words(&[0]);
        let start = self.bytes.len();
        self.data(&record.data);
        if self.bytes.len() > room {
            self.bytes.truncate(before);
            return false;
        }
        self.patch(start - 2, (self.bytes.len() - start) as u16);
        true
    }

    fn data(&mut self, data: &'a Data) {
        match data {
            Data::Address(IpAddr::V4(address)) => self.bytes.extend(address.octets()),
            Data::Address(IpAddr::V6(address)) => self.bytes.extend(address.octets()),
            Data::Name(name) => self.name(name),
            Data::Mx { preference, exchange } => {
                self.words(&[*preference]);
                self.name(exchange);
            }
            Data::Srv { priority, weight, port, target } => {
                self.words(&[*priority, *weight, *port]);
                // RFC 2782 forbids compression here.
                suffixes(target).for_each(|(label, suffix)| self.label(label, suffix));
                self.bytes.push(0);
            }
            Data::Soa(soa) => {
                self.name(&soa.server);
                self.name(&soa.mailbox);
                for number in [soa.serial, soa.refresh, soa.retry, soa.expire, soa.minimum] {
                    self.bytes.extend(number.to_be_bytes());
                }
            }
            Data::Opaque(bytes) => self.bytes.extend_from_slice(bytes),
        }
    }

    fn edns(&mut self, edns: &Edns, rcode: u16) {
        self.bytes.push(0);
        let flags = if edns.dnssec_ok { Edns::DNSSEC_OK as u16 } else { 0 };
        let codes = u16::from_be_bytes([(rcode >> 4) as u8, edns.version]);
        self.words(&[Type::OPT.0, edns.udp_size, codes, flags, options_size(edns) as u16]);
        if !edns.cookie.is_empty() {
            self.words(&[Edns::COOKIE, edns.cookie.len() as u16]);
            self.bytes.extend_from_slice(&edns.cookie);
        }
    }

    fn name(&mut self, name: &'a Name) {
        for (label, suffix) in suffixes(name) {
            if let Some(&offset) = self.suffixes.as_ref().and_then(|known| known.get(suffix)) {
                return self.words(&[0xc000 | offset]);
            }
            self.label(label, suffix);
        }
        self.bytes.push(0);
    }

    fn label(&mut self, label: &str, suffix: &'a str) {
        let at = self.bytes.len();
        if let Some(known) = self.suffixes.as_mut().filter(|_| at <= MAX_POINTER) {
            known.entry(suffix).or_insert(at as u16);
        }
        self.bytes.push(0);
        unescape(label, &mut self.bytes);
        self.bytes[at] = (self.bytes.len() - at - 1) as u8;
    }

    fn words(&mut self, words: &[u16]) {
        for word in words {
            self.bytes.extend_from_slice(&word.to_be_bytes());
        }
    }

    fn patch(&mut self, at: usize, word: u16) {
        self.bytes[at..at + 2].copy_from_slice(&word.to_be_bytes());
    }
}

/// Each label of a name, with the name from there on.
fn suffixes(name: &Name) -> impl Iterator<Item = (&str, &str)> {
    let mut rest = name.as_str();
    std::iter::from_fn(move || {
        let (label, behind) = rest.split_once('.').filter(|(label, _)| !label.is_empty())?;
        Some((label, std::mem::replace(&mut rest, behind)))
    })
}

fn options_size(edns: &Edns) -> usize {
    if edns.cookie.is_empty() { 0 } else { 4 + edns.cookie.len() }
}
