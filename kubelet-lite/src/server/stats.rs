//! `/stats/summary`, `/metrics/resource` and `/metrics/cadvisor`, read from cgroups and disks on request.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use axum::Json;
use axum::extract::State;
use http::{HeaderMap, StatusCode, Uri};
use serde_json::{Value, json};

use super::metrics::{Answer, answer};
use super::page::{Labels, Page};
use super::{Nodes, Refusal};
use crate::checkpoint::blocking;
use crate::eviction::Signal;
use crate::eviction::disk::PodUsage;
use crate::kubelet::NodeHandle;
use crate::metrics::cadvisor;
use crate::node::usage::{PodSample, Sample};
use crate::pod::time::{NANOS_PER_SECOND, Time};
use crate::runtime::Usage;

/// Least time between the two samples that give the summary's rates.
const WINDOW: Duration = Duration::from_millis(500);

pub(super) async fn sample(node: &NodeHandle) -> Result<Sample, Refusal> {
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
    let has_rates = now.usage.values().all(|usage| usage.nano_cores.is_some());
    let before = if has_rates { now.clone() } else { node.samples.baseline(&now) };
    if !has_rates && now.time - before.time < WINDOW.as_nanos() as i64 {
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
            "usageNanoCores": usage.nano_cores.unwrap_or((spent as f64 / seconds) as u64)});
        fields["memory"] = json!({"time": time, "usageBytes": usage.memory_bytes,
            "workingSetBytes": usage.working_set_bytes});
        if let Some(bytes) = usage.rss_bytes {
            fields["memory"]["rssBytes"] = bytes.into();
        }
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
    Ok(resource_text(&sample(nodes.addressed(&headers)?).await?))
}

/// The end of a family's name, its help and its value.
type Measure = (&'static str, &'static str, fn(&Usage) -> f64);

const CPU: Measure = ("cpu_usage_seconds_total", "CPU time.", |usage| usage.cpu_nanos as f64 / 1e9);
const WORKING_SET: Measure =
    ("memory_working_set_bytes", "Memory without inactive file cache.", |usage| {
        usage.working_set_bytes as f64
    });

/// Adds a family for each measure, with those of the `members` whose id the sample has.
fn add_usage(
    page: &mut Page,
    sample: &Sample,
    level: &str,
    members: &[(Labels, &str)],
    measures: &[Measure],
) {
    for (name, help, read) in measures {
        let row =
            |(labels, id): &(Labels, &str)| Some((labels.clone(), read(sample.usage.get(*id)?)));
        page.add(&format!("{level}_{name}"), help, members.iter().filter_map(row));
    }
}

/// Labels are in the order that metrics-server expects.
fn resource_text(sample: &Sample) -> String {
    let (mut pods, mut containers, mut starts) = (Vec::new(), Vec::new(), Vec::new());
    for PodSample { sandbox, containers: own } in &sample.pods {
        let of_pod = vec![("namespace", sandbox.namespace.clone()), ("pod", sandbox.name.clone())];
        for container in own {
            let labels = [&[("container", container.name.clone())], &of_pod[..]].concat();
            starts.push((labels.clone(), container.started_at as f64 / 1e9));
            containers.push((labels, &*container.id));
        }
        pods.push((of_pod, &*sandbox.id));
    }
    let mut page = Page::default();
    page.add("container_start_time_seconds", "Start time in Unix seconds.", starts);
    for (level, members) in
        [("container", containers), ("pod", pods), ("node", vec![(vec![], Sample::NODE)])]
    {
        add_usage(&mut page, sample, level, &members, &[CPU, WORKING_SET]);
    }
    // metrics-server computes rates from the times of samples, which the library does not write.
    let stamp = |line: &str| match line.starts_with('#') {
        true => format!("{line}\n"),
        false => format!("{line} {}\n", sample.time / 1_000_000),
    };
    page.text().lines().map(stamp).collect()
}

pub(super) async fn cadvisor_metrics(State(nodes): State<Nodes>, headers: HeaderMap) -> Answer {
    let node = nodes.addressed(&headers)?;
    let (sample, runtime, capacity) =
        (sample(node).await?, node.runtime.clone(), node.capacity.clone());
    answer(blocking(move || cadvisor::page(&*runtime, &capacity, &sample)).await)
}
