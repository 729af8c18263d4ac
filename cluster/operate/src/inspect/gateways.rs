//! The problems of Gateways and their routes.

use std::time::Duration;

use jiff::Timestamp;
use local::kubernetes::{elements, is_not_found, text};
use serde_json::Value;

use super::objects::since;

pub const KINDS: [&str; 6] =
    ["gateway", "listenerset", "httproute", "grpcroute", "tlsroute", "tcproute"];
/// Time for the other objects of a manifest to arrive, and for a certificate to be issued.
const GRACE: Duration = Duration::from_secs(10);

pub fn path(kind: &str) -> String {
    format!("/apis/gateway.networking.k8s.io/v1/{kind}s")
}

pub fn unless_undefined(error: anyhow::Error) -> anyhow::Result<()> {
    if is_not_found(&error) { Ok(()) } else { Err(error) }
}

/// The reason and the message of the first condition that has been bad for a while. Those of listeners come first,
/// because they name the cause.
pub fn failure(object: &Value, now: Timestamp) -> Option<(&str, &str)> {
    // The conditions of a new object are the defaults of its definition, with a time in 1970.
    since(object, "/metadata/creationTimestamp", now).filter(|age| *age > GRACE)?;
    let (status, parents) = (&object["status"], elements(&object["status"]["parents"]));
    if parents.is_empty() && !elements(&object["spec"]["parentRefs"]).is_empty() {
        return Some((
            "NoParent",
            "no controller has taken it; check the names in spec.parentRefs",
        ));
    }
    let holders = elements(&status["listeners"]).iter().chain(parents).chain([status]);
    let failed = holders.flat_map(|holder| elements(&holder["conditions"])).find(|condition| {
        let good = match condition["type"].as_str() {
            Some("Accepted" | "Programmed" | "ResolvedRefs") => "True",
            Some("PartiallyInvalid") => "False",
            _ => return false,
        };
        condition["status"] != good && since(condition, "/lastTransitionTime", now) > Some(GRACE)
    })?;
    Some((text(failed, "/reason"), text(failed, "/message")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_condition_is_a_problem_once_it_has_been_bad_for_a_while() {
        let now = "2026-01-01T00:01:00Z".parse().unwrap();
        for (kind, status, second, expected) in [
            ("ResolvedRefs", "False", 0, true),
            ("ResolvedRefs", "False", 59, false),
            ("PartiallyInvalid", "True", 0, true),
            ("Accepted", "Unknown", 0, true),
            ("Conflicted", "False", 0, false),
        ] {
            let time = format!("2026-01-01T00:00:{second:02}Z");
            let conditions = json!([{"type": kind, "status": status, "lastTransitionTime": time}]);
            let route = json!({"metadata": {"creationTimestamp": "2026-01-01T00:00:00Z"}, "status": {"parents": [{"conditions": conditions}]}});
            assert_eq!(failure(&route, now).is_some(), expected, "{kind} {second}");
        }
    }
}
