//! Values that `kubeadm config print` writes for the user to replace, and that people leave as they are.

use std::net::{Ipv4Addr, UdpSocket};
use std::path::Path;

use findings::Findings;
use objects::fields::{items, text};
use serde_json::Value;

use super::migrate::take;

const ADDRESS: Ipv4Addr = Ipv4Addr::new(1, 2, 3, 4);
const SOCKET: &str = "/var/run/containerd/containerd.sock";
const TOKEN: &str = "abcdef.0123456789abcdef";

/// Removes from an Init- or JoinConfiguration those that name something which this host lacks.
pub fn remove(node: &mut Value, findings: &mut Findings) {
    let field = "localAPIEndpoint.advertiseAddress";
    if text(node, field).parse() == Ok(ADDRESS) && UdpSocket::bind((ADDRESS, 0)).is_err() {
        take(node, field);
        findings
            .ignore(format!("{field} ({ADDRESS} is a placeholder; this host's address is used)"));
    }
    let field = "nodeRegistration.criSocket";
    if text(node, field).strip_prefix("unix://") == Some(SOCKET) && !Path::new(SOCKET).exists() {
        take(node, field);
        findings.ignore(format!("{field} (no containerd runs; the built-in runtime is used)"));
    }
    if items(node, "bootstrapTokens").iter().any(|entry| entry["token"] == TOKEN) {
        eprintln!(
            "warning: anybody knows the token of kubeadm's example and can join with it; leave it out to get a random one"
        );
    }
}
