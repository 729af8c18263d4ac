//! Other programs' firewalls.

use network::Names;
use network::firewall::{Firewall, survey};

use super::finding::{Finding, quoted};

const CHECK: &str = "firewall";

/// `cluster` is one whose node has run a pod, and so has asked the firewalls. If its pods `have_passed` the
/// checks of their network, an operator's own rules may admit them.
pub fn check(is_root: bool, cluster: Option<&Names>, have_passed: bool) -> Vec<Finding> {
    if !is_root {
        let reason = "in rootless mode, pods use this user's sockets and need no rule";
        return vec![Finding::ok(CHECK, reason)];
    }
    let judge = |Firewall { name, admits, command }| match (cluster, admits) {
        (None, _) => {
            Finding::ok(CHECK, format!("{name} is active; a node adds the rules for its pods"))
        }
        (Some(_), true) => Finding::ok(CHECK, format!("{name} admits the pods")),
        (Some(_), false) => {
            let fix = format!("sudo sh -c {}", quoted(command));
            let cause = format!("{name} drops packets by default, and lacks the rules for pods");
            if have_passed {
                Finding::warning(CHECK, cause, fix)
            } else {
                Finding::problem(CHECK, cause, fix)
            }
        }
    };
    match survey(cluster) {
        Ok(found) if found.is_empty() => vec![Finding::ok(CHECK, "none drops packets by default")],
        Ok(found) => found.into_iter().map(judge).collect(),
        Err(error) => vec![Finding::skipped(CHECK, error.to_string())],
    }
}
