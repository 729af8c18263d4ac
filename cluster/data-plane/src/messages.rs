//! The messages between a node's process and its data planes.
//!
//! [`State`], its framing, and the names of sockets, users and routes also pass between releases: a field may be
//! added, with a default, and nothing may change its meaning.

use std::collections::BTreeSet;
use std::io::{self, IoSlice, IoSliceMut, Read, Write};
use std::net::{IpAddr, Ipv4Addr};
use std::os::fd::{AsRawFd, FromRawFd, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::sync::Arc;

use network::handover::Sockets;
use nix::sys::socket::{ControlMessage, ControlMessageOwned, MsgFlags, recvmsg, sendmsg};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// The header that makes a request to the node's socket one to the API, as the [`User`] that it names.
pub const USER_HEADER: &str = "coracle-user";
/// A line for each change of the network policies. It stays open while the node's process runs.
pub const POLICIES: &str = "/policies";
/// Takes lines of the log.
pub const LOG: &str = "/log";
/// Takes a batch of the access log and of the counts of requests.
pub const REQUESTS: &str = "/requests";
/// Takes a batch of the lookups of Services' names.
pub const LOOKUPS: &str = "/lookups";
/// Followed by a client's socket address. Answers with the address of the pod behind it.
pub const ORIGIN: &str = "/origin/";

/// The kernel's limit for one message. A successor opens further sockets anew, on free ports.
const MAX_SOCKETS: usize = 253;
const MAX_BYTES: usize = 1 << 20;

/// The users as which a data plane may ask the API. An agent has one client for all that it offers.
#[derive(Clone, Copy)]
pub enum User {
    Dns,
    Ingress,
    Events,
    Node,
}

impl User {
    pub const fn name(self) -> &'static str {
        match self {
            Self::Dns => "system:serviceaccount:kube-system:coredns",
            Self::Ingress => "system:coracle:network",
            Self::Events => proxy::USER,
            Self::Node => "node",
        }
    }
}

/// The configuration of a data plane, for its whole life.
#[derive(Clone, Default, Deserialize, Serialize)]
pub struct Orders {
    pub node_name: String,
    pub bridge: String,
    pub is_rootless: bool,
    pub log_filter: String,
    pub dns: Option<DnsOrders>,
    /// `None` if it serves neither Ingresses nor Gateways.
    pub edge: Option<proxy::edge::Config>,
    pub announces: bool,
    /// The addresses of load balancers that its predecessor holds.
    pub addresses: BTreeSet<IpAddr>,
}

#[derive(Clone, Deserialize, Serialize)]
pub struct DnsOrders {
    pub address: Ipv4Addr,
    pub placement: dns::addon::Placement,
    pub domain: String,
    /// The file with the upstream servers, if not the host's.
    pub resolv_conf: Option<PathBuf>,
    /// False on agents, whose events about the Corefile would repeat those of the servers.
    pub has_events: bool,
}

/// The work that a data plane does by now.
#[derive(Clone, Debug, Default, PartialEq, Deserialize, Serialize)]
#[serde(default)]
pub struct State {
    /// Milliseconds since 1970.
    pub started: i64,
    pub dns: Option<dns::addon::State>,
    pub serves_ingress: bool,
    pub announces: bool,
    pub addresses: BTreeSet<IpAddr>,
    pub is_retired: bool,
}

impl State {
    /// True if it does all of a predecessor's work that its `orders` still ask for.
    pub fn supersedes(&self, former: &Self, orders: &Orders) -> bool {
        let lacks = [
            (orders.dns.is_some(), former.dns.is_some(), self.dns.is_some()),
            (orders.edge.is_some(), former.serves_ingress, self.serves_ingress),
            (orders.announces, former.announces, self.announces),
        ];
        !lacks.contains(&(true, true, false))
    }
}

/// A line from a data plane to the process that has started it.
#[derive(Deserialize, Serialize)]
pub enum Update {
    State(State),
    Failure(String),
}

/// Blocking.
pub fn send(
    mut stream: &UnixStream,
    message: &impl Serialize,
    sockets: &Sockets,
) -> io::Result<()> {
    let offered = sockets.iter().take(MAX_SOCKETS);
    let (names, descriptors): (Vec<_>, Vec<_>) =
        offered.map(|(name, socket)| (name, socket.as_raw_fd())).unzip();
    let text = serde_json::to_vec(&(message, names))?;
    let length = u32::try_from(text.len()).map_err(io::Error::other)?.to_be_bytes();
    let rights = (!descriptors.is_empty()).then(|| ControlMessage::ScmRights(&descriptors));
    let (head, flags) = ([IoSlice::new(&length)], MsgFlags::MSG_NOSIGNAL);
    sendmsg::<()>(stream.as_raw_fd(), &head, rights.as_slice(), flags, None)?;
    stream.write_all(&text)
}

/// Blocking.
pub fn receive<T: DeserializeOwned>(mut stream: &UnixStream) -> io::Result<(T, Sockets)> {
    let (mut length, mut control) = ([0; 4], nix::cmsg_space!([RawFd; MAX_SOCKETS]));
    let mut head = [IoSliceMut::new(&mut length)];
    let flags = MsgFlags::MSG_CMSG_CLOEXEC;
    let received = recvmsg::<()>(stream.as_raw_fd(), &mut head, Some(&mut control), flags)?;
    let mut sockets = Vec::new();
    for control in received.cmsgs()? {
        if let ControlMessageOwned::ScmRights(descriptors) = control {
            // SAFETY: the kernel has just made these descriptors, and nothing else knows them.
            let own = |descriptor| Arc::new(unsafe { OwnedFd::from_raw_fd(descriptor) });
            sockets.extend(descriptors.into_iter().map(own));
        }
    }
    let read = received.bytes;
    stream.read_exact(&mut length[read..])?;
    let length = u32::from_be_bytes(length) as usize;
    if length > MAX_BYTES {
        return Err(io::Error::other(format!("a message has more than {MAX_BYTES} bytes")));
    }
    let mut text = vec![0; length];
    stream.read_exact(&mut text)?;
    let (message, names): (T, Vec<String>) = serde_json::from_slice(&text)?;
    Ok((message, names.into_iter().zip(sockets).collect()))
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn a_predecessor_serves_until_its_successor_does_all_that_is_still_wanted() {
        let state = |work: &str| State {
            dns: work.contains('d').then_some(dns::addon::State {
                port: 53,
                metrics_port: None,
                is_handed_over: false,
            }),
            serves_ingress: work.contains('i'),
            announces: work.contains('a'),
            ..State::default()
        };
        for (wanted, former, new, expected) in [
            ("dia", "dia", "dia", true),
            ("dia", "dia", "ia", false),
            ("dia", "dia", "da", false),
            ("dia", "dia", "di", false),
            ("d", "dia", "d", true),
            ("dia", "d", "d", true),
            ("dia", "", "", true),
        ] {
            let address = Ipv4Addr::LOCALHOST;
            let dns = DnsOrders {
                address,
                placement: Default::default(),
                domain: String::new(),
                resolv_conf: None,
                has_events: false,
            };
            let orders = Orders {
                dns: wanted.contains('d').then_some(dns),
                edge: wanted.contains('i').then(|| proxy::edge::Config {
                    has_ingresses: true,
                    has_gateways: false,
                    own_flags: Vec::new(),
                    has_balancer_on_nodes: false,
                    node: String::new(),
                    address: address.into(),
                    server_address: address.into(),
                    bridge_address: address,
                    ports: Vec::new(),
                    has_pool: false,
                    is_standby: false,
                    status_addresses: Vec::new(),
                    gateway_classes: Vec::new(),
                    intake: Default::default(),
                }),
                announces: wanted.contains('a'),
                ..Orders::default()
            };
            let found = state(new).supersedes(&state(former), &orders);
            assert_eq!(found, expected, "{wanted} {former} {new}");
        }
    }

    #[test]
    fn sockets_pass_with_the_state_of_another_release() {
        let (ours, theirs) = UnixStream::pair().unwrap();
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        let sockets = Sockets::from([("http".to_owned(), Arc::new(listener.into()))]);
        send(&theirs, &serde_json::json!({"serves_ingress": true, "later": 1}), &sockets).unwrap();
        let (state, sockets) = receive::<State>(&ours).unwrap();
        assert_eq!(state, State { serves_ingress: true, ..State::default() });
        let passed = TcpListener::from(sockets["http"].try_clone().unwrap());
        assert_eq!(passed.local_addr().unwrap(), address);
    }
}
