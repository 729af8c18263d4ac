//! Transactions and queries of nf_tables over netlink. Numbers are those of `linux/netfilter/nf_tables.h`.

use std::io;

use nix::errno::Errno;
use nix::sys::socket::SockProtocol;

use super::elements::{Element, MAX_ENDPOINTS, Pool, Scope, Set};
use crate::model::Family;
use crate::netlink::{APPEND, CREATE, DUMP, Message, Socket, string, tolerate};

const SUBSYSTEM: u8 = 10;
const BATCH_BEGIN: u16 = 16;
const BATCH_END: u16 = 17;
const GET_TABLE: u8 = 1;
const DELETE_TABLE: u8 = 2;
const GET_CHAIN: u8 = 4;
const NEW_RULE: u8 = 6;
const DELETE_RULE: u8 = 8;
const GET_SET: u8 = 10;
const NEW_ELEMENT: u8 = 12;
const DELETE_ELEMENT: u8 = 14;

const TABLE: u16 = 1;
/// The set of an element, the chain of a rule.
const PARENT: u16 = 2;
const SET_NAME: u16 = 2;
const CHAIN_NAME: u16 = 3;
const ELEMENTS: u16 = 3;
const EXPRESSIONS: u16 = 4;
const ITEM: u16 = 1;
const KEY: u16 = 1;
const DATA: u16 = 2;
const KEY_END: u16 = 10;
const VALUE: u16 = 1;
/// The first of the 32-bit registers.
const REGISTER: u32 = 8;

/// An attribute holds 64 KiB, and an element takes 100 bytes at most.
const ELEMENTS_PER_MESSAGE: usize = 512;

/// Collects the changes of one table until `commit`.
pub struct Batch {
    /// Kept open, because closing waits until the kernel has freed what was deleted.
    socket: Socket,
    family: Family,
    table: String,
    messages: Vec<Vec<u8>>,
}

/// Idempotent, also on a kernel without nf_tables.
pub fn delete_table(family: Family, table: &str) -> io::Result<()> {
    let deleted = Batch::open(family, table).and_then(|mut batch| {
        // A transaction that fails takes milliseconds, a query does not.
        batch.socket.execute(batch.message(GET_TABLE, 0))?;
        batch.messages.push(batch.message(DELETE_TABLE, 0).finish());
        batch.commit()
    });
    tolerate(&[Errno::ENOENT, Errno::EINVAL, Errno::EPROTONOSUPPORT], deleted)
}

pub fn has_table(family: Family, table: &str) -> bool {
    Batch::open(family, table).and_then(|it| it.socket.execute(it.message(GET_TABLE, 0))).is_ok()
}

impl Batch {
    pub fn open(family: Family, table: &str) -> io::Result<Self> {
        let socket = Socket::open(SockProtocol::NetlinkNetFilter)?;
        Ok(Self { socket, family, table: table.to_owned(), messages: vec![] })
    }

    fn message(&self, kind: u8, flags: u16) -> Message {
        Message::new(u16::from_be_bytes([SUBSYSTEM, kind]), flags, &[self.family as u8, 0, 0, 0])
            .string(TABLE, &self.table)
    }

    pub fn has_chain(&self, name: &str) -> bool {
        self.socket.execute(self.message(GET_CHAIN, 0).string(CHAIN_NAME, name)).is_ok()
    }

    pub fn chains(&self) -> io::Result<Vec<String>> {
        self.names(GET_CHAIN, CHAIN_NAME)
    }

    pub fn sets(&self) -> io::Result<Vec<String>> {
        self.names(GET_SET, SET_NAME)
    }

    fn names(&self, query: u8, name: u16) -> io::Result<Vec<String>> {
        let mut names = vec![];
        self.socket.exchange(&self.message(query, DUMP).finish(), &mut |answer| {
            let attributes = answer.get(4..).unwrap_or_default();
            if string(attributes, TABLE) == Some(&self.table) {
                names.extend(string(attributes, name).map(str::to_owned));
            }
        })?;
        Ok(names)
    }

    pub fn flush(&mut self, set: Set) {
        self.messages.push(self.message(DELETE_ELEMENT, 0).string(PARENT, &set.name()).finish());
    }

    pub fn add(&mut self, elements: Vec<Element>) {
        self.elements(NEW_ELEMENT, CREATE, elements);
    }

    pub fn delete(&mut self, elements: Vec<Element>) {
        self.elements(DELETE_ELEMENT, 0, elements);
    }

    fn elements(&mut self, kind: u8, flags: u16, mut elements: Vec<Element>) {
        elements.sort_by_key(|element| element.set);
        let by_set = elements.chunk_by(|one, other| one.set == other.set);
        for chunk in by_set.flat_map(|of_set| of_set.chunks(ELEMENTS_PER_MESSAGE)) {
            let message = self.message(kind, flags).string(PARENT, &chunk[0].set.name());
            let message = message.nested(ELEMENTS, |list| chunk.iter().fold(list, element));
            self.messages.push(message.finish());
        }
    }

    pub fn flush_draws(&mut self, pool: Pool) {
        let message = self.message(DELETE_RULE, 0).string(PARENT, &pool.name("draw"));
        self.messages.push(message.finish());
    }

    /// Appends `dnat to KEY . numgen random mod COUNT offset SLOT map @ENDPOINTS`. Not by `nft`: the rule
    /// belongs into the transaction of its elements, and nft 1.0 cannot add it to a map that exists.
    pub fn add_draw(&mut self, pool: Pool, count: u32) {
        const NETWORK_HEADER: u32 = 1;
        const TRANSPORT_HEADER: u32 = 2;
        const L4PROTO: u32 = 16;
        const RANDOM: u32 = 1;
        const DNAT: u32 = 1;
        let (offset, length) = self.family.either((16, 4), (24, 16));
        let after_address = REGISTER + length / 4;
        let rule = self.message(NEW_RULE, CREATE | APPEND).string(PARENT, &pool.name("draw"));
        let rule = rule.nested(EXPRESSIONS, |mut list| {
            let mut next = REGISTER;
            if pool.0 == Scope::Address {
                list = simple(list, "payload", &[next, NETWORK_HEADER, offset, length]);
                next = after_address;
            }
            list = simple(list, "meta", &[next, L4PROTO]);
            list = simple(list, "payload", &[next + 1, TRANSPORT_HEADER, 2, 2]);
            list = simple(list, "numgen", &[next + 2, count, RANDOM, count * MAX_ENDPOINTS]);
            list = expression(list, "lookup", |data| {
                numbers(data.string(1, &Set::Endpoints(pool).name()), 2, &[REGISTER, REGISTER])
            });
            simple(list, "nat", &[DNAT, self.family as u32, REGISTER, REGISTER, after_address])
        });
        self.messages.push(rule.finish());
    }

    /// One transaction; without root, several if it exceeds the socket's buffer.
    pub fn commit(&mut self) -> io::Result<()> {
        let [begin, end] = [BATCH_BEGIN, BATCH_END]
            .map(|kind| Message::new(kind, 0, &[0, 0, 0, SUBSYSTEM]).finish());
        let size: usize = self.messages.iter().map(Vec::len).sum();
        let room = self.socket.reserve(begin.len() + size)?;
        let mut messages = std::mem::take(&mut self.messages).into_iter().peekable();
        while let Some(first) = messages.next() {
            let mut bytes = [&begin[..], &first].concat();
            while let Some(next) = messages.next_if(|next| bytes.len() + next.len() <= room) {
                bytes.extend(next);
            }
            bytes.extend(&end);
            self.socket.exchange(&bytes, &mut |_| {})?;
        }
        Ok(())
    }
}

fn element(list: Message, element: &Element) -> Message {
    list.nested(ITEM, |item| {
        let item = item.nested(KEY, |key| key.bytes(VALUE, &element.key));
        let kind = if element.set == Set::SourceRanges { KEY_END } else { DATA };
        match element.value.is_empty() {
            true => item,
            false => item.nested(kind, |data| data.bytes(VALUE, &element.value)),
        }
    })
}

fn expression(list: Message, name: &str, data: impl FnOnce(Message) -> Message) -> Message {
    list.nested(ITEM, |item| item.string(1, name).nested(DATA, data))
}

/// An expression whose attributes 1, 2, … are numbers.
fn simple(list: Message, name: &str, values: &[u32]) -> Message {
    expression(list, name, |data| numbers(data, 1, values))
}

fn numbers(data: Message, first: u16, values: &[u32]) -> Message {
    (first..).zip(values).fold(data, |data, (kind, value)| data.bytes(kind, &value.to_be_bytes()))
}
