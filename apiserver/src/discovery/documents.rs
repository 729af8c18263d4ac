//! Prebuilt discovery documents, and their selection by path and Accept header.
//!
//! They are built once for a set of resources and served as shared bytes with an ETag. When the set
//! changes (a custom resource is added or removed), the owner builds a new `Documents` and replaces
//! the old one.

use std::collections::HashMap;
use std::sync::Arc;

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

/// The media types of one path; only `/api` and `/apis` have the aggregated ones.
#[derive(Clone, Debug)]
struct Forms {
    legacy: Document,
    v2: Option<Document>,
    v2beta1: Option<Document>,
}

#[derive(Clone, Debug)]
pub struct Documents {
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
        let groups = group(resources);
        let mut paths = HashMap::new();
        let (core, named): (Vec<_>, Vec<_>) =
            groups.into_iter().partition(|(name, _)| name.is_empty());
        let core_versions: Vec<&str> =
            core.iter().flat_map(|(_, versions)| versions).map(|(version, _)| *version).collect();
        let versions = legacy::api_versions(&core_versions, server_address);
        paths.insert("/api".to_owned(), Forms::list(&versions, &aggregated::groups(&core)));
        let mut groups = aggregated::groups(&named);
        remote::merge(&mut groups, remotes);
        let summaries = groups.iter().map(summary).collect();
        paths.insert("/apis".to_owned(), Forms::list(&legacy::group_list(summaries), &groups));
        for group in &groups {
            let single = Forms::single(&legacy::single_group(summary(group)));
            paths.insert(format!("/apis/{}", text(group, "metadata.name")), single);
        }

        for (_, versions) in &core {
            for (version, resources) in versions {
                let list = legacy::resource_list(version, resources);
                paths.insert(format!("/api/{version}"), Forms::single(&list));
            }
        }
        for (name, versions) in &named {
            for (version, resources) in versions {
                let list = legacy::resource_list(&format!("{name}/{version}"), resources);
                paths.insert(format!("/apis/{name}/{version}"), Forms::single(&list));
            }
        }
        Self { paths }
    }

    /// The document for a GET of `path` with this Accept header. A trailing slash is ignored.
    pub fn find(&self, path: &str, accept: Option<&str>) -> Found<'_> {
        let Some(forms) = self.paths.get(path.trim_end_matches('/')) else {
            return Found::NoSuchPath;
        };
        match forms.negotiate(&Accept::parse(accept)) {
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
fn group(resources: &[Arc<Resource>]) -> Vec<(&str, Versions<'_>)> {
    let mut groups: Vec<(&str, Versions<'_>)> = Vec::new();
    for resource in resources {
        let group: &str = &resource.group;
        let index = groups.iter().position(|(name, _)| *name == group).unwrap_or_else(|| {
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

fn summary(group: &Value) -> serde_json::Map<String, Value> {
    let versions: Vec<&str> =
        items(group, "versions").iter().map(|version| text(version, "version")).collect();
    legacy::group(text(group, "metadata.name"), &versions)
}

impl Forms {
    fn single(legacy: &Value) -> Self {
        Self { legacy: Document::new("", legacy), v2: None, v2beta1: None }
    }

    fn list(legacy: &Value, groups: &[Value]) -> Self {
        let aggregated = |version| aggregated::group_discovery_list(version, groups);
        Self {
            legacy: Document::new("", legacy),
            v2: Some(Document::new(AGGREGATED_V2, &aggregated("v2"))),
            v2beta1: Some(Document::new(AGGREGATED_V2BETA1, &aggregated("v2beta1"))),
        }
    }

    /// The document in the first accepted media type.
    fn negotiate(&self, accept: &Accept<'_>) -> Option<(&Document, MediaType)> {
        accept.select(|range, media_type| {
            let parameter = |name| range.parameter(name).unwrap_or_default();
            let form = (parameter("g"), parameter("as"), parameter("v"));
            let document = match form {
                ("", "", "") => Some(&self.legacy),
                ("apidiscovery.k8s.io", "APIGroupDiscoveryList", "v2") => self.v2.as_ref(),
                ("apidiscovery.k8s.io", "APIGroupDiscoveryList", "v2beta1") => {
                    self.v2beta1.as_ref()
                }
                _ => None,
            };
            Some((document?, media_type))
        })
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
            let forms = &documents.paths[path];
            for document in [Some(&forms.legacy), forms.v2.as_ref(), forms.v2beta1.as_ref()] {
                let Some(document) = document else { continue };
                let protobuf = objects::protobuf::encode(&document.body).expect(path);
                let decoded =
                    objects::protobuf::decode(&protobuf).map(|decoded| decoded["kind"].clone());
                let json: Value = serde_json::from_slice(&document.body).expect("JSON");
                assert_eq!(decoded.ok().as_ref(), Some(&json["kind"]), "{path}");
            }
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
