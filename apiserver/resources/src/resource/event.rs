//! Row and strategy of Events of the core group.

use serde_json::Value;

use super::age::since;
use super::{Column, Resource, Strategy};
use objects::fields::{at, has, number, text};
use objects::validation::{FieldError, names, values};

/// Limits of events with an `eventTime`, as upstream.
const MAX_LENGTH: usize = 128;
const MAX_MESSAGE_LENGTH: usize = 1024;

pub fn row() -> Resource {
    Resource::row("Event", "events", EventStrategy)
        // The name of the object, with a suffix, must fit.
        .named_by(names::path_segment)
        .creating_on_update()
        .expiring()
        .short_names(&["ev"])
        .selectable(&[
            "involvedObject.kind",
            "involvedObject.namespace",
            "involvedObject.name",
            "involvedObject.uid",
            "involvedObject.apiVersion",
            "involvedObject.resourceVersion",
            "involvedObject.fieldPath",
            "reason",
            "reportingComponent",
            "type",
            "source",
        ])
        .columns(columns())
}

/// Also used by events.k8s.io.
pub(super) fn columns() -> Vec<Column> {
    vec![
        Column::new("Last Seen", "string", "Time since it happened last."),
        Column::new("Type", "string", "Normal or Warning."),
        Column::new("Reason", "string", "Why it happened, in one word."),
        Column::new("Object", "string", "Kind and name of what it happened to."),
        Column::wide("Subobject", "string", "Part of the object."),
        Column::wide("Source", "string", "Who reported it."),
        Column::new("Message", "string", "What happened."),
        Column::wide("First Seen", "string", "Time since it happened first."),
        Column::wide("Count", "string", "How often it happened."),
        Column { priority: 1, ..Column::object_name() },
    ]
}

pub(super) struct EventStrategy;

impl Strategy for EventStrategy {
    /// As upstream, only events with an `eventTime` need a reporter.
    fn validate(&self, event: &Value) -> Vec<FieldError> {
        let is_timed = has(event, "eventTime");
        let mut errors: Vec<FieldError> = validate_namespace(event, is_timed).into_iter().collect();
        if is_timed {
            errors.extend(validate_reporter(event));
        }
        errors
    }

    fn selectable_values(&self, event: &Value) -> Option<Vec<String>> {
        let involved = |field: &str| text(event, &format!("involvedObject.{field}")).to_owned();
        Some(vec![
            involved("kind"),
            involved("namespace"),
            involved("name"),
            involved("uid"),
            involved("apiVersion"),
            involved("resourceVersion"),
            involved("fieldPath"),
            text(event, "reason").to_owned(),
            text(event, "reportingComponent").to_owned(),
            text(event, "type").to_owned(),
            first(text(event, "source.component"), text(event, "reportingComponent")).to_owned(),
        ])
    }

    fn cells(&self, event: &Value, now: i64) -> Option<Vec<Value>> {
        let first_seen = first(text(event, "firstTimestamp"), text(event, "eventTime"));
        let mut last_seen = first(text(event, "lastTimestamp"), first_seen);
        let mut count = match number(event, "count") {
            0 => 1,
            count => count,
        };
        if let Some(series) = at(event, "series") {
            last_seen = text(series, "lastObservedTime");
            count = number(series, "count");
        }
        Some(vec![
            since(last_seen, now).into(),
            text(event, "type").into(),
            text(event, "reason").into(),
            target(event).into(),
            text(event, "involvedObject.fieldPath").into(),
            source(event).into(),
            text(event, "message").trim().into(),
            since(first_seen, now).into(),
            count.into(),
            text(event, "metadata.name").into(),
        ])
    }
}

/// An event is in the namespace of its object; one about a cluster-scoped object is in `default`.
fn validate_namespace(event: &Value, is_timed: bool) -> Option<FieldError> {
    let namespace = text(event, "metadata.namespace");
    let involved = text(event, "involvedObject.namespace");
    let agrees = match involved {
        "" => namespace == "default" || is_timed && namespace == "kube-system",
        involved => involved == namespace || is_timed,
    };
    let detail = "does not match event.namespace";
    (!agrees).then(|| FieldError::invalid("involvedObject.namespace", involved, detail))
}

fn validate_reporter(event: &Value) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let component = text(event, "reportingComponent");
    errors.extend(values::required(event, "reportingComponent", ""));
    errors.extend(values::form("reportingComponent", component, names::qualified_name));
    for field in ["reportingInstance", "action", "reason"] {
        errors.extend(values::required(event, field, ""));
        errors.extend(too_long(field, text(event, field), MAX_LENGTH));
    }
    errors.extend(too_long("message", text(event, "message"), MAX_MESSAGE_LENGTH));
    errors
}

fn too_long(field: &str, value: &str, limit: usize) -> Option<FieldError> {
    let detail = format!("can have at most {limit} characters");
    (value.len() > limit).then(|| FieldError::invalid(field, "", detail))
}

fn first<'a>(one: &'a str, other: &'a str) -> &'a str {
    if one.is_empty() { other } else { one }
}

fn target(event: &Value) -> String {
    let kind = text(event, "involvedObject.kind").to_lowercase();
    match text(event, "involvedObject.name") {
        "" => kind,
        name => format!("{kind}/{name}"),
    }
}

fn source(event: &Value) -> String {
    let component = first(text(event, "source.component"), text(event, "reportingComponent"));
    match first(text(event, "source.host"), text(event, "reportingInstance")) {
        "" => component.to_owned(),
        instance => format!("{component}, {instance}"),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    const NOW: i64 = 1_767_226_200; // 2026-01-01T00:10:00Z

    #[test]
    fn cells() {
        let event = json!({
            "metadata": {"name": "web.1", "namespace": "default"},
            "involvedObject": {"kind": "Pod", "name": "web", "fieldPath": "spec.containers{a}"},
            "type": "Normal", "reason": "Pulled", "message": " done\n", "count": 3,
            "source": {"component": "kubelet", "host": "n1"},
            "firstTimestamp": "2026-01-01T00:00:00Z", "lastTimestamp": "2026-01-01T00:09:00Z"});
        assert_eq!(
            Value::from(EventStrategy.cells(&event, NOW)),
            json!([
                "60s",
                "Normal",
                "Pulled",
                "pod/web",
                "spec.containers{a}",
                "kubelet, n1",
                "done",
                "10m",
                3,
                "web.1"
            ])
        );
    }

    #[test]
    fn newer_events_have_a_time_and_a_series() {
        let event = json!({"eventTime": "2026-01-01T00:08:00.000001Z",
            "reportingComponent": "scheduler", "involvedObject": {"kind": "Node"}});
        let cells = EventStrategy.cells(&event, NOW).expect("cells");
        assert_eq!(
            (&cells[0], &cells[3], &cells[5]),
            (&json!("2m"), &json!("node"), &json!("scheduler"))
        );
        assert_eq!(cells[8], 1);
        let event = json!({"eventTime": "2026-01-01T00:08:00Z",
            "series": {"count": 9, "lastObservedTime": "2026-01-01T00:09:55.5Z"}});
        let cells = EventStrategy.cells(&event, NOW).expect("cells");
        assert_eq!((&cells[0], &cells[7], &cells[8]), (&json!("5s"), &json!("2m"), &json!(9)));
    }

    #[test]
    fn lives_beside_its_object() {
        let event = |namespace: &str, involved: &str| json!({"metadata": {"namespace": namespace}, "involvedObject": {"namespace": involved}});
        assert_eq!(EventStrategy.validate(&event("a", "a")), []);
        assert_eq!(EventStrategy.validate(&event("default", "")), []);
        assert_eq!(
            EventStrategy.validate(&event("a", "b"))[0].to_string(),
            "involvedObject.namespace: Invalid value: \"b\": does not match event.namespace"
        );
    }

    #[test]
    fn events_with_a_time_need_a_reporter() {
        let mut event = json!({"metadata": {"namespace": "a"},
            "involvedObject": {"namespace": "b"}, "eventTime": "2026-01-01T00:00:00.000000Z",
            "reportingComponent": "example.com/ctl", "reportingInstance": "ctl-1",
            "action": "Start", "reason": "Started"});
        assert_eq!(EventStrategy.validate(&event), []);
        event["action"] = "".into();
        event["reason"] = "x".repeat(129).into();
        let errors = objects::validation::aggregate(&EventStrategy.validate(&event));
        let expected = "[action: Required value, reason: Invalid value: \"\": can have at most 128 \
                        characters]";
        assert_eq!(errors, expected);
    }
}
