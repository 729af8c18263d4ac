//! The flags of `coracle up` for single nodes: labels, published ports and mounts.
//!
//! Each ends in `@NODE`, the node's number: 1 is the first, which has the control plane, and `--nodes` the last.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::num::NonZeroU16;
use std::path::{Component, Path, PathBuf};

use local::exit::Usage;
use local::nodes::label;
use network::Protocol;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct NodeFlags {
    /// Label for all nodes, or for the one with the number NODE, counted from 1; may be repeated
    #[arg(long, value_name = "KEY=VALUE[@NODE]", value_parser = node_label)]
    #[arg(visible_alias = "node-labels", value_delimiter = ',')]
    pub node_label: Vec<NodeLabel>,
    /// Taint with which all nodes register, or the one with the number NODE; may be repeated
    #[arg(long, value_name = "KEY=VALUE:EFFECT[@NODE]", value_parser = node_taint)]
    #[arg(visible_alias = "node-taints", alias = "register-with-taints", value_delimiter = ',')]
    pub node_taint: Vec<(serde_json::Value, Option<u32>)>,
    /// Lead a port of this host to a node port or a pod's hostPort, on the first node or on NODE; may be
    /// repeated
    #[arg(long, value_name = "[IP:]HOSTPORT:NODEPORT[/udp][@NODE]", value_parser = published_port)]
    pub publish: Vec<PublishedPort>,
    /// Let hostPath volumes below NODEPATH lead to HOSTPATH, on all nodes or on NODE; may be repeated
    #[arg(long, value_name = "HOSTPATH:NODEPATH[:ro][@NODE]", value_parser = node_mount)]
    #[arg(value_hint = clap::ValueHint::AnyPath)]
    pub mount: Vec<NodeMount>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeLabel {
    pub key: String,
    pub value: String,
    /// `None` for all nodes.
    pub node: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PublishedPort {
    /// `None` for `--bind-address`.
    pub address: Option<IpAddr>,
    pub host_port: u16,
    pub node_port: u16,
    pub protocol: Protocol,
    pub node: u32,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NodeMount {
    pub host_path: PathBuf,
    pub node_path: PathBuf,
    pub read_only: bool,
    /// `None` for all nodes.
    pub node: Option<u32>,
}

impl NodeFlags {
    /// Refuses a node beyond `--nodes`, and a mount of nothing.
    pub fn check(&self, nodes: u32) -> Result<(), Usage> {
        let labelled = self.node_label.iter().map(|label| ("--node-label", label.node));
        let published = self.publish.iter().map(|port| ("--publish", Some(port.node)));
        let mounted = self.mount.iter().map(|mount| ("--mount", mount.node));
        let tainted = self.node_taint.iter().map(|(_, node)| ("--node-taint", *node));
        for (flag, node) in labelled.chain(tainted).chain(published).chain(mounted) {
            if let Some(node) = node.filter(|node| *node > nodes) {
                return Err(Usage(format!("{flag} names node {node}: that needs --nodes {node}")));
            }
        }
        match self.mount.iter().find(|mount| !mount.host_path.exists()) {
            Some(NodeMount { host_path, .. }) => {
                Err(Usage(format!("--mount: {} does not exist: create it", host_path.display())))
            }
            None => Ok(()),
        }
    }

    /// True if a flag is given that means nothing to simulated pods.
    pub fn need_containers(&self) -> bool {
        !self.publish.is_empty() || !self.mount.is_empty()
    }

    /// The taints of the node with this number.
    pub fn taints(&self, number: u32) -> Vec<serde_json::Value> {
        let own = self.node_taint.iter().filter(|(_, node)| node.is_none_or(|node| node == number));
        own.map(|(taint, _)| taint.clone()).collect()
    }

    /// The labels of the node with this number. The later of two flags wins.
    pub fn labels(&self, number: u32) -> BTreeMap<String, String> {
        let own = self.node_label.iter().filter(|one| one.node.is_none_or(|node| node == number));
        own.map(|label| (label.key.clone(), label.value.clone())).collect()
    }
}

/// Splits `@NODE` off. A path may have an `@` of its own.
fn at_node(text: &str) -> Result<(&str, Option<u32>), String> {
    match text.rsplit_once('@').filter(|(_, node)| !node.contains(['/', ':'])) {
        None => Ok((text, None)),
        Some((rest, node)) => match node.parse::<u32>() {
            Ok(number @ 1..) => Ok((rest, Some(number))),
            _ => Err(format!("@{node}: the number of a node is expected, 1 for the first")),
        },
    }
}

/// Parser of `--node-label`, for clap.
pub fn node_label(text: &str) -> Result<NodeLabel, String> {
    let (text, node) = at_node(text)?;
    label(text).map(|(key, value)| NodeLabel { key, value, node })
}

fn node_taint(text: &str) -> Result<(serde_json::Value, Option<u32>), String> {
    let (text, node) = at_node(text)?;
    Ok((crate::kubelet::options::taint(text)?, node))
}

/// Parser of `--publish`, for clap. An IPv6 address stands in brackets.
pub fn published_port(text: &str) -> Result<PublishedPort, String> {
    let (text, node) = at_node(text)?;
    let (text, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let protocol = match protocol.to_ascii_lowercase().as_str() {
        "tcp" => Protocol::Tcp,
        "udp" => Protocol::Udp,
        other => return Err(format!("{other} cannot be published: tcp or udp is expected")),
    };
    let (rest, node_port) =
        text.rsplit_once(':').ok_or("two ports such as 8080:80 are expected")?;
    let (address, host_port) = match rest.rsplit_once(':') {
        Some((address, port)) => (Some(ip_address(address)?), port),
        None => (None, rest),
    };
    let port = |text: &str| match text.parse::<NonZeroU16>() {
        Ok(port) => Ok(port.get()),
        Err(_) => Err(format!("{text:?} is no port from 1 to 65535")),
    };
    let (host_port, node_port) = (port(host_port)?, port(node_port)?);
    Ok(PublishedPort { address, host_port, node_port, protocol, node: node.unwrap_or(1) })
}

fn ip_address(text: &str) -> Result<IpAddr, String> {
    let parsed = match text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        Some(inner) => inner.parse::<Ipv6Addr>().map(IpAddr::V6),
        None => text.parse().map(IpAddr::V4),
    };
    parsed.map_err(|_| format!("{text:?} is no address such as 127.0.0.1 or [::1]"))
}

/// Parser of `--mount`, for clap.
pub fn node_mount(text: &str) -> Result<NodeMount, String> {
    const EXPECTED: &str = "two paths such as ./src:/src are expected, the second one absolute";
    let (text, node) = at_node(text)?;
    let read_only = text.ends_with(":ro");
    let text = text.strip_suffix(":ro").or(text.strip_suffix(":rw")).unwrap_or(text);
    let (host_path, node_path) = text.rsplit_once(':').ok_or(EXPECTED)?;
    let node_path = Path::new(node_path);
    if !node_path.is_absolute() || node_path.components().any(|part| part == Component::ParentDir) {
        return Err(EXPECTED.to_owned());
    }
    let host_path = std::path::absolute(host_path).map_err(|_| EXPECTED)?;
    // A hostPath volume may not have `..`. A path that is missing is refused later, with its name.
    let host_path = host_path.canonicalize().unwrap_or(host_path);
    Ok(NodeMount { host_path, node_path: node_path.to_owned(), read_only, node })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outcome(arguments: &[&str]) -> String {
        let checked = crate::flags::parse(arguments).and_then(|flags: NodeFlags| {
            flags.check(2).map_err(|usage| usage.0)?;
            Ok(format!("{flags:?} {:?}", flags.labels(2)))
        });
        checked.unwrap_or_else(|refusal| refusal)
    }

    #[test]
    fn flags_are_read_or_refused_with_the_reason() {
        for (arguments, expected) in [
            (&["--node-label", "a=1", "--node-label", "a=2@2"][..], r#"} {"a": "2"}"#),
            (&["--node-label", "a=@1"], "} {}"),
            (&["--node-label", "a"], "tier=gold"),
            (&["--node-label", "a b=c"], "alphanumeric"),
            (&["--node-label", "a=b@0"], "1 for the first"),
            (&["--node-label", "a=b@worker"], "1 for the first"),
            (&["--node-label", "a=b@3"], "needs --nodes 3"),
            (
                &["--publish", "8080:80"],
                "None, host_port: 8080, node_port: 80, protocol: Tcp, node: 1",
            ),
            (
                &["--publish", "[::1]:53:54/UDP@2"],
                "Some(::1), host_port: 53, node_port: 54, protocol: Udp, node: 2",
            ),
            (&["--publish", "127.0.0.1:1:2"], "Some(127.0.0.1)"),
            (&["--publish", "80"], "8080:80"),
            (&["--publish", "0:80"], "no port"),
            (&["--publish", "localhost:1:2"], "no address"),
            (&["--publish", "1:2/sctp"], "tcp or udp"),
            (
                &["--mount", "/proc/..:/a@b/c:ro@2"],
                r#""/", node_path: "/a@b/c", read_only: true, node: Some(2)"#,
            ),
            (&["--mount", "/proc:src"], "absolute"),
            (&["--mount", "/proc/none:/src"], "/proc/none does not exist"),
        ] {
            let outcome = outcome(arguments);
            assert!(outcome.contains(expected), "{arguments:?}: {outcome}");
        }
    }
}
