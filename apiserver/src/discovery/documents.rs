//! Discovery documents, and their selection by path and Accept header.
//!
//! Each is rendered at its first request, and then served as shared bytes with an ETag. When the set of
//! resources changes (a custom resource is added or removed), the owner replaces the `Documents`.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use apiserver_core::api_service::Remotes;
use apiserver_core::negotiation::{Accept, MediaType};
use base::order::Order;
use bytes::Bytes;
use objects::fields::{items, text};
use resources::resource::Resource;
use serde_json::Value;

use super::{Versions, aggregated, legacy, remote};

/// Parameters of the aggregated documents' media types.
const AGGREGATED_V2: &str = ";g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList";
const AGGREGATED_V2BETA1: &str = ";g=apidiscovery.k8s.io;v=v2beta1;as=APIGroupDiscoveryList";

/// One document as bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Document {
    pub body: Bytes,
    /// For the ETag.
    pub hash: String,
    /// The parameters of the media type: `;g=…;v=…;as=…`.
    pub parameters: &'static str,
}

impl Document {
    fn new(parameters: &'static str, value: &Value) -> Self {
        let mut body = value.to_string();
        body.push('\n');
        let hash = format!("{:016X}", fnv1a(body.as_bytes()));
        Self { body: body.into(), hash, parameters }
    }
}

/// Result of a look-up by path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Found<'a> {
    /// The document in JSON, and the media type to send it in.
    Document(&'a Document, MediaType),
    /// The path exists, but in none of the accepted media types.
    NotAcceptable,
    NoSuchPath,
}

/// The part of the API that a path describes.
enum Subject {
    /// `/api`
    Core,
    /// `/apis`
    NamedGroups,
    Group(String),
    /// The resources of one version of a group.
    Version(Vec<Arc<Resource>>),
}

/// The media types of one path; only `/api` and `/apis` have the aggregated ones.
struct Forms {
    subject: Subject,
    legacy: OnceLock<Document>,
    v2: OnceLock<Document>,
    v2beta1: OnceLock<Document>,
}

pub struct Documents {
    resources: Vec<Arc<Resource>>,
    remotes: Remotes,
    server_address: String,
    paths: HashMap<String, Forms>,
}

impl Documents {
    /// `server_address` (`host:port`) is the address that `/api` returns to clients.
    pub fn new(resources: &[Arc<Resource>], server_address: &str) -> Self {
        Self::with_remotes(resources, &Remotes::new(), server_address)
    }

    /// The same with the groups of aggregated APIs, whose servers answer for their versions.
    pub(crate) fn with_remotes(
        resources: &[Arc<Resource>],
        remotes: &Remotes,
        server_address: &str,
    ) -> Self {
        let mut versions: HashMap<String, Vec<Arc<Resource>>> = HashMap::new();
        for row in resources {
            let root = if row.group.is_empty() { "api" } else { "apis" };
            versions.entry(format!("/{root}/{}", row.api_version())).or_default().push(row.clone());
        }
        let mut paths = HashMap::new();
        paths.insert("/api".to_owned(), Forms::new(Subject::Core));
        paths.insert("/apis".to_owned(), Forms::new(Subject::NamedGroups));
        let local = versions.values().map(|rows| &*rows[0].group);
        let groups = local.chain(remotes.values().map(|remote| &*remote.group));
        for name in groups.filter(|name| !name.is_empty()) {
            paths.insert(format!("/apis/{name}"), Forms::new(Subject::Group(name.to_owned())));
        }
        for (path, rows) in versions {
            paths.insert(path, Forms::new(Subject::Version(rows)));
        }
        Self {
            resources: resources.to_vec(),
            remotes: remotes.clone(),
            server_address: server_address.to_owned(),
            paths,
        }
    }

    /// The local and remote groups of a subject in the aggregated form, with the detail that `render` gives.
    fn groups(&self, subject: &Subject, render: fn(&str, &Versions<'_>) -> Value) -> Vec<Value> {
        let local = group(self.resources.iter().filter(|row| subject.has_group(&row.group)));
        let mut groups: Vec<Value> =
            local.iter().map(|(name, versions)| render(name, versions)).collect();
        let mut remotes = self.remotes.clone();
        remotes.retain(|_, remote| subject.has_group(&remote.group));
        remote::merge(&mut groups, &remotes);
        groups
    }

    fn render_legacy(&self, subject: &Subject) -> Document {
        let groups = self.groups(subject, aggregated::outline);
        let value = match subject {
            Subject::Core => {
                let versions: Vec<&str> = groups.iter().flat_map(version_names).collect();
                legacy::api_versions(&versions, &self.server_address)
            }
            Subject::NamedGroups => legacy::group_list(groups.iter().map(summary).collect()),
            Subject::Group(_) => legacy::single_group(summary(&groups[0])),
            Subject::Version(rows) => {
                let resources: Vec<&Resource> = rows.iter().map(Arc::as_ref).collect();
                legacy::resource_list(&rows[0].api_version(), &resources)
            }
        };
        Document::new("", &value)
    }

    /// The document in the first accepted media type.
    fn negotiate<'f>(
        &self,
        forms: &'f Forms,
        accept: &Accept<'_>,
    ) -> Option<(&'f Document, MediaType)> {
        let subject = &forms.subject;
        let has_aggregated = matches!(subject, Subject::Core | Subject::NamedGroups);
        let render_aggregated = |version: &str, parameters: &'static str| {
            let groups = self.groups(subject, aggregated::group);
            Document::new(parameters, &aggregated::group_discovery_list(version, groups))
        };
        accept.select(|range, media_type| {
            let parameter = |name| range.parameter(name).unwrap_or_default();
            let document = match (parameter("g"), parameter("as"), parameter("v")) {
                ("", "", "") => forms.legacy.get_or_init(|| self.render_legacy(subject)),
                ("apidiscovery.k8s.io", "APIGroupDiscoveryList", "v2") if has_aggregated => {
                    forms.v2.get_or_init(|| render_aggregated("v2", AGGREGATED_V2))
                }
                ("apidiscovery.k8s.io", "APIGroupDiscoveryList", "v2beta1") if has_aggregated => {
                    forms.v2beta1.get_or_init(|| render_aggregated("v2beta1", AGGREGATED_V2BETA1))
                }
                _ => return None,
            };
            Some((document, media_type))
        })
    }

    /// The document for a GET of `path` with this Accept header. A trailing slash is ignored.
    pub fn find(&self, path: &str, accept: Option<&str>) -> Found<'_> {
        let Some(forms) = self.paths.get(path.trim_end_matches('/')) else {
            return Found::NoSuchPath;
        };
        match self.negotiate(forms, &Accept::parse(accept)) {
            Some((document, media_type)) => Found::Document(document, media_type),
            None => Found::NotAcceptable,
        }
    }

    /// All discovery paths, for the index at `/`.
    pub fn paths(&self) -> Vec<&str> {
        let mut paths: Vec<&str> = self.paths.keys().map(String::as_str).collect();
        paths.order();
        paths
    }
}

/// Groups and their versions in the order of the table.
fn group<'r>(resources: impl Iterator<Item = &'r Arc<Resource>>) -> Vec<(&'r str, Versions<'r>)> {
    let mut groups: Vec<(&str, Versions<'_>)> = Vec::new();
    let mut positions = HashMap::new();
    for resource in resources {
        let group: &str = &resource.group;
        let index = *positions.entry(group).or_insert_with(|| {
            groups.push((group, Vec::new()));
            groups.len() - 1
        });
        let versions = &mut groups[index].1;
        let version: &str = &resource.version;
        match versions.iter_mut().find(|(name, _)| *name == version) {
            Some((_, resources)) => resources.push(resource),
            None => versions.push((version, vec![resource])),
        }
    }
    groups
}

fn version_names(group: &Value) -> Vec<&str> {
    items(group, "versions").iter().map(|version| text(version, "version")).collect()
}

fn summary(group: &Value) -> serde_json::Map<String, Value> {
    legacy::group(text(group, "metadata.name"), &version_names(group))
}

impl Subject {
    /// True if the subject's documents list the versions of this group.
    fn has_group(&self, name: &str) -> bool {
        match self {
            Self::Core => name.is_empty(),
            Self::NamedGroups => !name.is_empty(),
            Self::Group(own) => own == name,
            Self::Version(_) => false,
        }
    }
}

impl Forms {
    fn new(subject: Subject) -> Self {
        Self { subject, legacy: OnceLock::new(), v2: OnceLock::new(), v2beta1: OnceLock::new() }
    }
}

/// FNV-1a, 64 bits: an ETag only has to distinguish documents of one server.
fn fnv1a(bytes: &[u8]) -> u64 {
    bytes.iter().fold(0xcbf2_9ce4_8422_2325, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3)
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn documents() -> Documents {
        Documents::new(&resources::resource::builtin(), "10.0.0.1:6443")
    }

    fn get(path: &str, accept: Option<&str>) -> Value {
        match documents().find(path, accept) {
            Found::Document(document, _) => {
                serde_json::from_slice(&document.body).expect("documents are JSON")
            }
            other => panic!("{path}: {other:?}"),
        }
    }

    fn entry(list: &Value, name: &str) -> Value {
        let resources = list["resources"].as_array().expect("a list of resources");
        resources.iter().find(|entry| entry["name"] == name).cloned().expect("listed")
    }

    #[test]
    fn legacy_lists() {
        assert_eq!(
            get("/api", None),
            json!({"kind": "APIVersions", "versions": ["v1"], "serverAddressByClientCIDRs":
                [{"clientCIDR": "0.0.0.0/0", "serverAddress": "10.0.0.1:6443"}]})
        );
        let groups = get("/apis/", None);
        assert_eq!(
            groups["groups"][1],
            json!({"name": "apps", "versions": [{"groupVersion": "apps/v1", "version": "v1"}],
                   "preferredVersion": {"groupVersion": "apps/v1", "version": "v1"}})
        );
        assert_eq!(get("/apis/apps", None)["kind"], "APIGroup");
        let core = get("/api/v1", None);
        assert_eq!(core["groupVersion"], "v1");
        assert_eq!(
            entry(&core, "pods"),
            json!({"name": "pods", "singularName": "pod", "namespaced": true, "kind": "Pod",
                "verbs": ["create", "delete", "deletecollection", "get", "list", "patch",
                          "update", "watch"],
                "shortNames": ["po"], "categories": ["all"]})
        );
        assert_eq!(
            entry(&core, "pods/eviction"),
            json!({"name": "pods/eviction", "singularName": "", "namespaced": true,
                "group": "policy", "version": "v1", "kind": "Eviction", "verbs": ["create"]})
        );
        assert_eq!(entry(&core, "pods/binding").get("group"), None);
        assert_eq!(entry(&core, "nodes")["namespaced"], false);
        let apps = get("/apis/apps/v1", None);
        assert_eq!(apps["apiVersion"], "v1");
        assert_eq!(entry(&apps, "deployments/scale")["group"], "autoscaling");
        assert_eq!(entry(&apps, "deployments/status")["kind"], "Deployment");
        assert_eq!(documents().find("/apis/batch/v2", None), Found::NoSuchPath);
    }

    #[test]
    fn aggregated_lists() {
        let name = "application/json";
        let kubectl = format!("{name}{AGGREGATED_V2},{name}{AGGREGATED_V2BETA1},{name}");
        let core = get("/api", Some(&kubectl));
        assert_eq!(core["apiVersion"], "apidiscovery.k8s.io/v2");
        assert_eq!(core["items"][0]["metadata"], json!({}));
        let version = &core["items"][0]["versions"][0];
        assert_eq!((&version["version"], &version["freshness"]), (&json!("v1"), &json!("Current")));
        let named = get("/apis", Some(&format!("{name}{AGGREGATED_V2BETA1}")));
        assert_eq!(named["apiVersion"], "apidiscovery.k8s.io/v2beta1");
        let apps = &named["items"][1];
        assert_eq!(apps["metadata"]["name"], "apps");
        let resources = apps["versions"][0]["resources"].as_array().expect("a list");
        let deployments = resources.iter().find(|resource| resource["resource"] == "deployments");
        assert_eq!(
            deployments.expect("apps has deployments"),
            &json!({
                "resource": "deployments", "singularResource": "deployment",
                "scope": "Namespaced",
                "responseKind": {"group": "apps", "version": "v1", "kind": "Deployment"},
                "verbs": ["create", "delete", "deletecollection", "get", "list", "patch",
                          "update", "watch"],
                "shortNames": ["deploy"], "categories": ["all"],
                "subresources": [
                    {"subresource": "scale", "verbs": ["get", "patch", "update"],
                     "responseKind": {"group": "autoscaling", "version": "v1", "kind": "Scale"}},
                    {"subresource": "status", "verbs": ["get", "patch", "update"],
                     "responseKind": {"group": "apps", "version": "v1", "kind": "Deployment"}}]})
        );
    }

    #[test]
    fn negotiation() {
        const PROTOBUF: &str = "application/vnd.kubernetes.protobuf";
        let documents = documents();
        let found = |path: &str, accept: &str| match documents.find(path, Some(accept)) {
            Found::Document(document, media_type) => {
                format!("{}{}", media_type.name(), document.parameters)
            }
            Found::NotAcceptable => "406".to_owned(),
            Found::NoSuchPath => "404".to_owned(),
        };
        let aggregated = |media_type: &str| format!("{media_type}{AGGREGATED_V2}");
        for media_type in ["application/json", "application/yaml", PROTOBUF] {
            assert_eq!(found("/apis", media_type), media_type);
            assert_eq!(found("/apis", &aggregated(media_type)), aggregated(media_type));
            assert_eq!(found("/apis/apps/v1", &aggregated(media_type)), "406");
        }
        let rows = [
            ("*/*", "application/json"),
            ("application/json;q=0.5, application/yaml;q=0.7", "application/yaml"),
            (
                "application/json;as=APIGroupDiscoveryList;v=v9;g=apidiscovery.k8s.io, application/json",
                "application/json",
            ),
            ("text/html", "406"),
        ];
        for (accept, expected) in rows {
            assert_eq!(found("/apis", accept), expected, "{accept}");
        }
    }

    #[test]
    fn every_document_has_a_protobuf_form() {
        let documents = documents();
        for path in documents.paths() {
            for parameters in ["", AGGREGATED_V2, AGGREGATED_V2BETA1] {
                let accept = format!("application/json{parameters},application/json");
                let Found::Document(document, _) = documents.find(path, Some(&accept)) else {
                    panic!("{path} has no document");
                };
                let protobuf = objects::protobuf::encode(&document.body).expect(path);
                let decoded =
                    objects::protobuf::decode(&protobuf).map(|decoded| decoded["kind"].clone());
                let json: Value = serde_json::from_slice(&document.body).expect("JSON");
                assert_eq!(decoded.ok().as_ref(), Some(&json["kind"]), "{path}");
            }
        }
    }

    #[test]
    fn a_request_renders_only_its_own_document() {
        let documents = documents();
        let kubectl = format!("application/json{AGGREGATED_V2},application/json");
        for (before, path) in ["/apis/apps/v1", "/apis/apps", "/apis"].into_iter().enumerate() {
            documents.find(path, Some(&kubectl));
            let all = documents.paths.values().flat_map(|it| [&it.legacy, &it.v2, &it.v2beta1]);
            assert_eq!(all.filter_map(OnceLock::get).count(), before + 1);
        }
    }

    #[test]
    fn hashes_follow_the_content() {
        let (one, same) = (documents(), documents());
        let other = Documents::new(&resources::resource::builtin()[..3], "10.0.0.1:6443");
        let tag = |documents: &Documents| match documents.find("/api/v1", None) {
            Found::Document(document, _) => document.clone(),
            other => panic!("{other:?}"),
        };
        assert_eq!(tag(&one), tag(&same));
        assert_ne!(tag(&one).hash, tag(&other).hash);
    }
}
