//! Changes of one table, and the check that its rules are still there.

use std::collections::HashMap;
use std::io::{self, ErrorKind};

use super::encode::{self, Attributes, LITERAL};
use super::kernel::{self, CHAIN_HOOK, CHAIN_NAME, CHAIN_TYPE, PARENT, RULE_HANDLE, TABLE};
use super::{Element, Family, Field, Hook, Kernel, Rule, SetKind, Term, set};
use crate::netlink::{APPEND, CREATE, Message};

const NEW_TABLE: u8 = 0;
const DELETE_TABLE: u8 = 2;
const NEW_CHAIN: u8 = 3;
const DELETE_CHAIN: u8 = 5;
const NEW_RULE: u8 = 6;
const DELETE_RULE: u8 = 8;
const NEW_SET: u8 = 9;
const DELETE_SET: u8 = 11;
const NEW_ELEMENT: u8 = 12;
const DELETE_ELEMENT: u8 = 14;
const SET_NAME: u16 = 2;
const SET_ID: u16 = 10;
const ELEMENTS: u16 = 3;
const ELEMENTS_SET_ID: u16 = 4;

/// An attribute holds 64 KiB, and an element takes 120 bytes at most.
const ELEMENTS_PER_MESSAGE: usize = 512;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChainType {
    Filter,
    /// Sees only the first packet of a connection.
    Nat,
    /// Routes an outgoing packet again if its mark has changed.
    Route,
}

/// Collects changes until a commit. After a failed commit, the next has to begin with [`Table::reset`].
pub struct Table {
    kernel: Kernel,
    family: Family,
    name: String,
    messages: Vec<Vec<u8>>,
    last_set_id: u32,
    /// Number of rules that were appended to each chain.
    written: HashMap<String, usize>,
    is_reset: bool,
    /// That of the table which the last reset created.
    handle: Option<u64>,
    /// The ruleset's generation at which the table was last found intact.
    checked: Option<u32>,
}

/// Idempotent, also on a kernel without nf_tables.
pub fn delete_table(family: Family, name: &str) -> io::Result<()> {
    let mut table = match Table::open(family, name) {
        Err(error) if error.kind() == ErrorKind::Unsupported => return Ok(()),
        opened => opened?,
    };
    // A transaction takes milliseconds, a query does not.
    if table.kernel.has_table(family, name)? {
        table.delete();
    }
    table.commit()
}

impl Table {
    /// Changes nothing yet. Fails like [`Kernel::open`].
    pub fn open(family: Family, name: &str) -> io::Result<Self> {
        Ok(Self {
            kernel: Kernel::open()?,
            family,
            name: name.to_owned(),
            messages: vec![],
            last_set_id: 0,
            written: HashMap::new(),
            is_reset: false,
            handle: None,
            checked: None,
        })
    }

    fn message(&self, kind: u8, flags: u16) -> Message {
        kernel::message(kind, flags, Some(self.family)).string(TABLE, &self.name)
    }

    fn push(&mut self, message: Message) {
        self.messages.push(message.finish());
    }

    /// Adding the table first makes the deletion good whether or not there was one.
    fn delete(&mut self) {
        self.push(self.message(NEW_TABLE, CREATE));
        self.push(self.message(DELETE_TABLE, 0));
    }

    /// Begins with an empty table. The former one serves until the commit.
    pub fn reset(&mut self) {
        self.messages.clear();
        self.written.clear();
        self.delete();
        self.push(self.message(NEW_TABLE, CREATE));
        (self.is_reset, self.handle, self.checked) = (true, None, None);
    }

    /// Chains that its rules jump to have to be added before.
    pub fn add_chain(&mut self, name: &str, rules: &[Rule]) {
        self.push(self.message(NEW_CHAIN, CREATE).string(CHAIN_NAME, name));
        rules.iter().for_each(|rule| self.append(name, rule));
    }

    pub fn add_base_chain(
        &mut self,
        name: &str,
        (kind, hook, priority): (ChainType, Hook, i32),
        rules: &[Rule],
    ) {
        let kind = match kind {
            ChainType::Filter => "filter",
            ChainType::Nat => "nat",
            ChainType::Route => "route",
        };
        let chain = self.message(NEW_CHAIN, CREATE).string(CHAIN_NAME, name);
        let chain = chain.nested(CHAIN_HOOK, |it| it.numbers(1, &[hook as u32, priority as u32]));
        self.push(chain.string(CHAIN_TYPE, kind));
        rules.iter().for_each(|rule| self.append(name, rule));
    }

    pub fn flush_chain(&mut self, name: &str) {
        self.written.remove(name);
        self.push(self.message(DELETE_RULE, 0).string(PARENT, name));
    }

    pub fn delete_chain(&mut self, name: &str) {
        self.flush_chain(name);
        self.push(self.message(DELETE_CHAIN, 0).string(CHAIN_NAME, name));
    }

    pub fn append(&mut self, chain: &str, rule: &[Term]) {
        *self.written.entry(chain.to_owned()).or_default() += 1;
        self.add_rule(chain, rule, CREATE | APPEND);
    }

    /// Puts a rule at the top of a chain.
    pub fn insert(&mut self, chain: &str, rule: &[Term]) {
        self.add_rule(chain, rule, CREATE);
    }

    fn add_rule(&mut self, chain: &str, terms: &[Term], flags: u16) {
        let rule = self.message(NEW_RULE, flags).string(PARENT, chain);
        let rule = encode::rule(rule, self.family, terms, &mut |key, kind, elements| {
            self.add_set(LITERAL, key, kind);
            self.elements(NEW_ELEMENT, LITERAL, elements);
            self.last_set_id
        });
        self.push(rule);
    }

    pub fn delete_rule(&mut self, chain: &str, handle: u64) {
        let rule = self.message(DELETE_RULE, 0).string(PARENT, chain);
        self.push(rule.bytes(RULE_HANDLE, &handle.to_be_bytes()));
    }

    pub fn add_set(&mut self, name: &str, key: &[Field], kind: SetKind) {
        self.last_set_id = self.last_set_id.wrapping_add(1);
        let new = self.message(NEW_SET, CREATE).string(SET_NAME, name);
        self.push(set::declare(new.big(SET_ID, self.last_set_id), self.family, key, kind));
    }

    pub fn delete_set(&mut self, name: &str) {
        self.push(self.message(DELETE_SET, 0).string(SET_NAME, name));
    }

    pub fn add_elements(&mut self, set: &str, elements: &[Element]) {
        self.elements(NEW_ELEMENT, set, elements);
    }

    pub fn delete_elements(&mut self, set: &str, elements: &[Element]) {
        self.elements(DELETE_ELEMENT, set, elements);
    }

    fn elements(&mut self, kind: u8, set: &str, elements: &[Element]) {
        let flags = if kind == NEW_ELEMENT { CREATE } else { 0 };
        for chunk in elements.chunks(ELEMENTS_PER_MESSAGE) {
            let mut message = self.message(kind, flags).string(PARENT, set);
            if set == LITERAL {
                message = message.big(ELEMENTS_SET_ID, self.last_set_id);
            }
            let all = |list| chunk.iter().fold(list, |list, element| element.encode(list));
            self.push(message.nested(ELEMENTS, all));
        }
    }

    /// One transaction. Without root, the socket's buffer limits its size.
    pub fn commit(&mut self) -> io::Result<()> {
        self.send(|_| usize::MAX)
    }

    /// One transaction; without root, several if it exceeds the socket's buffer. Not for rules with literal
    /// sets, which last only as long as their transaction unless a rule has them.
    pub fn commit_in_parts(&mut self) -> io::Result<()> {
        self.send(|granted| granted)
    }

    fn send(&mut self, room: fn(usize) -> usize) -> io::Result<()> {
        let messages = std::mem::take(&mut self.messages);
        let is_reset = std::mem::take(&mut self.is_reset);
        if messages.is_empty() {
            return Ok(());
        }
        let room = room(self.kernel.reserve(messages.iter().map(Vec::len).sum())?);
        let mut rest = &messages[..];
        while !rest.is_empty() {
            let mut size = 0;
            let fitting = rest.iter().take_while(|message| {
                size += message.len();
                size <= room
            });
            let (part, later) = rest.split_at(fitting.count().max(1));
            self.kernel.transact(part)?;
            rest = later;
        }
        if is_reset {
            self.handle = self.kernel.active_table(self.family, &self.name)?;
        }
        Ok(())
    }

    /// False if the table of the last reset was deleted, replaced with a saved copy or made dormant, or if a
    /// chain has lost rules. Elements are not counted. One query while the ruleset stays as it is.
    pub fn is_intact(&mut self) -> bool {
        self.check().unwrap_or(false)
    }

    fn check(&mut self) -> io::Result<bool> {
        let generation = self.kernel.generation()?;
        if self.checked == Some(generation) {
            return Ok(true);
        }
        let handle = self.kernel.active_table(self.family, &self.name)?;
        if handle.is_none() || handle != self.handle {
            return Ok(false);
        }
        let mut found = HashMap::<String, usize>::new();
        for rule in self.kernel.rules(self.family, &self.name, None)? {
            *found.entry(rule.chain).or_default() += 1;
        }
        if self.written.iter().all(|(chain, count)| found.get(chain) >= Some(count)) {
            self.checked = Some(generation);
            return Ok(true);
        }
        // A listing may skip rules during another transaction. The next check tells.
        Ok(self.kernel.generation()? != generation)
    }
}
