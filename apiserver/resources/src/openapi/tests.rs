//! Tests of the OpenAPI documents: references resolve, and kubectl finds what it reads.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::v3_document;
use crate::resource::{Resource, builtin};
use objects::schema::all;

fn document(group: &str, version: &str) -> Value {
    let table = builtin();
    let resources: Vec<&Resource> = table.iter().map(AsRef::as_ref).collect();
    serde_json::from_slice(&v3_document(group, version, &resources)).expect("the document is JSON")
}

fn references<'a>(value: &'a Value, found: &mut BTreeSet<&'a str>) {
    match value {
        Value::Object(members) => {
            found.extend(members.get("$ref").and_then(Value::as_str));
            members.values().for_each(|value| references(value, found));
        }
        Value::Array(items) => items.iter().for_each(|item| references(item, found)),
        _ => {}
    }
}

#[test]
fn every_reference_leads_somewhere_and_every_schema_is_used() {
    for (group, version) in [("", "v1"), ("apps", "v1"), ("discovery.k8s.io", "v1")] {
        let document = document(group, version);
        let mut found = BTreeSet::new();
        references(&document, &mut found);
        let found: BTreeSet<&str> = found
            .into_iter()
            .map(|reference| {
                reference.strip_prefix("#/components/schemas/").expect("references are local")
            })
            .collect();
        let schemas = document["components"]["schemas"].as_object().expect("schemas");
        assert_eq!(found, schemas.keys().map(String::as_str).collect(), "{group}/{version}");
    }
}

#[test]
fn the_whole_schema_table_can_be_written() {
    let mut components = super::components::Components::new("", "v1");
    let mut written = 0;
    for kind in all().flat_map(|schema| &schema.kinds) {
        components.kind(kind.group, kind.version, kind.kind);
        written += 1;
    }
    assert!(written > 150);
    assert!(components.into_schemas().len() > 700);
}

/// kubectl's apply decides by these on strategic merge patch and server-side validation.
#[test]
fn patch_operations_tell_kubectl_what_it_asks() {
    let document = document("apps", "v1");
    let patch =
        &document["paths"]["/apis/apps/v1/namespaces/{namespace}/deployments/{name}"]["patch"];
    let kind = json!({"group": "apps", "version": "v1", "kind": "Deployment"});
    assert_eq!(patch["x-kubernetes-group-version-kind"], kind);
    assert_eq!(patch["x-kubernetes-action"], "patch");
    assert_eq!(patch["operationId"], "patchAppsV1NamespacedDeployment");
    let content = &patch["requestBody"]["content"];
    assert!(content.get("application/strategic-merge-patch+json").is_some());
    let parameters = patch["parameters"].as_array().expect("parameters");
    for name in ["dryRun", "fieldManager", "fieldValidation", "force"] {
        let found = parameters.iter().find(|parameter| parameter["name"] == name);
        assert_eq!(found.expect(name)["in"], "query");
    }
    let schema = &document["components"]["schemas"]["io.k8s.api.apps.v1.Deployment"];
    assert_eq!(schema["x-kubernetes-group-version-kind"], json!([kind]));
    let reference = "#/components/schemas/io.k8s.api.apps.v1.DeploymentSpec";
    assert_eq!(schema["properties"]["spec"]["allOf"][0]["$ref"], reference);
}

#[test]
fn fields_carry_their_merge_and_list_facts() {
    let facts = |field: &Value| {
        let mut field = field.clone();
        field.as_object_mut().expect("a schema").remove("description");
        field
    };
    let document = document("", "v1");
    let schemas = &document["components"]["schemas"];
    let container = &schemas["io.k8s.api.core.v1.Container"];
    assert_eq!(container["required"], json!(["name"]));
    assert_eq!(
        facts(&container["properties"]["ports"]),
        json!({
            "type": "array",
            "items": {"$ref": "#/components/schemas/io.k8s.api.core.v1.ContainerPort"},
            "x-kubernetes-list-type": "map",
            "x-kubernetes-list-map-keys": ["containerPort", "protocol"],
            "x-kubernetes-patch-strategy": "merge",
            "x-kubernetes-patch-merge-key": "containerPort",
        })
    );
    let port = &schemas["io.k8s.api.core.v1.ContainerPort"]["properties"];
    let protocol = json!({"type": "string", "default": "TCP", "enum": ["SCTP", "TCP", "UDP"]});
    assert_eq!(facts(&port["protocol"]), protocol);
    assert_eq!(facts(&port["containerPort"]), json!({"type": "integer", "format": "int32"}));
    let volumes = &schemas["io.k8s.api.core.v1.PodSpec"]["properties"]["volumes"];
    assert_eq!(volumes["x-kubernetes-patch-strategy"], "merge,retainKeys");
    let limits = &schemas["io.k8s.api.core.v1.ResourceRequirements"]["properties"]["limits"];
    let quantity = "#/components/schemas/io.k8s.apimachinery.pkg.api.resource.Quantity";
    assert_eq!(limits["additionalProperties"]["$ref"], quantity);
    let reference = &schemas["io.k8s.api.core.v1.ObjectReference"];
    assert_eq!(reference["x-kubernetes-map-type"], "atomic");
}

#[test]
fn paths_follow_the_rows() {
    let document = document("", "v1");
    let paths = document["paths"].as_object().expect("paths");
    let methods = |path: &str| {
        let item = paths.get(path).unwrap_or_else(|| panic!("no {path}"));
        let item = item.as_object().expect("a path item");
        item.keys().filter(|key| *key != "parameters").cloned().collect::<Vec<_>>().join(" ")
    };
    assert_eq!(methods("/api/v1/"), "get");
    assert_eq!(methods("/api/v1/pods"), "get");
    assert_eq!(methods("/api/v1/nodes"), "delete get post");
    assert_eq!(methods("/api/v1/nodes/{name}"), "delete get patch put");
    assert_eq!(methods("/api/v1/namespaces/{namespace}/pods"), "delete get post");
    assert_eq!(methods("/api/v1/namespaces/{namespace}/pods/{name}/status"), "get patch put");
    assert_eq!(methods("/api/v1/namespaces/{namespace}/pods/{name}/log"), "get");
    assert_eq!(methods("/api/v1/namespaces/{namespace}/pods/{name}/exec"), "get post");
    let proxy = &paths["/api/v1/nodes/{name}/proxy/{path}"];
    assert_eq!(proxy["head"]["operationId"], "connectCoreV1HeadNodeProxyWithPath");
    assert_eq!(paths["/api/v1/nodes"]["delete"]["operationId"], "deleteCoreV1CollectionNode");
    assert!(!paths.keys().any(|path| path.contains("deployments")));
    let log = &paths["/api/v1/namespaces/{namespace}/pods/{name}/log"]["get"];
    assert_eq!(log["responses"]["200"]["content"]["text/plain"]["schema"]["type"], "string");
    let names: Vec<_> = paths["/api/v1/namespaces/{namespace}/pods/{name}"]["parameters"]
        .as_array()
        .expect("parameters")
        .iter()
        .filter_map(|parameter| parameter["name"].as_str())
        .collect();
    assert_eq!(names, ["name", "namespace", "pretty"]);
    let ids: Vec<_> = paths
        .values()
        .flat_map(|item| item.as_object().expect("a path item").values())
        .filter_map(|operation| operation["operationId"].as_str())
        .collect();
    assert_eq!(ids.len(), ids.iter().collect::<BTreeSet<_>>().len(), "ids are unique");
}

#[test]
fn the_v2_document_says_the_same() {
    let table = builtin();
    let resources: Vec<&Resource> = table.iter().map(AsRef::as_ref).collect();
    let document: Value =
        serde_json::from_slice(&super::v2_document(&resources, &[])).expect("the document is JSON");
    let definitions = document["definitions"].as_object().expect("definitions");
    let mut found = BTreeSet::new();
    references(&document, &mut found);
    for reference in found {
        let name = reference.strip_prefix("#/definitions/").expect("references are local");
        assert!(definitions.contains_key(name), "{name}");
    }
    let deployment = "/apis/apps/v1/namespaces/{namespace}/deployments/{name}";
    let patch = &document["paths"][deployment]["patch"];
    let consumes = patch["consumes"].as_array().expect("media types");
    assert!(consumes.contains(&json!("application/strategic-merge-patch+json")));
    let parameters = patch["parameters"].as_array().expect("parameters");
    assert_eq!(parameters[0]["in"], "body");
    let validation = json!({
        "name": "fieldValidation", "in": "query", "type": "string", "uniqueItems": true,
    });
    assert!(parameters.contains(&validation));
    let spec = &definitions["io.k8s.api.apps.v1.Deployment"]["properties"]["spec"];
    assert_eq!(spec["$ref"], "#/definitions/io.k8s.api.apps.v1.DeploymentSpec");
    let quantity = &definitions["io.k8s.apimachinery.pkg.api.resource.Quantity"];
    assert_eq!(quantity, &json!({"type": "string"}));
    let options = &definitions["io.k8s.apimachinery.pkg.apis.meta.v1.DeleteOptions"];
    let kinds = options["x-kubernetes-group-version-kind"].as_array().expect("kinds");
    assert!(kinds.len() > 2, "every version has its DeleteOptions: {kinds:?}");
}

type Fields = Vec<(u32, Vec<u8>)>;

/// Decodes a message of messages and strings with the reader of request bodies.
fn fields(message: &[u8]) -> Fields {
    objects::protobuf::fields(message)
        .map(|field| {
            let (number, wire) = field.expect("well formed");
            (number, wire.bytes().expect("only messages and strings").to_vec())
        })
        .collect()
}

/// Fields of the first nested message with this number.
fn nested(message: &Fields, number: u32) -> Fields {
    fields(&message.iter().find(|(found, _)| *found == number).expect("written").1)
}

/// Names of a map's entries, each a message of name and value.
fn entry_names(map: &Fields) -> BTreeSet<String> {
    map.iter()
        .map(|(_, entry)| String::from_utf8(fields(entry)[0].1.clone()).expect("a name"))
        .collect()
}

fn keys(object: &Value) -> BTreeSet<String> {
    object.as_object().expect("an object").keys().cloned().collect()
}

#[test]
fn the_v3_document_has_a_protobuf_form() {
    let table = builtin();
    let resources: Vec<&Resource> = table.iter().map(AsRef::as_ref).collect();
    let written = fields(&super::v3_document_protobuf("apps", "v1", &resources));
    let json = document("apps", "v1");
    assert_eq!(written[0], (1, b"3.0.0".to_vec()));
    assert_eq!(entry_names(&nested(&written, 4)), keys(&json["paths"]));
    let schemas = nested(&nested(&written, 5), 1);
    assert_eq!(entry_names(&schemas), keys(&json["components"]["schemas"]));
    let deployment = schemas.iter().map(|(_, entry)| fields(entry));
    let deployment = deployment.into_iter().find(|entry| entry[0].1.ends_with(b".v1.Deployment"));
    // The entry's value is a choice, of which 1 is the schema; its properties are field 31.
    let properties = nested(&nested(&nested(&deployment.expect("written"), 2), 1), 31);
    let expected = &json["components"]["schemas"]["io.k8s.api.apps.v1.Deployment"]["properties"];
    assert_eq!(entry_names(&properties), keys(expected));
}

#[test]
fn the_v2_document_has_a_protobuf_form() {
    let table = builtin();
    let resources: Vec<&Resource> = table.iter().map(AsRef::as_ref).collect();
    let bytes = super::v2_document_protobuf(&resources, &[]);
    let json: Value =
        serde_json::from_slice(&super::v2_document(&resources, &[])).expect("the document is JSON");
    let document = fields(&bytes);
    assert_eq!(document[0], (1, b"2.0".to_vec()));
    assert_eq!(entry_names(&nested(&document, 8)), keys(&json["paths"]));
    assert_eq!(entry_names(&nested(&document, 9)), keys(&json["definitions"]));
}
