//! Other programs' firewalls.

use network::Names;
use network::firewall::{Firewall, survey};

use super::finding::{Finding, quoted};

const CHECK: &str = "firewall";

/// `cluster` is one whose node has run a pod, and so has asked the firewalls.
pub fn check(is_root: bool, cluster: Option<&Names>) -> Vec<Finding> {
    if !is_root {
        let reason = "without root, pods use this user's sockets and need no rule";
        return vec![Finding::ok(CHECK, reason)];
    }
    let judge = |Firewall { name, admits, command }| match (cluster, admits) {
        (None, _) => {
            Finding::ok(CHECK, format!("{name} is active; a node adds the rules for its pods"))
        }
        (Some(_), true) => Finding::ok(CHECK, format!("{name} admits the pods")),
        (Some(_), false) => {
            let fix = format!("sudo sh -c {}", quoted(command));
            Finding::problem(CHECK, format!("{name} drops the pods' packets"), fix)
        }
    };
    match survey(cluster) {
        Ok(found) if found.is_empty() => vec![Finding::ok(CHECK, "none drops packets by default")],
        Ok(found) => found.into_iter().map(judge).collect(),
        Err(error) => vec![Finding::skipped(CHECK, error.to_string())],
    }
}
