//! Reading of one metric from the resource, custom or external metrics API.

use std::collections::HashMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::Client;
use objects::selector::LabelSelector;
use objects::view::nullable;
use serde::Deserialize;

use super::failure::Failure;
use super::object::{Amount, Metric, Reference};
use super::target::{escape, kind_of};
use crate::error::Result;
use crate::kit::Collection;

/// Time that a metrics server has for an answer.
const TIMEOUT: Duration = Duration::from_secs(30);

#[derive(Clone, Copy, Default)]
pub struct Sample {
    pub milli: f64,
    /// Start of the window that was measured.
    pub since: Option<Timestamp>,
}

pub enum Reading {
    /// By the Pod's name.
    PerPod(HashMap<String, Sample>),
    Total {
        milli: f64,
    },
}

/// An answer of any of the three APIs, which the schema table does not describe.
#[derive(Deserialize)]
struct Answer {
    #[serde(default, deserialize_with = "nullable")]
    items: Vec<Measurement>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Measurement {
    // Of custom and external metrics.
    described_object: Reference,
    value: Amount,
    // Of a Pod's resources.
    metadata: Reference,
    #[serde(deserialize_with = "nullable")]
    containers: Vec<Usage>,
    timestamp: Option<String>,
    /// A duration for resources, and a number of seconds elsewhere.
    window: serde_json::Value,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Usage {
    name: String,
    #[serde(deserialize_with = "nullable")]
    usage: HashMap<String, Amount>,
}

impl Metric {
    /// `cpu` or `memory`, for a metric of resources.
    pub fn resource(&self) -> Option<&str> {
        self.source().1.name.as_deref()
    }

    pub fn includes(&self, container: &str) -> bool {
        self.source().1.container.as_ref().is_none_or(|wanted| wanted == container)
    }

    pub fn description(&self) -> String {
        let (field, source) = self.source();
        match self.resource() {
            Some(name) if source.target.average_value.0.is_some() => format!("{name} resource"),
            Some(name) => format!("{name} resource utilization (percentage of request)"),
            None => format!("{field} metric {}", source.metric.as_ref().map_or("", |it| &it.name)),
        }
    }

    /// `pods` is the label selector of the target's Pods.
    pub async fn read(
        &self,
        client: &Client,
        namespace: &str,
        pods: &str,
    ) -> Result<Reading, Failure> {
        let (scope, pods) = (format!("namespaces/{namespace}"), escape(pods));
        if let Some(resource) = self.resource() {
            let found =
                fetch(client, "resource", &format!("{scope}/pods?labelSelector={pods}")).await?;
            return Ok(Reading::PerPod(
                found.into_iter().filter_map(|pod| self.usage(resource, pod)).collect(),
            ));
        }
        let metric = self.source().1.metric.clone().unwrap_or_default();
        let labels = match &metric.selector {
            None => String::new(),
            selector => escape(&LabelSelector::from_object(selector.as_ref())?.to_string()),
        };
        let name = escape(&metric.name);
        let query = format!("{name}?metricLabelSelector={labels}");
        let (api, path) = match &self.source().1.described_object {
            None if self.type_ == "Pods" => {
                ("custom", format!("{scope}/pods/*/{query}&labelSelector={pods}"))
            }
            None => ("external", format!("{scope}/{name}?labelSelector={labels}")),
            Some(object) if object.kind == "Namespace" => {
                ("custom", format!("{scope}/metrics/{query}"))
            }
            Some(object) => {
                let resource = kind_of(client, object).await?.group_resource();
                ("custom", format!("{scope}/{resource}/{}/{query}", escape(&object.name)))
            }
        };
        let mut samples = Vec::new();
        for item in fetch(client, api, &path).await? {
            let milli = item.value.0.ok_or(Failure::NotAQuantity)?;
            samples.push((item.described_object.name, Sample { milli, since: None }));
        }
        Ok(match self.type_.as_str() {
            "Pods" => Reading::PerPod(samples.into_iter().collect()),
            _ => Reading::Total { milli: samples.iter().map(|(_, sample)| sample.milli).sum() },
        })
    }

    fn usage(&self, resource: &str, pod: Measurement) -> Option<(String, Sample)> {
        let mut containers =
            pod.containers.iter().filter(|one| self.includes(&one.name)).peekable();
        containers.peek()?;
        let milli = containers.map(|one| one.usage.get(resource)?.0).sum::<Option<f64>>()?;
        let window = pod.window.as_str().and_then(|text| base::duration::parse_nanos(text).ok());
        let end = pod.timestamp.and_then(|text| text.parse().ok());
        let since =
            end.map(|end| base::time::add(end, -SignedDuration::from_nanos(window.unwrap_or(0))));
        Some((pod.metadata.name, Sample { milli, since }))
    }
}

/// The items at `path`, from the first version of the API that has it.
async fn fetch(
    client: &Client,
    api: &'static str,
    path: &str,
) -> Result<Vec<Measurement>, Failure> {
    let read = |version: &'static str| async move {
        let metrics = Collection::new(client, format!("/apis/{version}"), "metrics");
        tokio::time::timeout(TIMEOUT, metrics.read_path::<Answer>(path))
            .await
            .map_err(|_| Failure::TimedOut(api))
    };
    let answer = match api {
        "resource" => read("metrics.k8s.io/v1beta1").await?,
        "custom" => match read("custom.metrics.k8s.io/v1beta2").await? {
            Err(error) if error.is_not_found() => read("custom.metrics.k8s.io/v1beta1").await?,
            answer => answer,
        },
        _ => read("external.metrics.k8s.io/v1beta1").await?,
    };
    let items = answer.map_err(|source| Failure::Fetch { api, source })?.items;
    if items.is_empty() { Err(Failure::Empty(api)) } else { Ok(items) }
}

#[cfg(test)]
mod tests {
    use serde_json::{from_value, json};

    use super::*;

    #[test]
    fn a_sample_is_the_usage_of_the_named_container_since_the_start_of_its_window() {
        let source = json!({"name": "cpu", "container": "a", "target": {"averageValue": 1}});
        let metric = json!({"type": "ContainerResource", "containerResource": source});
        let metric: Metric = from_value(metric).unwrap();
        assert_eq!(json!(metric.source().1), json!({"name": "cpu", "container": "a"}));
        let containers = [("a", "250m"), ("b", "1")]
            .map(|(name, cpu)| json!({"name": name, "usage": {"cpu": cpu}}));
        for (timestamp, window, since) in [
            ("1970-01-01T00:02:00Z", "1m30s", 30),
            ("9999-12-30T00:00:00Z", "-2562047h", Timestamp::MAX.as_second()),
        ] {
            let pod = json!({"metadata": {"name": "p"}, "timestamp": timestamp, "window": window,
                "containers": containers});
            let (name, sample) = metric.usage("cpu", from_value(pod).unwrap()).unwrap();
            assert_eq!((&*name, sample.milli), ("p", 250.0));
            assert_eq!(sample.since.map(Timestamp::as_second), Some(since));
        }
    }
}
