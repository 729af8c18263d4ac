//! Pods and namespaces as far as network policies read them: labels, addresses and named ports.
//!
//! The view is a group of its own, so that roles grant it without the objects themselves. It is listed and
//! watched as a whole, in JSON, and is in no discovery document.

use http::header::USER_AGENT;
use http::{HeaderMap, Method};
use resources::Status;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::list_options::ListOptions;
use super::list_response::list_metadata;
use super::read::read_page;
use super::watch::watch;
use crate::cache::Entry;
use crate::call::Call;
use crate::filter::Filter;
use crate::request::{Path, Query, ResourcePath};
use crate::response::{Reply, array_body, json_response};
use crate::watch::Projection;

pub const GROUP: &str = "network.coracle.io";

/// Leads the lists of all pods and namespaces that Coracle's kubelet makes to the view, before they are
/// authorized. So nodes send the same requests to every server, and those of earlier releases go on
/// enforcing policies. A client that takes the kubelet's name only gets less.
pub fn redirect(mut path: Path, method: &Method, query: &Query, headers: &HeaderMap) -> Path {
    if let Path::Resource(resource) = &mut path
        && resource.group.is_empty()
        && projection(resource).is_some()
        && *method == Method::GET
        && !has_selector(query)
        && is_own_kubelet(headers)
    {
        GROUP.clone_into(&mut resource.group);
    }
    path
}

/// The version of a stock kubelet begins with `v`.
fn is_own_kubelet(headers: &HeaderMap) -> bool {
    let version = headers.get(USER_AGENT).and_then(|it| it.as_bytes().strip_prefix(b"kubelet/"));
    version.and_then(|version| version.first()).is_some_and(u8::is_ascii_digit)
}

fn has_selector(query: &Query) -> bool {
    ["fieldSelector", "labelSelector"].into_iter().any(|name| query.get(name).is_some())
}

fn projection(path: &ResourcePath) -> Option<Projection> {
    if path.version != "v1" || !path.namespace.is_empty() || !path.name.is_empty() {
        return None;
    }
    match path.plural.as_str() {
        "pods" => Some(pod_into),
        "namespaces" => Some(namespace_into),
        _ => None,
    }
}

pub async fn serve(call: &Call) -> Reply {
    let registry = &call.state.registry;
    let found = projection(&call.path).zip(registry.kind("", "v1", &call.path.plural));
    let (write, kind) = found.ok_or_else(Status::no_such_resource)?;
    if call.method != Method::GET {
        return Err(Status::method_not_allowed());
    }
    // A selector would tell of fields that the view leaves out.
    if has_selector(&call.query) {
        return Err(Status::bad_request(format!(
            "{GROUP} is read as a whole: leave out fieldSelector and labelSelector"
        )));
    }
    if call.watches() {
        return watch(call, &kind, Some(write)).await;
    }
    let (filter, options) =
        (Filter::parse(&kind, "", &call.query)?, ListOptions::parse(&call.query, false)?);
    let page = read_page(registry, &kind, &filter, &options).await?;
    let (list, metadata) = (kind.row.list_kind(), list_metadata(&page));
    let head = format!(r#"{{"kind":"{list}","apiVersion":"v1","metadata":{metadata},"items":["#);
    let body = array_body(head.into_bytes(), page.entries, b"]}\n", move |out, entry| {
        entry.value().map(|value| write(out, entry, &value, entry.mod_revision))
    })?;
    Ok(json_response(200, body))
}

/// The fields that are shown. All others are skipped while the stored bytes are read.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Shown {
    metadata: Metadata,
    spec: Spec,
    status: State,
}

#[derive(Default, Deserialize)]
struct Metadata {
    uid: Option<String>,
    labels: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase")]
struct Spec {
    node_name: Option<String>,
    host_network: Option<bool>,
    containers: Option<Vec<Container>>,
    init_containers: Option<Vec<Container>>,
}

#[derive(Deserialize)]
struct Container {
    ports: Option<Vec<Port>>,
}

#[derive(Deserialize, Serialize)]
#[serde(rename_all = "camelCase")]
struct Port {
    name: Option<String>,
    #[serde(default)]
    container_port: i32,
    #[serde(skip_serializing_if = "Option::is_none")]
    protocol: Option<String>,
}

#[derive(Default, Deserialize, Serialize)]
struct State {
    #[serde(skip_serializing_if = "Option::is_none")]
    phase: Option<String>,
    #[serde(rename = "podIP", skip_serializing_if = "Option::is_none")]
    pod_ip: Option<String>,
    #[serde(rename = "podIPs", skip_serializing_if = "Option::is_none")]
    pod_ips: Option<Value>,
}

/// An object that does not parse is shown by its name alone. A pod then has no address, and stays closed.
fn read(entry: &Entry, value: &[u8], kind: &str, revision: i64) -> (Value, Spec, State) {
    let Shown { metadata, spec, status } = serde_json::from_slice(value).unwrap_or_default();
    let (namespace, name) = (entry.namespace(), entry.name());
    let mut object = json!({"kind": kind, "apiVersion": "v1", "metadata": {
        "name": name,
        "resourceVersion": revision.to_string(),
        "uid": metadata.uid.unwrap_or_default(),
        "labels": metadata.labels.unwrap_or_else(|| json!({})),
    }});
    if !namespace.is_empty() {
        object["metadata"]["namespace"] = namespace.into();
    }
    (object, spec, status)
}

fn namespace_into(out: &mut Vec<u8>, entry: &Entry, value: &[u8], revision: i64) {
    out.extend_from_slice(read(entry, value, "Namespace", revision).0.to_string().as_bytes());
}

/// The named ports of all containers are shown as those of one.
fn pod_into(out: &mut Vec<u8>, entry: &Entry, value: &[u8], revision: i64) {
    let (mut pod, spec, status) = read(entry, value, "Pod", revision);
    let containers = spec.containers.into_iter().chain(spec.init_containers).flatten();
    let ports = containers.filter_map(|one| one.ports).flatten();
    let ports = Vec::from_iter(ports.filter(|port| port.name.is_some()));
    pod["spec"] = json!({
        "nodeName": spec.node_name.unwrap_or_default(),
        "hostNetwork": spec.host_network.unwrap_or_default(),
        "containers": [{"name": "", "ports": ports}],
    });
    pod["status"] = json!(status);
    out.extend_from_slice(pod.to_string().as_bytes());
}
