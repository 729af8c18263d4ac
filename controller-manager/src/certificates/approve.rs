//! Automatic approval of certificate requests.
//!
//! Client certificates of kubelets follow upstream: a joining kubelet may request one for any node,
//! a node for itself. Upstream leaves serving certificates to people, because a node reports its
//! own addresses. Here a node's own request is approved if it names only the node and the addresses
//! that its Node object has by then, and no name by which clients find the API: whoever runs a node
//! can already answer at these addresses.

use std::collections::BTreeSet;
use std::net::IpAddr;

use client::light::Node;
use objects::signing_request::{APISERVER_CLIENT_KUBELET, KUBELET_SERVING};

use super::kubelet::{check_client, check_serving, node_of};
use super::request::ParsedRequest;

const NODES: &str = "system:nodes";
/// Groups whose members may request a certificate for any node.
const BOOTSTRAP_GROUPS: [&str; 2] = ["system:bootstrappers", "system:masters"];

/// Reason for the approval, for the request's condition; `None` leaves the request pending.
///
/// `node` looks up the Node object of a name.
pub fn approval(
    parsed: &ParsedRequest<'_>,
    node: impl Fn(&str) -> Option<Node>,
) -> Option<&'static str> {
    match parsed.signer {
        APISERVER_CLIENT_KUBELET => client_approval(parsed),
        KUBELET_SERVING => serving_approval(parsed, node),
        _ => None,
    }
}

fn client_approval(parsed: &ParsedRequest<'_>) -> Option<&'static str> {
    check_client(&parsed.request, &parsed.usages).ok()?;
    if is_self_request(parsed) {
        return Some(
            "Auto approving self kubelet client certificate: the node requests its own certificate.",
        );
    }
    let may_bootstrap = BOOTSTRAP_GROUPS.iter().any(|group| parsed.is_in(group));
    may_bootstrap
        .then_some("Auto approving kubelet client certificate: the requester may join nodes.")
}

fn serving_approval(
    parsed: &ParsedRequest<'_>,
    node: impl Fn(&str) -> Option<Node>,
) -> Option<&'static str> {
    check_serving(&parsed.request, &parsed.usages).ok()?;
    let name = node_of(&parsed.request).filter(|_| is_self_request(parsed))?;
    let addresses = addresses_of(&node(name)?);
    let names = parsed.request.alternative_names();
    let names_only_the_node = names.hosts.iter().all(|host| host == name && !is_api_host(host))
        && names.addresses.iter().all(|address| addresses.contains(address));
    names_only_the_node
        .then_some("Auto approving kubelet serving certificate: it names its node alone.")
}

/// True if a node requests a certificate for itself.
fn is_self_request(parsed: &ParsedRequest<'_>) -> bool {
    parsed.is_in(NODES) && parsed.request.subject().common_name() == Some(parsed.user)
}

fn addresses_of(node: &Node) -> BTreeSet<IpAddr> {
    let addresses = node.status.addresses.iter();
    addresses.filter_map(|address| address.address.parse().ok()).collect()
}

fn is_api_host(host: &str) -> bool {
    let host = host.trim_end_matches('.');
    host == "localhost" || host == "kubernetes" || host.starts_with("kubernetes.")
}

#[cfg(test)]
mod tests {
    use client::light::NodeAddress;

    use super::super::fixtures::csr;
    use super::*;

    const CLIENT: [&str; 2] = ["digital signature", "client auth"];
    const SERVING: [&str; 2] = ["digital signature", "server auth"];

    fn node(name: &str) -> Option<Node> {
        if name == "unknown" {
            return None;
        }
        let mut node = Node::default();
        node.status.addresses =
            vec![NodeAddress { type_: "InternalIP".to_owned(), address: "10.0.0.1".to_owned() }];
        Some(node)
    }

    /// True if the request is approved. Arguments: signer, requester (user and group), node, names.
    fn approved(signer: &str, by: (&str, &str), name: &str, names: &[&str]) -> bool {
        let usages = if signer == KUBELET_SERVING { SERVING } else { CLIENT };
        let subject = format!("system:node:{name}");
        let csr = csr(signer, by.0, &[by.1], &subject, &["system:nodes"], names, &usages);
        approval(&ParsedRequest::read(&csr).expect("readable"), node).is_some()
    }

    #[test]
    fn client_certificates() {
        let approved = |by, name| approved(APISERVER_CLIENT_KUBELET, by, name, &[]);
        assert!(approved(("system:bootstrap:abcdef", "system:bootstrappers"), "n"));
        assert!(approved(("admin", "system:masters"), "n"));
        assert!(approved(("system:node:n", "system:nodes"), "n"));
        assert!(!approved(("system:node:n", "system:nodes"), "m"), "of another node");
        assert!(!approved(("system:node:n", "others"), "n"), "a name without the group");
        assert!(!approved(("jane", "system:authenticated"), "n"));
    }

    #[test]
    fn serving_certificates() {
        let own = ("system:node:n", "system:nodes");
        let approved_for = |by, name, names: &[&str]| approved(KUBELET_SERVING, by, name, names);
        assert!(approved_for(own, "n", &["n", "10.0.0.1"]));
        assert!(!approved_for(own, "n", &["n", "10.0.0.2"]));
        assert!(!approved_for(own, "n", &["m"]));
        assert!(!approved_for(own, "n", &["localhost"]));
        assert!(!approved_for(own, "m", &["m"]));
        assert!(!approved_for(("a", "system:bootstrappers"), "n", &["n"]));
        let imposter = ("system:node:kubernetes.default", "system:nodes");
        assert!(!approved_for(imposter, "kubernetes.default", &["kubernetes.default"]));
        let early = ("system:node:unknown", "system:nodes");
        assert!(!approved_for(early, "unknown", &["unknown"]), "before its Node is there");
    }

    #[test]
    fn other_signers_are_left_alone() {
        let own = ("system:node:n", "system:nodes");
        for signer in ["kubernetes.io/kube-apiserver-client", "example.com/s"] {
            assert!(!approved(signer, own, "n", &[]));
        }
    }
}
