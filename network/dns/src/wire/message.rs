//! Messages and records.

use std::net::IpAddr;
use std::sync::Arc;

use super::{Class, Name, Rcode, Type};

/// Bits of [`Message::flags`].
pub mod flag {
    pub const RESPONSE: u16 = 0x8000;
    pub const OPCODE: u16 = 0x7800;
    /// A value of the bits of [`OPCODE`]; 0 is a query.
    pub const NOTIFY: u16 = 0x2000;
    pub const AUTHORITATIVE: u16 = 0x0400;
    pub const TRUNCATED: u16 = 0x0200;
    pub const RECURSION_DESIRED: u16 = 0x0100;
    pub const RECURSION_AVAILABLE: u16 = 0x0080;
    pub const AUTHENTIC_DATA: u16 = 0x0020;
    pub const CHECKING_DISABLED: u16 = 0x0010;
}

/// A message with exactly one question (RFC 9619).
#[derive(Clone, Debug, PartialEq)]
pub struct Message {
    pub id: u16,
    /// Second word of the header, without the response code.
    pub flags: u16,
    pub rcode: Rcode,
    pub question: Question,
    pub answers: Vec<Record>,
    pub authorities: Vec<Record>,
    pub additionals: Vec<Record>,
    pub edns: Option<Edns>,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Question {
    pub name: Name,
    pub kind: Type,
    pub class: Class,
}

/// Content of the OPT record. Options other than the cookie are dropped.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Edns {
    pub udp_size: u16,
    pub version: u8,
    pub dnssec_ok: bool,
    pub cookie: Vec<u8>,
}

impl Edns {
    pub(super) const COOKIE: u16 = 10;
    pub(super) const DNSSEC_OK: u32 = 0x8000;
}

#[derive(Clone, Debug, PartialEq)]
pub struct Record {
    pub name: Name,
    pub kind: Type,
    pub class: Class,
    pub ttl: u32,
    pub data: Data,
}

#[derive(Clone, Debug, PartialEq)]
pub enum Data {
    Address(IpAddr),
    /// CNAME, NS and PTR.
    Name(Name),
    Mx {
        preference: u16,
        exchange: Name,
    },
    Srv {
        priority: u16,
        weight: u16,
        port: u16,
        target: Name,
    },
    Soa(Arc<Soa>),
    /// Any other type; names in it are not compressed (RFC 3597).
    Opaque(Arc<[u8]>),
}

#[derive(Debug, PartialEq)]
pub struct Soa {
    pub server: Name,
    pub mailbox: Name,
    pub serial: u32,
    pub refresh: u32,
    pub retry: u32,
    pub expire: u32,
    pub minimum: u32,
}

impl Message {
    pub fn new(question: Question, flags: u16) -> Self {
        let (answers, authorities, additionals) = Default::default();
        let rcode = Rcode::NOERROR;
        Self { id: 0, flags, rcode, question, answers, authorities, additionals, edns: None }
    }

    pub fn has(&self, flag: u16) -> bool {
        self.flags & flag != 0
    }

    pub fn records(&self) -> impl Iterator<Item = &Record> {
        self.answers.iter().chain(&self.authorities).chain(&self.additionals)
    }

    pub fn records_mut(&mut self) -> impl Iterator<Item = &mut Record> {
        self.answers.iter_mut().chain(&mut self.authorities).chain(&mut self.additionals)
    }
}

impl Record {
    pub fn new(name: &Name, kind: Type, ttl: u32, data: Data) -> Self {
        Self { name: name.clone(), kind, class: Class::IN, ttl, data }
    }

    /// An A or an AAAA record.
    pub fn address(name: &Name, ttl: u32, address: IpAddr) -> Self {
        let kind = if address.is_ipv4() { Type::A } else { Type::AAAA };
        Self::new(name, kind, ttl, Data::Address(address))
    }

    /// The name that the record points to.
    pub fn target(&self) -> Option<&Name> {
        match &self.data {
            Data::Name(name) | Data::Mx { exchange: name, .. } | Data::Srv { target: name, .. } => {
                Some(name)
            }
            Data::Address(_) | Data::Soa(_) | Data::Opaque(_) => None,
        }
    }

    pub fn target_mut(&mut self) -> Option<&mut Name> {
        match &mut self.data {
            Data::Name(name) | Data::Mx { exchange: name, .. } | Data::Srv { target: name, .. } => {
                Some(name)
            }
            Data::Address(_) | Data::Soa(_) | Data::Opaque(_) => None,
        }
    }
}
