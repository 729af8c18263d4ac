//! Metrics in the form that annotations of the first version have: other names, and no levels below
//! the source.

use serde_json::{Value, json};

use objects::fields::{at, ensure, has, text};

/// Paths of fields in the second version, and their names in annotations, for each source.
type Names = [(&'static str, &'static [(&'static str, &'static str)]); 5];

/// Metrics of a spec.
pub const WANTED: Names = [
    (
        "resource",
        &[
            ("name", "name"),
            ("target.averageUtilization", "targetAverageUtilization"),
            ("target.averageValue", "targetAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("name", "name"),
            ("container", "container"),
            ("target.averageUtilization", "targetAverageUtilization"),
            ("target.averageValue", "targetAverageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metric.name", "metricName"),
            ("metric.selector", "selector"),
            ("target.averageValue", "targetAverageValue"),
        ],
    ),
    (
        "object",
        &[
            ("describedObject", "target"),
            ("metric.name", "metricName"),
            ("metric.selector", "selector"),
            ("target.value", "targetValue"),
            ("target.averageValue", "averageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metric.name", "metricName"),
            ("metric.selector", "metricSelector"),
            ("target.value", "targetValue"),
            ("target.averageValue", "targetAverageValue"),
        ],
    ),
];

/// Metrics of a status.
pub const CURRENT: Names = [
    (
        "resource",
        &[
            ("name", "name"),
            ("current.averageUtilization", "currentAverageUtilization"),
            ("current.averageValue", "currentAverageValue"),
        ],
    ),
    (
        "containerResource",
        &[
            ("name", "name"),
            ("container", "container"),
            ("current.averageUtilization", "currentAverageUtilization"),
            ("current.averageValue", "currentAverageValue"),
        ],
    ),
    (
        "pods",
        &[
            ("metric.name", "metricName"),
            ("metric.selector", "selector"),
            ("current.averageValue", "currentAverageValue"),
        ],
    ),
    (
        "object",
        &[
            ("describedObject", "target"),
            ("metric.name", "metricName"),
            ("metric.selector", "selector"),
            ("current.value", "currentValue"),
            ("current.averageValue", "averageValue"),
        ],
    ),
    (
        "external",
        &[
            ("metric.name", "metricName"),
            ("metric.selector", "metricSelector"),
            ("current.value", "currentValue"),
            ("current.averageValue", "currentAverageValue"),
        ],
    ),
];

pub fn to_old(metric: &Value, names: &Names) -> Value {
    convert(metric, names, |(new, old)| (new, old))
}

pub fn from_old(metric: &Value, names: &Names) -> Value {
    let mut metric = convert(metric, names, |(new, old)| (old, new));
    for (source, _) in names {
        let target = format!("{source}.target");
        if !has(&metric, &target) {
            continue;
        }
        let kind = match () {
            () if has(&metric, &format!("{target}.averageUtilization")) => "Utilization",
            () if has(&metric, &format!("{target}.averageValue")) => "AverageValue",
            () => "Value",
        };
        put(&mut metric, &format!("{target}.type"), kind.into());
    }
    metric
}

fn convert(
    metric: &Value,
    names: &Names,
    way: fn((&'static str, &'static str)) -> (&'static str, &'static str),
) -> Value {
    let mut converted = json!({"type": text(metric, "type")});
    for (source, fields) in names {
        for (from, to) in fields.iter().copied().map(way) {
            if let Some(value) = at(metric, &format!("{source}.{from}")) {
                put(&mut converted, &format!("{source}.{to}"), value.clone());
            }
        }
    }
    converted
}

fn put(object: &mut Value, path: &str, value: Value) {
    if let Some((parent, field)) = path.rsplit_once('.')
        && let Some(parent) = ensure(object, parent)
    {
        parent.insert(field.to_owned(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_come_back_as_they_were() {
        for metric in [
            json!({"type": "Resource", "resource": {"name": "memory",
                "target": {"type": "Utilization", "averageUtilization": 60}}}),
            json!({"type": "Object", "object": {"describedObject": {"kind": "Ingress", "name": "i"},
                "metric": {"name": "rps"}, "target": {"type": "Value", "value": "100"}}}),
            json!({"type": "External", "external": {"metric": {"name": "q", "selector": {}},
                "target": {"type": "AverageValue", "averageValue": "30"}}}),
        ] {
            assert_eq!(from_old(&to_old(&metric, &WANTED), &WANTED), metric);
        }
        let current = json!({"type": "Pods", "pods": {"metric": {"name": "rps"},
            "current": {"averageValue": "1"}}});
        let old = to_old(&current, &CURRENT);
        assert_eq!(old["pods"], json!({"metricName": "rps", "currentAverageValue": "1"}));
        assert_eq!(from_old(&old, &CURRENT), current);
    }
}
