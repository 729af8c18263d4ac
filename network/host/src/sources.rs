//! The check that a pod sends from its own addresses only, which policies and neighbours rely on.
//!
//! It is a classic BPF program at the ingress of the node's end of the pod's link. So it comes and goes with
//! that link, and needs no record and no repair. Rejected: a table of nftables, which a flush would remove, and
//! whose changes would add milliseconds to each pod's start and end.

use std::net::{Ipv4Addr, Ipv6Addr};

use nix::errno::Errno;
use nix::libc;

use crate::link::{Netlink, mac_of};
use crate::netlink::{self, CREATE, EXCLUSIVE, Message};
use crate::pod::POD_INTERFACE;
use crate::{Error, PodLink};

// Offsets in a frame. A load beyond its end passes the frame, which its receiver discards as cut short.
const SOURCE_MAC: u32 = 6;
const ETHER_TYPE: u32 = 12;
const IPV4_SOURCE: u32 = 26;
const ARP_SENDER: u32 = 28;
const NEXT_HEADER: u32 = 20;
const HOP_LIMIT: u32 = 21;
const IPV6_SOURCE: u32 = 22;
const ICMP_TYPE: u32 = 54;
const ADVERTISED: u32 = 62;

const IPV4: [u8; 2] = [8, 0];
const ARP: [u8; 2] = [8, 6];
const IPV6: [u8; 2] = [0x86, 0xdd];
const ICMP6: u8 = 58;
const EXTENSION_HEADERS: [u8; 5] = [0, 43, 44, 51, 60];
const ROUTER_ADVERTISEMENT: u8 = 134;
const NEIGHBOUR_ADVERTISEMENT: u8 = 136;
const REDIRECT: u8 = 137;

// The hooks of the qdisc clsact.
const INGRESS: u32 = 0xffff_fff2;
const EGRESS: u32 = 0xffff_fff3;

const RETURN: u16 = 0x06;
const JUMP_IF_EQUAL: u16 = 0x15;
const LOAD_WORD: u16 = 0x20;
const LOAD_HALF: u16 = 0x28;
const LOAD_BYTE: u16 = 0x30;
/// `TC_ACT_UNSPEC`, which leaves the frame to further filters.
const PASS: Instruction = Instruction { code: RETURN, skip: 0, value: u32::MAX };
/// `TC_ACT_SHOT`
const DROP: Instruction = Instruction { code: RETURN, skip: 0, value: 2 };

#[derive(Clone, Copy, Debug, PartialEq)]
struct Instruction {
    code: u16,
    /// Number of instructions that a failed comparison skips.
    skip: u8,
    value: u32,
}

/// Drops what an attached pod sends in another's name or as a router. To be called before its processes start.
/// A failure is logged, so that pods run on kernels without traffic control.
pub fn check_sources(link: &PodLink) {
    check_at(&link.veth, INGRESS, link, mac_of(link.address));
}

/// As [`check_sources`], after chained plug-ins, which may have changed the pod's hardware address. If one leads the
/// pod's frames through a `shaper`, it has taken the link's ingress, and the check is at the shaper.
pub fn check_chained_sources(link: &PodLink, shaper: Option<&str>) {
    let mac = current_mac(&link.netns).unwrap_or(mac_of(link.address));
    match shaper {
        Some(shaper) => check_at(shaper, EGRESS, link, mac),
        None => check_at(&link.veth, INGRESS, link, mac),
    }
}

fn current_mac(netns: &str) -> Option<[u8; 6]> {
    let inner = Netlink::open_in(netns).ok()?.find(POD_INTERFACE).ok()??;
    netlink::attribute(&inner.attributes, libc::IFLA_ADDRESS)?.try_into().ok()
}

fn check_at(interface: &str, hook: u32, link: &PodLink, mac: [u8; 6]) {
    let program = program(link.address, link.options.ipv6.map(|(own, _)| own), mac);
    if let Err(error) = install(interface, hook, &program) {
        tracing::warn!(
            %error,
            "a pod can send from other pods' addresses (try `modprobe -a sch_ingress cls_bpf`)"
        );
    }
}

/// Numbers are those of `linux/pkt_sched.h` and `linux/pkt_cls.h`.
fn install(veth: &str, hook: u32, program: &[Instruction]) -> Result<(), Error> {
    const CLSACT_HANDLE: u32 = 0xffff_0000;
    const CLSACT: u32 = 0xffff_fff1;
    const FIRST_FOR_ALL_PROTOCOLS: u32 = (1 << 16) | 3u16.to_be() as u32;
    const KIND: u16 = 1;
    const OPTIONS: u16 = 2;
    const LENGTH: u16 = 4;
    const INSTRUCTIONS: u16 = 5;
    const FLAGS: u16 = 8;
    const DIRECT_ACTION: u32 = 1;
    let netlink = Netlink::open()?;
    let index = netlink.index(veth)?;
    let new = |kind: u16, handle: u32, parent: u32, info: u32| {
        let header = [0, index, handle, parent, info].map(u32::to_ne_bytes);
        Message::new(kind, CREATE | EXCLUSIVE, header.as_flattened())
    };
    let queue = new(libc::RTM_NEWQDISC, CLSACT_HANDLE, CLSACT, 0).string(KIND, "clsact");
    netlink::tolerate(&[Errno::EEXIST], netlink.0.execute(queue))
        .map_err(Error::io("add the qdisc clsact to", veth))?;
    let encode = |one: &Instruction| {
        [&one.code.to_ne_bytes()[..], &[0, one.skip], &one.value.to_ne_bytes()].concat()
    };
    let filter = new(libc::RTM_NEWTFILTER, 0, hook, FIRST_FOR_ALL_PROTOCOLS);
    let filter = filter.string(KIND, "bpf").nested(OPTIONS, |options| {
        options
            .bytes(LENGTH, &(program.len() as u16).to_ne_bytes())
            .bytes(INSTRUCTIONS, &Vec::from_iter(program.iter().flat_map(encode)))
            .number(FLAGS, DIRECT_ACTION)
    });
    netlink.execute("add a filter to", veth, filter)
}

fn program(address: Ipv4Addr, address6: Option<Ipv6Addr>, mac: [u8; 6]) -> Vec<Instruction> {
    let from_own = |offset| when(offset, &address.octets(), vec![PASS]);
    let own6 = Vec::from_iter(address6.into_iter().chain([link_local(address)]));
    let by_type = [
        when(ETHER_TYPE, &IPV4, from_own(IPV4_SOURCE)),
        when(ETHER_TYPE, &ARP, from_own(ARP_SENDER)),
        when(ETHER_TYPE, &IPV6, ipv6(&own6)),
    ];
    [when(SOURCE_MAC, &mac, by_type.concat()), vec![DROP]].concat()
}

fn ipv6(own: &[Ipv6Addr]) -> Vec<Instruction> {
    // An interface has no address until it has probed for duplicates.
    let sources = own.iter().chain([&Ipv6Addr::UNSPECIFIED]);
    let mut by_source =
        Vec::from_iter(sources.flat_map(|one| when(IPV6_SOURCE, &one.octets(), vec![PASS])));
    by_source.push(DROP);
    let targets = own.iter().flat_map(|one| when(ADVERTISED, &one.octets(), by_source.clone()));
    let icmp = [
        when(ICMP_TYPE, &[ROUTER_ADVERTISEMENT], vec![DROP]),
        when(ICMP_TYPE, &[REDIRECT], vec![DROP]),
        when(ICMP_TYPE, &[NEIGHBOUR_ADVERTISEMENT], targets.chain([DROP]).collect()),
    ];
    // Neighbour discovery counts only with the highest hop limit. Extension headers would hide its type.
    let hidden = EXTENSION_HEADERS.map(|header| when(NEXT_HEADER, &[header], vec![DROP]));
    let discovery = [hidden.concat(), when(NEXT_HEADER, &[ICMP6], icmp.concat())];
    [when(HOP_LIMIT, &[u8::MAX], discovery.concat()), by_source].concat()
}

/// Runs `then` if the frame has `bytes` at `offset`. Without a verdict, the next instructions follow.
fn when(offset: u32, bytes: &[u8], then: Vec<Instruction>) -> Vec<Instruction> {
    bytes.chunks(4).enumerate().rfold(then, |rest, (place, word)| {
        let code = match word.len() {
            1 => LOAD_BYTE,
            2 => LOAD_HALF,
            _ => LOAD_WORD,
        };
        let load = Instruction { code, skip: 0, value: offset + 4 * place as u32 };
        let skip = u8::try_from(rest.len()).expect("the program has under 200 instructions");
        let value = word.iter().fold(0u32, |value, byte| (value << 8) | u32::from(*byte));
        [vec![load, Instruction { code: JUMP_IF_EQUAL, skip, value }], rest].concat()
    })
}

/// The address that the kernel derives from the pod's hardware address (RFC 4291, appendix A).
fn link_local(address: Ipv4Addr) -> Ipv6Addr {
    let mac = mac_of(address);
    let interface = [mac[0] ^ 2, mac[1], mac[2], 0xff, 0xfe, mac[3], mac[4], mac[5]];
    Ipv6Addr::from_bits((0xfe80u128 << 112) | u128::from(u64::from_be_bytes(interface)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OWN: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 2);
    const OTHER: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 3);

    /// Runs the program as the kernel does.
    fn passes(frame: &[u8]) -> bool {
        let program = program(OWN, "fd00::2".parse().ok(), mac_of(OWN));
        let (mut next, mut loaded) = (0, 0);
        loop {
            let Instruction { code, skip, value } = program[next];
            let load = |length: usize| {
                let bytes = frame[value as usize..][..length].iter();
                bytes.fold(0u32, |word, byte| (word << 8) | u32::from(*byte))
            };
            match code {
                RETURN => return program[next] == PASS,
                LOAD_BYTE => loaded = load(1),
                LOAD_HALF => loaded = load(2),
                LOAD_WORD => loaded = load(4),
                _ if loaded != value => next += usize::from(skip),
                _ => {}
            }
            next += 1;
        }
    }

    fn frame(sender: Ipv4Addr, kind: [u8; 2], payload: &[&[u8]]) -> Vec<u8> {
        [&[0xff; 6][..], &mac_of(sender), &kind, &payload.concat()].concat()
    }

    #[test]
    fn a_pod_sends_ipv4_and_arp_in_its_own_name_only() {
        for (mac, source, expected) in [(OWN, OWN, true), (OWN, OTHER, false), (OTHER, OWN, false)]
        {
            let packet = frame(mac, IPV4, &[&[0; 12], &source.octets(), &OWN.octets()]);
            let reply = frame(mac, ARP, &[&[0; 14], &source.octets(), &[0; 6], &OWN.octets()]);
            assert_eq!([passes(&packet), passes(&reply)], [expected; 2], "{mac} {source}");
        }
        assert!(!passes(&frame(OWN, [0x81, 0], &[&[0; 64]])), "a tag would hide the addresses");
    }

    #[test]
    fn a_pod_is_no_ipv6_router_and_advertises_itself_only() {
        const LOCAL: &str = "fe80::858:aff:fe00:2";
        let octets = |address: &str| address.parse::<Ipv6Addr>().unwrap().octets();
        for (source, header, hops, kind, target, expected) in [
            ("fd00::2", 6, 64, 134, "::", true),
            ("fd00::2", 6, 255, 134, "::", true),
            ("fd00::2", 44, 64, 0, "::", true),
            ("fd00::3", 6, 64, 0, "::", false),
            ("::", 58, 255, 135, LOCAL, true),
            (LOCAL, 58, 255, 135, "fd00::1", true),
            ("fe80::1", 58, 255, 135, "fd00::3", false),
            ("fd00::2", 58, 255, 136, "fd00::2", true),
            (LOCAL, 58, 255, 136, LOCAL, true),
            ("fd00::2", 58, 255, 136, "fd00::3", false),
            ("fd00::3", 58, 255, 136, "fd00::2", false),
            (LOCAL, 58, 255, 134, "::", false),
            (LOCAL, 58, 255, 137, "::", false),
            (LOCAL, 60, 255, 58, "::", false),
        ] {
            let head =
                [&[0x60, 0, 0, 0, 0, 24, header, hops][..], &octets(source), &[0; 16]].concat();
            let sent = frame(OWN, IPV6, &[&head, &[kind], &[0; 7], &octets(target)]);
            assert_eq!(passes(&sent), expected, "{source} {header} {hops} {kind} {target}");
        }
    }
}
