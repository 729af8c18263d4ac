//! The two CustomResourceDefinitions, and the mark by which they are this controller's.

use base::task::BoxFuture;
use client::Connector;
use kubelet_lite::rest::{self, PatchKind};
use objects::fields::text;
use run_admin::manifests::{DEFINITIONS, client_of, until_served};
use serde_json::{Value, json};
use settings::manifests::Manifest;

pub const GROUP: &str = "helm.cattle.io";
/// Annotation of the definitions. Without it they are those of a controller that the user runs.
pub(super) const MARK: &str = "coracle.io/built-in-controller";
pub(super) const CHARTS: (&str, &str) = ("HelmChart", "helmcharts");
pub(super) const CONFIGS: (&str, &str) = ("HelmChartConfig", "helmchartconfigs");

/// Creates the definitions if manifests need them and do not bring their own. A failure shows when these are applied.
pub fn define_for<'a>(connector: &'a Connector, all: &'a [Manifest]) -> BoxFuture<'a, ()> {
    Box::pin(async move {
        let is_needed =
            all.iter().any(|one| text(&one.object, "apiVersion").split('/').next() == Some(GROUP));
        let is_brought =
            all.iter().filter_map(Manifest::definition).any(|name| name.ends_with(GROUP));
        if is_needed
            && !is_brought
            && let Err(error) = define(&client_of(connector), false).await
        {
            tracing::warn!("cannot define HelmCharts: {}", client::readable(&*error));
        }
    })
}

/// `takes_over` also marks definitions that exist.
pub(super) async fn define(client: &kube::Client, takes_over: bool) -> anyhow::Result<()> {
    for names in [CONFIGS, CHARTS] {
        let name = format!("{}.{GROUP}", names.1);
        let path = format!("{DEFINITIONS}/{name}");
        let written = match rest::optional::<Value>(client, &path).await? {
            None => rest::create::<Value>(client, DEFINITIONS, &definition(names)).await,
            Some(found) if takes_over && found["metadata"]["annotations"][MARK].is_null() => {
                let mark = json!({"metadata": {"annotations": {MARK: "true"}}});
                rest::patch(client, &path, PatchKind::Merge, &mark).await
            }
            Some(found) => Ok(found),
        };
        match written {
            Err(error) if rest::code(&error) != Some(409) => return Err(error.into()),
            _ => until_served(client, &name).await?,
        }
    }
    Ok(())
}

/// The controller judges the fields, and reports in the status.
fn definition((kind, plural): (&str, &str)) -> Value {
    let open = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let columns = [
        ("Chart", ".spec.chart"),
        ("Version", ".spec.version"),
        ("TargetNamespace", ".spec.targetNamespace"),
        ("Failed", ".status.conditions[?(@.type==\"Failed\")].status"),
    ];
    let columns = columns.iter().filter(|_| kind == CHARTS.0);
    json!({
        "apiVersion": "apiextensions.k8s.io/v1",
        "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("{plural}.{GROUP}"), "annotations": {MARK: "true"}},
        "spec": {
            "group": GROUP,
            "scope": "Namespaced",
            "names": {"kind": kind, "plural": plural},
            "versions": [{
                "name": "v1", "served": true, "storage": true, "subresources": {"status": {}},
                "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": open, "status": open}}},
                "additionalPrinterColumns": Value::from_iter(columns.map(|(name, path)| json!({"name": name, "type": "string", "jsonPath": path}))),
            }],
        },
    })
}
