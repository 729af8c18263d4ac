//! Pod Security Standards: what pods of the levels `baseline` and `restricted` may not do, with
//! upstream's checks and texts.
//!
//! ```text
//! labels of a namespace ─► Policy ─► a standard for each mode ─► violations of a pod
//! ```

mod baseline;
mod policy;
mod profiles;
mod restricted;
mod subject;

use std::fmt;

use serde_json::Value;

pub use policy::{Level, Policy, Standard};
use subject::Subject;

/// A violation of a pod security standard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Violation {
    pub reason: String,
    pub detail: String,
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.reason, self.detail)
    }
}

/// Finds a violation of one rule, as it is in a version of the standards.
type Check = fn(&Subject<'_>, u32) -> Option<Violation>;

/// A rule. From some version on, those of `baseline` may be part of a stricter one of `restricted`.
struct Rule {
    check: Check,
    since: u32,
    replaced_since: Option<u32>,
}

impl Rule {
    const fn new(check: Check) -> Self {
        Self { check, since: 0, replaced_since: None }
    }

    const fn since(mut self, version: u32) -> Self {
        self.since = version;
        self
    }

    const fn replaced_since(mut self, version: u32) -> Self {
        self.replaced_since = Some(version);
        self
    }
}

/// All violations of `standard` by a pod or a template.
pub fn violations(standard: Standard, pod: &Value) -> Vec<Violation> {
    let subject = Subject::new(pod);
    let version = standard.version.unwrap_or(u32::MAX);
    let is_strict = standard.level == Level::Restricted;
    let rules = match standard.level {
        Level::Privileged => return Vec::new(),
        Level::Baseline => baseline::RULES.iter().chain(&[]),
        Level::Restricted => baseline::RULES.iter().chain(restricted::RULES),
    };
    rules
        .filter(|rule| version >= rule.since)
        .filter(|rule| !(is_strict && rule.replaced_since.is_some_and(|since| version >= since)))
        .filter_map(|rule| (rule.check)(&subject, version))
        .collect()
}

/// The violations as one text.
pub fn show(violations: &[Violation]) -> String {
    let texts: Vec<String> = violations.iter().map(ToString::to_string).collect();
    texts.join(", ")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn check(level: Level, version: Option<u32>, spec: Value) -> String {
        show(&violations(Standard { level, version }, &json!({ "spec": spec })))
    }

    #[test]
    fn levels_are_cumulative_and_replace_weaker_rules() {
        let spec = json!({"hostNetwork": true, "hostPID": true, "volumes": [
            {"name": "h", "hostPath": {"path": "/"}}], "containers": [{"name": "web"}]});
        assert_eq!(check(Level::Privileged, None, spec.clone()), "");
        assert_eq!(
            check(Level::Baseline, None, spec.clone()),
            "host namespaces (hostNetwork=true, hostPID=true), hostPath volumes (volume \"h\")"
        );
        let strict = check(Level::Restricted, None, spec);
        assert!(strict.starts_with("host namespaces (hostNetwork=true, hostPID=true), allowPri"));
        assert!(strict.contains("(volume \"h\" uses restricted volume type \"hostPath\")"));
        assert!(!strict.contains("hostPath volumes"));
    }

    #[test]
    fn older_versions_have_fewer_rules() {
        let plain = json!({"containers": [{"name": "web"}]});
        assert_eq!(
            check(Level::Restricted, Some(7), plain.clone()),
            "runAsNonRoot != true (pod or container \"web\" must set \
             securityContext.runAsNonRoot=true)"
        );
        assert!(check(Level::Restricted, Some(19), plain).contains("seccompProfile"));
        let probe = json!({"containers": [{"name": "web",
            "livenessProbe": {"tcpSocket": {"port": 1, "host": "x"}}}]});
        assert_eq!(check(Level::Baseline, Some(33), probe.clone()), "");
        assert_eq!(
            check(Level::Baseline, Some(34), probe),
            "probe or lifecycle host (container \"web\" uses probe or lifecycle host \"x\")"
        );
    }
}
