//! `/stats/summary` and `/metrics/resource`: processor time and memory, read from cgroups on request.

use std::fmt::Write;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use http::{HeaderMap, StatusCode};
use serde_json::{Value, json};

use super::{Nodes, Refusal};
use crate::kubelet::NodeHandle;
use crate::node::usage::{PodSample, Sample};
use crate::pod::time::{NANOS_PER_SECOND, Time};
use crate::runtime::Usage;

/// Least time between the two samples that give the summary's rates.
const WINDOW: Duration = Duration::from_millis(500);

async fn sample(node: &NodeHandle) -> Result<Sample, Refusal> {
    Sample::take(node.runtime.clone())
        .await
        .map_err(|error| (StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))
}

pub(super) async fn summary(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<Json<Value>, Refusal> {
    let node = nodes.addressed(&headers)?;
    let mut now = Arc::new(sample(node).await?);
    let before = node.samples.baseline(&now);
    if now.time - before.time < WINDOW.as_nanos() as i64 {
        tokio::time::sleep(WINDOW).await;
        now = Arc::new(sample(node).await?);
    }
    Ok(Json(summarize(&node.name, &before, &now)))
}

fn summarize(name: &str, before: &Sample, now: &Sample) -> Value {
    let time = Time::from_nanos(now.time);
    let seconds = (now.time - before.time).max(1) as f64 / NANOS_PER_SECOND as f64;
    let stats = |mut fields: Value, id: &str| {
        let Some(usage) = now.usage.get(id) else { return fields };
        let spent = usage.cpu_nanos.saturating_sub(before.usage.get(id).unwrap_or(usage).cpu_nanos);
        fields["cpu"] = json!({"time": time, "usageCoreNanoSeconds": usage.cpu_nanos,
            "usageNanoCores": (spent as f64 / seconds) as u64});
        fields["memory"] = json!({"time": time, "usageBytes": usage.memory_bytes,
            "workingSetBytes": usage.working_set_bytes});
        fields
    };
    let pods = now.pods.iter().map(|PodSample { sandbox, containers }| {
        let containers = containers.iter().map(|one| {
            stats(json!({"name": one.name, "startTime": Time::from_nanos(one.started_at)}), &one.id)
        });
        let fields = json!({
            "podRef": {"name": sandbox.name, "namespace": sandbox.namespace, "uid": sandbox.uid},
            "startTime": Time::from_nanos(sandbox.created_at),
            "containers": Value::from_iter(containers),
        });
        stats(fields, &sandbox.id)
    });
    json!({"node": stats(json!({"nodeName": name}), Sample::NODE), "pods": Value::from_iter(pods),
        "window": format!("{seconds:.3}s")})
}

pub(super) async fn resource_metrics(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<String, Refusal> {
    Ok(prometheus_text(&sample(nodes.addressed(&headers)?).await?))
}

/// Labels are in the order that metrics-server expects. Names of objects need no escaping.
fn prometheus_text(sample: &Sample) -> String {
    let (mut pods, mut containers, mut starts) = (Vec::new(), Vec::new(), Vec::new());
    for PodSample { sandbox, containers: own } in &sample.pods {
        let of_pod = format!("namespace=\"{}\",pod=\"{}\"", sandbox.namespace, sandbox.name);
        pods.push((format!("{{{of_pod}}}"), sandbox.id.as_str()));
        for container in own {
            let labels = format!("{{container=\"{}\",{of_pod}}}", container.name);
            starts.push((labels.clone(), container.started_at as f64 / 1e9));
            containers.push((labels, container.id.as_str()));
        }
    }
    let mut text = String::new();
    let mut family = |name: &str, kind: &str, rows: Vec<(String, f64)>| {
        let _ = writeln!(text, "# TYPE {name} {kind}");
        for (labels, value) in rows {
            let _ = writeln!(text, "{name}{labels} {value} {}", sample.time / 1_000_000);
        }
    };
    family("container_start_time_seconds", "gauge", starts);
    for (level, members) in
        [("container", containers), ("pod", pods), ("node", vec![(String::new(), Sample::NODE)])]
    {
        let rows = |read: fn(&Usage) -> f64| {
            members
                .iter()
                .filter_map(|(labels, id)| Some((labels.clone(), read(sample.usage.get(*id)?))))
                .collect()
        };
        family(
            &format!("{level}_cpu_usage_seconds_total"),
            "counter",
            rows(|usage| usage.cpu_nanos as f64 / 1e9),
        );
        family(
            &format!("{level}_memory_working_set_bytes"),
            "gauge",
            rows(|usage| usage.working_set_bytes as f64),
        );
    }
    text
}
