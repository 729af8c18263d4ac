//! Admission of a cluster's traffic in the host's other firewalls.
//!
//! A packet has to pass every chain at its hook, so no rule in a table of ours can overrule another's drop.
//! Each foreign chain that drops by default therefore gets rules of ours at its top, marked by a comment.
//!
//! ```text
//! Traffic ─► grants ─► nft        chains of nftables and iptables-nft, over netlink
//!                   ─► legacy     chains of iptables-legacy, by its program
//!         ─► settings ─► firewalld  by firewall-cmd, since its table may be closed to others
//! ```
//!
//! Marking packets in a table of ours would need a single foreign rule, but VPNs and network plug-ins use
//! mark bits without any registry, and a clash would open the firewall.

mod admission;
mod chain;
mod firewalld;
mod grant;
mod legacy;
mod nft;
mod stamp;
mod survey;
#[cfg(test)]
mod tests;
mod traffic;

pub use admission::{Admission, forbid_admission, withdraw};
pub use stamp::Changes;
pub use survey::{Firewall, survey};
pub use traffic::{Peers, Traffic};
