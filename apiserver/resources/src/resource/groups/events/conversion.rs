//! Events between events.k8s.io and the core group: the same fields with other names.

use serde_json::Value;

/// Names in events.k8s.io and in the core group.
const NAMES: [(&str, &str); 8] = [
    ("regarding", "involvedObject"),
    ("note", "message"),
    ("reportingController", "reportingComponent"),
    ("deprecatedSource", "source"),
    ("deprecatedFirstTimestamp", "firstTimestamp"),
    ("deprecatedLastTimestamp", "lastTimestamp"),
    ("deprecatedCount", "count"),
    ("related", "related"),
];

pub fn to_core(event: Value) -> Value {
    rename(event, "v1", |name| NAMES.iter().find(|(new, _)| *new == name).map(|(_, old)| *old))
}

pub fn from_core(event: Value) -> Value {
    rename(event, "events.k8s.io/v1", |name| {
        NAMES.iter().find(|(_, old)| *old == name).map(|(new, _)| *new)
    })
}

fn rename(event: Value, version: &str, name: impl Fn(&str) -> Option<&'static str>) -> Value {
    let Value::Object(members) = event else { return event };
    let renamed = members.into_iter().map(|(field, value)| {
        let new = name(&field).map(str::to_owned);
        (new.unwrap_or(field), value)
    });
    let mut event = Value::Object(renamed.collect());
    event["apiVersion"] = version.into();
    event["kind"] = "Event".into();
    event
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn nothing_is_lost_on_the_way() {
        let event = json!({"apiVersion": "events.k8s.io/v1", "kind": "Event", "note": "a",
            "regarding": {"kind": "Pod"}, "reason": "b", "deprecatedCount": 2, "series": {"count": 2}});
        let stored = to_core(event.clone());
        assert_eq!((&stored["message"], &stored["count"]), (&json!("a"), &json!(2)));
        assert_eq!(from_core(stored), event);
    }
}
