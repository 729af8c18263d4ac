//! The routing rules that deliver marked replies locally, and their place before the rules of other programs.
//!
//! A rule that is added without a priority, as `wg-quick` adds its own, lands just before the first one, so no fixed
//! priority stays ahead. Priority 0 would, but all such rules would then get 0 too, which reverses their order.

use std::io;

use nix::errno::Errno;
use nix::libc;

use crate::link::LOOPBACK;
use crate::netlink::{self, CREATE, DUMP, EXCLUSIVE, Message, Socket, tolerate};

/// The mark of a reply from another namespace.
pub(super) const ARRIVING: u32 = 0x72;
/// The mark of a reply from a socket in the relay's namespace.
pub(super) const LOCAL: u32 = 0x73;

/// A routing table in which every address is local.
const ROUTING_TABLE: u32 = 0xc07a;
const USUAL_PRIORITY: u32 = 71;
const LOOPBACK_INDEX: u32 = 1;
const ABSENT: [Errno; 4] = [Errno::ENOENT, Errno::ESRCH, Errno::EOPNOTSUPP, Errno::EAFNOSUPPORT];

// Numbers of `linux/fib_rules.h`.
const INET: u8 = libc::AF_INET as u8;
const TO_TABLE: u8 = 1;
const RULE_HEADER: [u8; 12] = [INET, 0, 0, 0, 0, 0, 0, TO_TABLE, 0, 0, 0, 0];
const INCOMING_INTERFACE: u16 = 3;
const PRIORITY: u16 = 6;
const MARK: u16 = 10;
const TABLE: u16 = 15;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Rule {
    priority: u32,
    mark: u32,
    table: u32,
    is_from_loopback: bool,
}

/// Adds what is missing in the calling thread's namespace, and moves the rules to their place.
pub(super) fn ensure() -> io::Result<()> {
    let socket = Socket::route()?;
    let present = list(&socket)?;
    let priority = choose_priority(&present);
    let wanted = own_rules(priority);
    let (placed, misplaced): (Vec<Rule>, Vec<Rule>) =
        present.into_iter().filter(Rule::is_own).partition(|rule| rule.priority == priority);
    // Rules of one priority apply in the order of their creation, so a gap cannot be filled.
    if !wanted.starts_with(&placed) {
        delete(&socket, &placed)?;
    }
    let add = |request| tolerate(&[Errno::EEXIST], socket.execute(request));
    if placed != wanted {
        for rule in wanted {
            add(rule.request(libc::RTM_NEWRULE, CREATE | EXCLUSIVE))?;
        }
    }
    // After the rules: a kernel without policy routing refuses those, but would put this into its only table.
    add(route_request(libc::RTM_NEWROUTE, CREATE | EXCLUSIVE))?;
    delete(&socket, &misplaced)
}

/// Idempotent, also on a kernel without policy routing.
pub(super) fn remove() -> io::Result<()> {
    let socket = Socket::route()?;
    let removed = list(&socket).and_then(|mut rules| {
        rules.retain(Rule::is_own);
        delete(&socket, &rules)?;
        socket.execute(route_request(libc::RTM_DELROUTE, 0))
    });
    tolerate(&ABSENT, removed)
}

fn own_rules(priority: u32) -> [Rule; 3] {
    [
        // With `src_valid_mark` the kernel looks up a reply's sender under the same mark, and drops it if local.
        Rule {
            priority,
            mark: ARRIVING,
            table: libc::RT_TABLE_MAIN.into(),
            is_from_loopback: true,
        },
        Rule { priority, mark: ARRIVING, table: ROUTING_TABLE, is_from_loopback: false },
        Rule { priority, mark: LOCAL, table: ROUTING_TABLE, is_from_loopback: false },
    ]
}

/// A priority before all other rules but those of priority 0, which nothing can precede.
fn choose_priority(present: &[Rule]) -> u32 {
    let others = present.iter().filter(|rule| !rule.is_own());
    others.filter_map(|rule| rule.priority.checked_sub(1)).fold(USUAL_PRIORITY, u32::min)
}

fn list(socket: &Socket) -> io::Result<Vec<Rule>> {
    socket.list(Message::new(libc::RTM_GETRULE, DUMP, &RULE_HEADER), |answer| {
        let attributes = answer.get(RULE_HEADER.len()..)?;
        let number = |kind| netlink::number(attributes, kind).unwrap_or(0);
        Some(Rule {
            priority: number(PRIORITY),
            mark: number(MARK),
            table: number(TABLE),
            is_from_loopback: netlink::string(attributes, INCOMING_INTERFACE) == Some(LOOPBACK),
        })
    })
}

/// Begins with the last rule, because the first is an exception to the second.
fn delete(socket: &Socket, rules: &[Rule]) -> io::Result<()> {
    for rule in rules.iter().rev() {
        tolerate(&ABSENT, socket.execute(rule.request(libc::RTM_DELRULE, 0)))?;
    }
    Ok(())
}

fn route_request(kind: u16, flags: u16) -> Message {
    let local = [0, libc::RTPROT_STATIC, libc::RT_SCOPE_HOST, libc::RTN_LOCAL];
    Message::new(kind, flags, [[INET, 0, 0, 0], local, [0; 4]].as_flattened())
        .number(libc::RTA_TABLE, ROUTING_TABLE)
        .number(libc::RTA_OIF, LOOPBACK_INDEX)
}

impl Rule {
    fn is_own(&self) -> bool {
        own_rules(self.priority).contains(self)
    }

    fn request(&self, kind: u16, flags: u16) -> Message {
        Message::new(kind, flags, &RULE_HEADER)
            .number(PRIORITY, self.priority)
            .number(MARK, self.mark)
            .number(TABLE, self.table)
            .optional(
                INCOMING_INTERFACE,
                self.is_from_loopback.then_some(LOOPBACK),
                Message::string,
            )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rules_precede_those_of_others_and_return_when_those_are_gone() {
        let other = |priority| Rule { priority, mark: 0, table: 254, is_from_loopback: false };
        for (own, first_other, expected) in
            [(71, 5210, 71), (71, 71, 70), (71, 69, 68), (68, 69, 68), (68, 5210, 71), (71, 1, 0)]
        {
            let present = [own_rules(own), [0, first_other, 32766].map(other)].concat();
            assert_eq!(choose_priority(&present), expected, "{present:?}");
        }
    }
}
