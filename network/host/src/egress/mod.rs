//! The way from pods without root, and from isolated nodes, to the host and the world.
//!
//! ```text
//!  the node's namespace                        │ the far end's            │ the host's
//!  pod ─► bridge ─► default route ─► egress0 ══╪══ egress1 ─► listener ───┼─► relay ─► sockets of the user
//!                                              │      └─► SYN, datagrams ─┼─► this module
//! ```
//!
//! The pods' packets are forwarded as on any node, so Services and policies apply. Each flow gets an ordinary
//! socket on the host. A datagram is read from the far end of a veth pair and copied. TCP is left to the kernel:
//! the far end is in a namespace that has every address, where a listener accepts the connection for the relay.
//! Only the SYN passes through this module. It waits until the outer connection stands, so a pod sees a refusal
//! as a refusal.
//!
//! A few addresses stand for the host and for its name servers ([`crate::isolation`]).
//!
//! One thread owns all flows (`docs/design/network.md`).

mod datagram;
mod far_end;
mod link;
mod listener;
mod origin;
mod own_port;
mod packet;
mod relay;
mod run;
pub(crate) mod socket_filter;
mod target;
mod tcp;

pub use origin::{is_of_host, origin};
pub use own_port::OwnPort;
pub use run::start;
pub use target::lead_to_loopback;
