//! IPVS over generic netlink. Numbers are those of `linux/ip_vs.h`.

use std::io;
use std::net::{IpAddr, SocketAddr};

use network::Protocol;
use network::netlink::{DUMP, Message, Socket, attribute, tolerate};
use nix::errno::Errno;

use crate::model::{Family, Frontend, octets};

const NEW_SERVICE: u8 = 1;
const SET_SERVICE: u8 = 2;
const DELETE_SERVICE: u8 = 3;
const GET_SERVICE: u8 = 4;
const NEW_DESTINATION: u8 = 5;
const SET_DESTINATION: u8 = 6;
const DELETE_DESTINATION: u8 = 7;
const GET_DESTINATION: u8 = 8;
const SET_CONFIG: u8 = 12;

const SERVICE: u16 = 1;
const DESTINATION: u16 = 2;
const FIRST_TIMEOUT: u16 = 4;

mod service {
    pub const FAMILY: u16 = 1;
    pub const PROTOCOL: u16 = 2;
    pub const ADDRESS: u16 = 3;
    pub const PORT: u16 = 4;
    pub const SCHEDULER: u16 = 6;
    pub const FLAGS: u16 = 7;
    pub const TIMEOUT: u16 = 8;
    pub const NETMASK: u16 = 9;
    pub const PERSISTENT: u32 = 1;
    /// Makes the schedulers sh and mh pass over a server of weight 0.
    pub const FALLBACK: u32 = 8;
}

mod destination {
    pub const ADDRESS: u16 = 1;
    pub const PORT: u16 = 2;
    pub const METHOD: u16 = 3;
    pub const WEIGHT: u16 = 4;
    pub const UPPER_THRESHOLD: u16 = 5;
    pub const LOWER_THRESHOLD: u16 = 6;
    pub const ACTIVE: u16 = 7;
    pub const INACTIVE: u16 = 8;
}

pub struct Control {
    socket: Socket,
    id: u16,
}

pub struct RealServer {
    pub address: SocketAddr,
    pub weight: u32,
    pub connections: u32,
}

impl Control {
    pub fn open() -> io::Result<Self> {
        Socket::generic("IPVS").map(|(socket, id)| Self { socket, id })
    }

    fn message(&self, command: u8, flags: u16) -> Message {
        Message::new(self.id, flags, &[command, 1, 0, 0])
    }

    fn service_message(&self, command: u8, flags: u16, server: Frontend) -> Message {
        self.message(command, flags).nested(SERVICE, |fields| identify(fields, server))
    }

    fn list<T>(&self, request: Message, read: impl Fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
        self.socket.list(request, |answer| read(answer.get(4..)?))
    }

    fn upsert(&self, [new, set]: [Message; 2]) -> io::Result<()> {
        match self.socket.execute(new) {
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => self.socket.execute(set),
            result => result,
        }
    }

    /// Seconds for TCP, TCP after FIN, and UDP; 0 keeps one as it is.
    pub fn set_timeouts(&self, seconds: [u32; 3]) -> io::Result<()> {
        let add = |message: Message, (kind, value): (u16, u32)| message.number(kind, value);
        self.socket.execute((FIRST_TIMEOUT..).zip(seconds).fold(self.message(SET_CONFIG, 0), add))
    }

    pub fn virtual_servers(&self) -> io::Result<Vec<Frontend>> {
        self.list(self.message(GET_SERVICE, DUMP), |answer| {
            let fields = attribute(answer, SERVICE)?;
            let has = |kind, value: u16| field(fields, kind) == Some(value.to_ne_bytes());
            let family = Family::ALL.into_iter().find(|one| has(service::FAMILY, *one as u16))?;
            let mut protocols = [Protocol::Tcp, Protocol::Udp, Protocol::Sctp].into_iter();
            Some(Frontend::new(
                family.read(attribute(fields, service::ADDRESS)?)?,
                u16::from_be_bytes(field(fields, service::PORT)?),
                protocols.find(|one| has(service::PROTOCOL, *one as u16))?,
            ))
        })
    }

    pub fn put(&self, server: Frontend, scheduler: &str, affinity: Option<u32>) -> io::Result<()> {
        let fallback = if matches!(scheduler, "sh" | "mh") { service::FALLBACK } else { 0 };
        let flags = fallback | affinity.map_or(0, |_| service::PERSISTENT);
        self.upsert([NEW_SERVICE, SET_SERVICE].map(|command| {
            self.message(command, 0).nested(SERVICE, |fields| {
                let fields = identify(fields, server)
                    .string(service::SCHEDULER, scheduler)
                    .bytes(service::FLAGS, &[flags.to_ne_bytes(), [0xff; 4]].concat());
                let fields = fields.number(service::TIMEOUT, affinity.unwrap_or(0));
                fields.number(service::NETMASK, server.family().either(u32::MAX, 128))
            })
        }))
    }

    /// Idempotent.
    pub fn delete(&self, server: Frontend) -> io::Result<()> {
        tolerate(
            &[Errno::ESRCH],
            self.socket.execute(self.service_message(DELETE_SERVICE, 0, server)),
        )
    }

    pub fn real_servers(&self, server: Frontend) -> io::Result<Vec<RealServer>> {
        self.list(self.service_message(GET_DESTINATION, DUMP, server), |answer| {
            let fields = attribute(answer, DESTINATION)?;
            let number = |kind| field(fields, kind).map(u32::from_ne_bytes);
            let ip = server.family().read(attribute(fields, destination::ADDRESS)?)?;
            Some(RealServer {
                address: (ip, u16::from_be_bytes(field(fields, destination::PORT)?)).into(),
                weight: number(destination::WEIGHT)?,
                connections: number(destination::ACTIVE)? + number(destination::INACTIVE)?,
            })
        })
    }

    pub fn put_real(&self, server: Frontend, real: SocketAddr, weight: u32) -> io::Result<()> {
        let commands = [NEW_DESTINATION, SET_DESTINATION];
        self.upsert(commands.map(|command| self.destination_message(command, server, real, weight)))
    }

    pub fn delete_real(&self, server: Frontend, real: SocketAddr) -> io::Result<()> {
        self.socket.execute(self.destination_message(DELETE_DESTINATION, server, real, 0))
    }

    fn destination_message(
        &self,
        command: u8,
        server: Frontend,
        real: SocketAddr,
        weight: u32,
    ) -> Message {
        self.service_message(command, 0, server).nested(DESTINATION, |fields| {
            fields
                .number(destination::WEIGHT, weight)
                .bytes(destination::ADDRESS, &padded(real.ip()))
                .bytes(destination::PORT, &real.port().to_be_bytes())
                .bytes(destination::METHOD, &[0; 4]) // NAT
                .bytes(destination::UPPER_THRESHOLD, &[0; 4])
                .bytes(destination::LOWER_THRESHOLD, &[0; 4])
        })
    }
}

fn identify(fields: Message, server: Frontend) -> Message {
    fields
        .bytes(service::FAMILY, &(server.family() as u16).to_ne_bytes())
        .bytes(service::PROTOCOL, &(server.protocol as u16).to_ne_bytes())
        .bytes(service::ADDRESS, &padded(server.address.ip()))
        .bytes(service::PORT, &server.address.port().to_be_bytes())
}

fn padded(address: IpAddr) -> Vec<u8> {
    let mut bytes = octets(address);
    bytes.resize(16, 0);
    bytes
}

fn field<const N: usize>(fields: &[u8], kind: u16) -> Option<[u8; N]> {
    attribute(fields, kind)?.first_chunk().copied()
}
