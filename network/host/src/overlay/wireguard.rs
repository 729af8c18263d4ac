//! WireGuard over generic netlink. Numbers are those of `linux/wireguard.h`.
//!
//! The private key exists in the interface only. It outlives a restart of the node as the interface does, and
//! a new interface has a new one.

use std::collections::BTreeMap;
use std::io;
use std::net::Ipv4Addr;

use ipnet::IpNet;

use super::NextHop;
use crate::Error;
use crate::netlink::{DUMP, Message, Socket, attribute, attributes, family};

pub type Key = [u8; 32];

pub(super) const NAME: &str = "flannel-wg";
const FAMILY: &str = "wireguard";
/// Ranges of one peer, which have to fit one attribute.
const MAX_RANGES: usize = 1024;
const GET: u8 = 0;
const SET: u8 = 1;

mod device {
    pub const NAME: u16 = 2;
    pub const PRIVATE_KEY: u16 = 3;
    pub const PUBLIC_KEY: u16 = 4;
    pub const PORT: u16 = 6;
    pub const PEERS: u16 = 8;
}

mod peer {
    pub const KEY: u16 = 1;
    pub const PRESHARED_KEY: u16 = 2;
    pub const FLAGS: u16 = 3;
    pub const ENDPOINT: u16 = 4;
    pub const KEEPALIVE: u16 = 5;
    pub const RANGES: u16 = 9;
    pub const REMOVE: u32 = 1;
    pub const REPLACE_RANGES: u32 = 2;
}

mod range {
    pub const FAMILY: u16 = 1;
    pub const ADDRESS: u16 = 2;
    pub const LENGTH: u16 = 3;
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub struct Settings {
    pub port: u16,
    /// Zeros for none.
    pub preshared_key: Key,
    /// Seconds; 0 for none.
    pub keepalive: u16,
}

impl std::fmt::Debug for Settings {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Settings").field("port", &self.port).finish_non_exhaustive()
    }
}

#[derive(PartialEq)]
struct Peer {
    host: Ipv4Addr,
    ranges: Vec<IpNet>,
    settings: Settings,
}

/// The peers as they were written last. One that has not changed is left alone, and loses no packet.
#[derive(Default)]
pub struct Peers(BTreeMap<Key, Peer>);

pub fn is_available() -> bool {
    Socket::generic(FAMILY).is_ok()
}

/// `None` until the interface exists.
pub fn public_key() -> Option<Key> {
    Device::open().ok()?.keys().ok()?.0
}

impl Peers {
    /// Configures the interface. `fresh` is random, and becomes the private key if there is none.
    pub fn apply(
        &mut self,
        settings: Settings,
        hops: &BTreeMap<IpNet, NextHop>,
        fresh: Key,
    ) -> Result<(), Error> {
        let mut wanted = BTreeMap::new();
        for (range, hop) in hops {
            if let NextHop::Wireguard { host, key } = *hop {
                let peer = wanted.entry(key).or_insert(Peer { host, ranges: vec![], settings });
                peer.ranges.push(*range);
            }
        }
        let former = std::mem::take(&mut self.0);
        let write = || {
            let device = Device::open()?;
            let (own, present) = device.keys()?;
            device.listen(settings.port, own.is_none().then_some(fresh))?;
            for key in present.iter().filter(|key| !wanted.contains_key(*key)) {
                device.set_peer(key, |fields| fields.number(peer::FLAGS, peer::REMOVE))?;
            }
            for (key, peer) in &wanted {
                if former.get(key) != Some(peer) || !present.contains(key) {
                    device.set_peer(key, |fields| peer.write(fields))?;
                }
            }
            Ok(())
        };
        write()
            .map_err(Error::io("configure", format!("{NAME} with ListenPort {}", settings.port)))?;
        self.0 = wanted;
        Ok(())
    }
}

impl Peer {
    fn write(&self, fields: Message) -> Message {
        let family = |address| u16::from(family(address)).to_ne_bytes();
        let port = self.settings.port.to_be_bytes();
        let endpoint =
            [&family(self.host.into())[..], &port, &self.host.octets(), &[0; 8]].concat();
        let add = |list: Message, one: &IpNet| {
            list.nested(0, |fields| {
                let fields = fields.bytes(range::FAMILY, &family(one.addr()));
                fields.address(range::ADDRESS, one.addr()).bytes(range::LENGTH, &[one.prefix_len()])
            })
        };
        fields
            .number(peer::FLAGS, peer::REPLACE_RANGES)
            .bytes(peer::PRESHARED_KEY, &self.settings.preshared_key)
            .bytes(peer::ENDPOINT, &endpoint)
            .bytes(peer::KEEPALIVE, &self.settings.keepalive.to_ne_bytes())
            .nested(peer::RANGES, |list| self.ranges.iter().take(MAX_RANGES).fold(list, add))
    }
}

struct Device {
    socket: Socket,
    id: u16,
}

impl Device {
    fn open() -> io::Result<Self> {
        Socket::generic(FAMILY).map(|(socket, id)| Self { socket, id })
    }

    fn message(&self, command: u8, flags: u16) -> Message {
        Message::new(self.id, flags, &[command, 1, 0, 0]).string(device::NAME, NAME)
    }

    /// The public keys of the interface and of its peers.
    fn keys(&self) -> io::Result<(Option<Key>, Vec<Key>)> {
        let (mut own, mut peers) = (None, Vec::new());
        let key = |fields: &[u8], kind| Key::try_from(attribute(fields, kind)?).ok();
        self.socket.exchange(&self.message(GET, DUMP).finish(), &mut |answer| {
            let fields = answer.get(4..).unwrap_or_default();
            own = own.or(key(fields, device::PUBLIC_KEY));
            let list = attributes(attribute(fields, device::PEERS).unwrap_or_default());
            peers.extend(list.filter_map(|(_, fields)| key(fields, peer::KEY)));
        })?;
        Ok((own, peers))
    }

    fn listen(&self, port: u16, private_key: Option<Key>) -> io::Result<()> {
        let mut message = self.message(SET, 0).bytes(device::PORT, &port.to_ne_bytes());
        if let Some(key) = private_key {
            message = message.bytes(device::PRIVATE_KEY, &key);
        }
        self.socket.execute(message)
    }

    fn set_peer(&self, key: &Key, fill: impl FnOnce(Message) -> Message) -> io::Result<()> {
        let one = |list: Message| list.nested(0, |fields| fill(fields.bytes(peer::KEY, key)));
        self.socket.execute(self.message(SET, 0).nested(device::PEERS, one))
    }
}
