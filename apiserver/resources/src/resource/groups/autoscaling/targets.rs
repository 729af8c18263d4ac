//! The cell that shows the metrics of a HorizontalPodAutoscaler: current and wanted values.

use serde_json::Value;

use objects::fields::{at, items, text};

/// Metrics that are shown; the others are counted.
const SHOWN: usize = 2;

/// `cpu: 12%/70%, 3/10 (avg)`; `<unknown>` where nothing has been measured.
pub fn shown(autoscaler: &Value) -> String {
    let metrics = items(autoscaler, "spec.metrics");
    if metrics.is_empty() {
        return "<none>".to_owned();
    }
    let current = items(autoscaler, "status.currentMetrics");
    let first: Vec<String> = metrics
        .iter()
        .enumerate()
        .take(SHOWN)
        .map(|(index, metric)| pair(metric, current.get(index)))
        .collect();
    match metrics.len().saturating_sub(SHOWN) {
        0 => first.join(", "),
        more => format!("{} + {more} more...", first.join(", ")),
    }
}

fn pair(metric: &Value, current: Option<&Value>) -> String {
    let source = match text(metric, "type") {
        "Object" => "object",
        "External" => "external",
        "Pods" => "pods",
        "Resource" => "resource",
        "ContainerResource" => "containerResource",
        _ => return "<unknown type>".to_owned(),
    };
    let amount = |holder: Option<&Value>, side: &str, field: &str| -> Option<String> {
        let value = at(holder?, &format!("{source}.{side}.{field}"))?;
        Some(value.as_str().map_or_else(|| value.to_string(), str::to_owned))
    };
    let name = text(metric, &format!("{source}.name"));
    let label = if name.is_empty() { String::new() } else { format!("{name}: ") };
    let unknown = || "<unknown>".to_owned();
    if let Some(wanted) = amount(Some(metric), "target", "averageUtilization") {
        let used = amount(current, "current", "averageUtilization");
        return format!(
            "{label}{}/{wanted}%",
            used.map_or_else(unknown, |used| format!("{used}%"))
        );
    }
    let (field, mark) = match amount(Some(metric), "target", "averageValue") {
        Some(_) if matches!(source, "object" | "external") => ("averageValue", " (avg)"),
        Some(_) => ("averageValue", ""),
        None => ("value", ""),
    };
    let wanted = amount(Some(metric), "target", field).unwrap_or_else(|| "<auto>".to_owned());
    let used = amount(current, "current", field).unwrap_or_else(unknown);
    format!("{label}{used}/{wanted}{mark}")
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_metric_shows_where_it_stands() {
        let cpu = json!({"type": "Resource", "resource": {"name": "cpu",
            "target": {"averageUtilization": 70}}});
        let queue = json!({"type": "External", "external": {"target": {"averageValue": "30"}}});
        let now = json!({"type": "Resource", "resource": {"current": {"averageUtilization": 12}}});
        let autoscaler = json!({"spec": {"metrics": [cpu, queue, cpu]},
            "status": {"currentMetrics": [now]}});
        assert_eq!(shown(&autoscaler), "cpu: 12%/70%, <unknown>/30 (avg) + 1 more...");
        assert_eq!(shown(&json!({})), "<none>");
    }
}
