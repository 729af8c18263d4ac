//! Status updates: whether one is due, and its patch. Pure.

use serde_json::{Map, Value, json};

use super::status::{Address, Condition, PodStatus};
use super::worker::resize::{IN_PROGRESS, PENDING};

/// True if the API's status differs from `want`. Conditions that are not in `want` have other owners.
pub fn differs(have: &PodStatus, want: &PodStatus) -> bool {
    let conditions_differ =
        want.conditions.iter().any(|condition| have.condition(&condition.kind) != Some(condition));
    let rest = |status: &PodStatus| PodStatus { conditions: Vec::new(), ..status.clone() };
    conditions_differ || obsolete(have, want).next().is_some() || rest(have) != rest(want)
}

/// A status that was made before the API had `have`, with the times of the transitions that `have` shows already.
/// `None` if it is not to be written: it is no news, or the pod has ended meanwhile.
pub fn rebase(have: &PodStatus, mut want: PodStatus) -> Option<PodStatus> {
    for condition in &mut want.conditions {
        if let Some(same) =
            have.condition(&condition.kind).filter(|old| old.status == condition.status)
        {
            condition.last_transition_time = same.last_transition_time;
        }
    }
    (!have.is_terminal() && differs(have, &want)).then_some(want)
}

/// Conditions of the kubelet that are removed when they no longer hold.
fn obsolete(have: &PodStatus, want: &PodStatus) -> impl Iterator<Item = &'static str> {
    [PENDING, IN_PROGRESS]
        .into_iter()
        .filter(|kind| have.condition(kind).is_some() && want.condition(kind).is_none())
}

/// A strategic merge patch from `have` to `want`, for `/status`. The uid makes it miss a pod of the
/// same name that came after.
pub fn patch(uid: &str, have: &PodStatus, want: &PodStatus) -> Value {
    let mut status = match serde_json::to_value(want) {
        Ok(Value::Object(fields)) => fields,
        Ok(_) | Err(_) => Map::new(),
    };
    for (name, was, is) in [
        ("message", have.message.is_some(), want.message.is_some()),
        ("reason", have.reason.is_some(), want.reason.is_some()),
        ("podIP", have.pod_ip.is_some(), want.pod_ip.is_some()),
        (
            "containerStatuses",
            !have.container_statuses.is_empty(),
            !want.container_statuses.is_empty(),
        ),
        (
            "initContainerStatuses",
            !have.init_container_statuses.is_empty(),
            !want.init_container_statuses.is_empty(),
        ),
    ] {
        if was && !is {
            status.insert(name.to_owned(), Value::Null);
        }
    }
    let mut conditions = match status.remove("conditions") {
        Some(Value::Array(conditions)) => conditions,
        _ => Vec::new(),
    };
    for (fields, condition) in conditions.iter_mut().zip(&want.conditions) {
        if let Some(have) = have.condition(&condition.kind) {
            null_removed_fields(fields, have, condition);
        }
    }
    conditions.extend(obsolete(have, want).map(|kind| json!({"type": kind, "$patch": "delete"})));
    status.insert("conditions".to_owned(), conditions.into());
    replace_addresses(&mut status, "podIPs", &have.pod_ips, &want.pod_ips);
    replace_addresses(&mut status, "hostIPs", &have.host_ips, &want.host_ips);
    let mut patch = json!({"metadata": {"uid": uid}});
    patch["status"] = status.into(); // `json!` would copy it.
    patch
}

/// Items are merged by type, so that a removed field has to be set to null.
fn null_removed_fields(fields: &mut Value, have: &Condition, want: &Condition) {
    if have.reason.is_some() && want.reason.is_none() {
        fields["reason"] = Value::Null;
    }
    if have.message.is_some() && want.message.is_none() {
        fields["message"] = Value::Null;
    }
}

/// Addresses are merged by ip: old ones stay unless the list is replaced.
fn replace_addresses(
    status: &mut Map<String, Value>,
    name: &str,
    have: &[Address],
    want: &[Address],
) {
    if have.is_empty() || have == want {
        return;
    }
    let list = std::iter::once(json!({"$patch": "replace"})).chain(want.iter().map(|ip| json!(ip)));
    status.insert(name.to_owned(), list.collect());
}

#[cfg(test)]
mod tests {
    use super::super::status::Phase;
    use super::*;

    fn condition(kind: &str, status: &str, reason: Option<&str>) -> Condition {
        let reason = reason.map(str::to_owned);
        Condition { kind: kind.into(), status: status.into(), reason, ..Default::default() }
    }

    #[test]
    fn conditions_of_others_do_not_count() {
        let want =
            PodStatus { conditions: vec![condition("Ready", "True", None)], ..Default::default() };
        let mut have = want.clone();
        have.conditions.insert(0, condition("PodScheduled", "True", None));
        assert!(!differs(&have, &want));
        have.conditions[1].status = "False".into();
        assert!(differs(&have, &want));
        let other = PodStatus { phase: Some(Phase::Running), ..want.clone() };
        assert!(differs(&want, &other));
    }

    #[test]
    fn what_is_gone_is_taken_away_by_name() {
        let ip = |ip: &str| Address { ip: ip.to_owned() };
        let have = PodStatus {
            message: Some("m".into()),
            pod_ip: Some("1".into()),
            pod_ips: vec![ip("1")],
            conditions: vec![condition("Ready", "False", Some("ContainersNotReady"))],
            ..Default::default()
        };
        let want = PodStatus {
            pod_ip: Some("2".into()),
            pod_ips: vec![ip("2")],
            conditions: vec![condition("Ready", "True", None)],
            ..Default::default()
        };
        assert_eq!(
            patch("u", &have, &want),
            json!({"metadata": {"uid": "u"}, "status": {
                "message": null, "podIP": "2", "podIPs": [{"$patch": "replace"}, {"ip": "2"}],
                "conditions": [{"type": "Ready", "status": "True", "reason": null}]
            }})
        );
    }

    #[test]
    fn a_status_that_has_waited_repeats_no_transition_and_revives_no_pod() {
        let status = |phase, ready, second| {
            let last_transition_time = Some(crate::pod::time::Time(second));
            let conditions =
                vec![Condition { last_transition_time, ..condition("Ready", ready, None) }];
            PodStatus { phase: Some(phase), conditions, ..Default::default() }
        };
        for (have, ready, is_written) in [
            (Phase::Running, "True", false),
            (Phase::Running, "False", true),
            (Phase::Failed, "False", false),
        ] {
            let want = status(Phase::Running, ready, 2);
            assert_eq!(rebase(&status(have, "True", 1), want.clone()), is_written.then_some(want));
        }
    }
}
