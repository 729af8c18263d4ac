//! Reading of one metric from the resource, custom or external metrics API.

use std::collections::HashMap;
use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use kube::Client;
use objects::selector::LabelSelector;
use serde_json::Value;

use super::object::milli;
use super::target::{escape, kind_of};
use crate::error::{is_not_found, message};
use crate::kit::json::{items, text};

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

/// An entry of `spec.metrics`.
pub struct Metric<'a> {
    /// `Resource`, `ContainerResource`, `Pods`, `Object` or `External`.
    pub kind: &'a str,
    /// The field that holds `source`.
    pub field: String,
    pub source: &'a Value,
}

impl<'a> Metric<'a> {
    pub fn of(entry: &'a Value) -> Self {
        let kind = text(&entry["type"]);
        let (first, rest) = kind.split_at_checked(1).unwrap_or_default();
        let field = first.to_lowercase() + rest;
        Self { kind, source: &entry[&field], field }
    }

    /// `cpu` or `memory`, for a metric of resources.
    pub fn resource(&self) -> Option<&str> {
        self.source["name"].as_str()
    }

    pub fn includes(&self, container: &str) -> bool {
        self.source["container"].as_str().is_none_or(|wanted| wanted == container)
    }

    pub fn description(&self) -> String {
        match self.resource() {
            Some(name) if self.source["target"]["averageValue"].is_string() => {
                format!("{name} resource")
            }
            Some(name) => format!("{name} resource utilization (percentage of request)"),
            None => format!("{} metric {}", self.field, text(&self.source["metric"]["name"])),
        }
    }

    /// `pods` is the label selector of the target's Pods.
    pub async fn read(
        &self,
        client: &Client,
        namespace: &str,
        pods: &str,
    ) -> Result<Reading, String> {
        let (scope, pods) = (format!("namespaces/{namespace}"), escape(pods));
        if let Some(resource) = self.resource() {
            let found =
                fetch(client, "resource", &format!("{scope}/pods?labelSelector={pods}")).await?;
            return Ok(Reading::PerPod(
                found.iter().filter_map(|pod| self.usage(resource, pod)).collect(),
            ));
        }
        let name = escape(text(&self.source["metric"]["name"]));
        let labels = match self.source["metric"].get("selector") {
            None => String::new(),
            selector => escape(
                &LabelSelector::from_object(selector)
                    .map_err(|error| error.to_string())?
                    .to_string(),
            ),
        };
        let (object, query) =
            (&self.source["describedObject"], format!("{name}?metricLabelSelector={labels}"));
        let (api, path) = match self.kind {
            "External" => ("external", format!("{scope}/{name}?labelSelector={labels}")),
            "Pods" => ("custom", format!("{scope}/pods/*/{query}&labelSelector={pods}")),
            _ if object["kind"] == "Namespace" => ("custom", format!("{scope}/metrics/{query}")),
            _ => {
                let resource = kind_of(client, object).await?.group_resource();
                ("custom", format!("{scope}/{resource}/{}/{query}", escape(text(&object["name"]))))
            }
        };
        let mut samples = Vec::new();
        for item in fetch(client, api, &path).await? {
            let milli =
                milli(item["value"].as_str()).ok_or("the metric's value is not a quantity")?;
            samples.push((
                text(&item["describedObject"]["name"]).to_owned(),
                Sample { milli, since: None },
            ));
        }
        Ok(match self.kind {
            "Pods" => Reading::PerPod(samples.into_iter().collect()),
            _ => Reading::Total { milli: samples.iter().map(|(_, sample)| sample.milli).sum() },
        })
    }

    fn usage(&self, resource: &str, pod: &Value) -> Option<(String, Sample)> {
        let mut containers = items(&pod["containers"])
            .iter()
            .filter(|one| self.includes(text(&one["name"])))
            .peekable();
        containers.peek()?;
        let milli =
            containers.map(|one| milli(one["usage"][resource].as_str())).sum::<Option<f64>>()?;
        let window: SignedDuration = text(&pod["window"]).parse().unwrap_or_default();
        let since =
            text(&pod["timestamp"]).parse().and_then(|end: Timestamp| end.checked_sub(window)).ok();
        Some((text(&pod["metadata"]["name"]).to_owned(), Sample { milli, since }))
    }
}

/// The items at `path`, from the first version of the API that has it.
async fn fetch(client: &Client, api: &str, path: &str) -> Result<Vec<Value>, String> {
    let versions: &[&str] = match api {
        "resource" => &["metrics.k8s.io/v1beta1"],
        "custom" => &["custom.metrics.k8s.io/v1beta2", "custom.metrics.k8s.io/v1beta1"],
        _ => &["external.metrics.k8s.io/v1beta1"],
    };
    let failure = |cause: &str| format!("unable to fetch metrics from {api} metrics API: {cause}");
    let mut cause = String::new();
    for version in versions {
        let request = http::Request::get(format!("/apis/{version}/{path}")).body(Vec::new());
        let request = request.map_err(|error| failure(&error.to_string()))?;
        let answer = tokio::time::timeout(TIMEOUT, client.request::<Value>(request)).await;
        match answer.map_err(|_| failure("timed out"))? {
            Ok(list) if items(&list["items"]).is_empty() => {
                return Err(format!("no metrics returned from {api} metrics API"));
            }
            Ok(list) => return Ok(items(&list["items"]).to_vec()),
            Err(error) if is_not_found(&error) => cause = message(&error),
            Err(error) => return Err(failure(&message(&error))),
        }
    }
    Err(failure(&cause))
}
