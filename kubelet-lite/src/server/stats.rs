//! `/stats/summary`, `/metrics/resource` and `/metrics/cadvisor`, read from cgroups and disks on request.

use std::fmt::Write;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use http::{HeaderMap, StatusCode, Uri};
use serde_json::{Value, json};

use super::{Nodes, Refusal};
use crate::eviction::Signal;
use crate::eviction::disk::PodUsage;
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
    uri: Uri,
) -> Result<Json<Value>, Refusal> {
    let node = nodes.addressed(&headers)?;
    let mut now = Arc::new(sample(node).await?);
    let before = node.samples.baseline(&now);
    if now.time - before.time < WINDOW.as_nanos() as i64 {
        tokio::time::sleep(WINDOW).await;
        now = Arc::new(sample(node).await?);
    }
    let mut summary = summarize(&node.name, &before, &now);
    let skips_disk = uri.query().is_some_and(|query| query.contains("only_cpu_and_memory=true"));
    if let Some(disk) = node.provider.disk(&node.layout).filter(|_| !skips_disk) {
        add_disk_usage(node, disk, &now, &mut summary).await;
    }
    Ok(Json(summary))
}

/// The figures by which pods are evicted.
async fn add_disk_usage(node: &NodeHandle, disk: &Path, sample: &Sample, summary: &mut Value) {
    let time = Time::from_nanos(sample.time);
    if let Some(disk) = Signal::Disk.measure(disk) {
        summary["node"]["fs"] =
            json!({"time": time, "availableBytes": disk.available, "capacityBytes": disk.capacity});
    }
    for (index, PodSample { sandbox, .. }) in sample.pods.iter().enumerate() {
        let Some(handle) = node.pods.get(&sandbox.uid) else { continue };
        let usage = PodUsage::measure(&node.layout, &*node.runtime, &handle.pod()).await;
        let volume = |(name, bytes)| json!({"time": time, "name": name, "usedBytes": bytes});
        summary["pods"][index]["volume"] = usage.volumes.iter().map(volume).collect();
        summary["pods"][index]["ephemeral-storage"] =
            json!({"time": time, "usedBytes": usage.total()});
    }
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

/// The series of cAdvisor on which the usual dashboards of processor and memory rest.
pub(super) async fn cadvisor_metrics(
    State(nodes): State<Nodes>,
    headers: HeaderMap,
) -> Result<String, Refusal> {
    let node = nodes.addressed(&headers)?;
    let sample = sample(node).await?;
    let mut rows = vec![("id=\"/\"".to_owned(), Sample::NODE)];
    for PodSample { sandbox, containers } in &sample.pods {
        let own = containers.iter().map(|one| (&*one.name, &*one.image, &*one.id));
        for (name, image, id) in own.chain([("", "", &*sandbox.id)]) {
            let (namespace, pod) = (&sandbox.namespace, &sandbox.name);
            rows.push((format!("container={name:?},id={id:?},image={image:?},namespace={namespace:?},pod={pod:?}"), id));
        }
    }
    let (cores, bytes) = (node.capacity.milli_cpu / 1000, node.capacity.memory_bytes);
    let mut text = format!("machine_cpu_cores {cores}\nmachine_memory_bytes {bytes}\n");
    let mut family = |name: &str, kind: &str, read: fn(&Usage) -> f64| {
        let _ = writeln!(text, "# TYPE {name} {kind}");
        for (labels, id) in &rows {
            text.extend(
                sample.usage.get(*id).map(|usage| format!("{name}{{{labels}}} {}\n", read(usage))),
            );
        }
    };
    family("container_cpu_usage_seconds_total", "counter", |usage| usage.cpu_nanos as f64 / 1e9);
    family("container_memory_usage_bytes", "gauge", |usage| usage.memory_bytes as f64);
    family("container_memory_working_set_bytes", "gauge", |usage| usage.working_set_bytes as f64);
    Ok(text)
}
